import assert from "node:assert/strict";
import { Announcement } from "../../../worker/agent/departure.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const { signal } = new AbortController();

describe("a machine that shuts down", () => {
  function wait(stopMs: number) {
    const clock = new SimClock();
    const endMs = clock.monotonic() + stopMs;
    const isStopping = () => clock.monotonic() < endMs;
    const seen: boolean[] = [];
    void new Announcement(clock)
      .untilStopped(isStopping, () => !isStopping(), signal)
      .then((isEmpty) => seen.push(isEmpty));
    return { clock, seen };
  }

  it("waits for a task that is using its grace period, even without a leader", async () => {
    const { clock, seen } = wait(20_000);
    await clock.advance(19_000);
    assert.deepEqual(seen, []);
    await clock.advance(2_000);
    assert.deepEqual(seen, [true]);
  });

  it("does not wait for ever", async () => {
    const { clock, seen } = wait(Infinity);
    await clock.advance(601_000);
    assert.deepEqual(seen, [false]);
  });
});
