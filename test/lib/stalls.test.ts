import assert from "node:assert/strict";
import { stat } from "node:fs/promises";
import { abortable } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import { deadline, realDeadline } from "../../lib/deadline.ts";
import { afterAwake } from "../../lib/stalls.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { StallingClock } from "../fakes/stalling-clock.ts";

const { signal: NEVER } = new AbortController();

describe("a time limit", () => {
  let time: SimClock;
  let clock: StallingClock;
  beforeEach(() => {
    time = new SimClock();
    clock = new StallingClock(time);
  });

  it("expires on time without a stall", async () => {
    using limit = deadline(clock, 3_000, NEVER);
    assert.equal(await time.until(() => limit.signal.aborted, 60_000), 3_000);
  });

  it("does not count a stall, even one that ends before it is due", async () => {
    using limit = deadline(clock, 3_000, NEVER);
    clock.stall(2_150);
    assert.equal(await time.until(() => limit.signal.aborted, 60_000), 5_000);
  });

  it("leaves time to read an answer after a stall in its last moment", async () => {
    using limit = deadline(clock, 3_000, NEVER);
    await time.advance(2_990);
    clock.stall(20_000);
    assert.equal(await time.until(() => limit.signal.aborted, 60_000), 20_100);
  });

  it("expires in the end if every round of the event loop is a stall", async () => {
    using limit = deadline(clock, 3_000, NEVER);
    let rounds = 0;
    for (; !limit.signal.aborted && rounds < 100; rounds++) {
      clock.stall(1_000);
      await time.advance(1_000);
    }
    assert.equal(rounds, 20);
  });

  it("can be cancelled after a stall has extended it", async () => {
    const cancel = afterAwake(clock, 1_000, () => assert.fail("it was cancelled"));
    clock.stall(5_000);
    await time.advance(5_000);
    cancel();
    assert.equal(time.pending, 0);
  });

  it("counts stalls if it is a promise in real time", async () => {
    using limit = realDeadline(clock, 3_000, NEVER);
    clock.stall(2_150);
    assert.equal(await time.until(() => limit.signal.aborted, 60_000), 3_000);
  });

  it("does not blame a disk that has answered while this thread was blocked", async () => {
    using limit = deadline(systemClock, 500, NEVER);
    const answer = stat(".").then(() => stat("."));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 700);
    assert.ok((await abortable(answer, limit.signal)).isDirectory());
  });
});
