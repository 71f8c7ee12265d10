import assert from "node:assert/strict";
import type { Clock } from "../../../lib/clock.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { Sessions } from "../../../manager/dispatcher/sessions.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

describe("sessions", () => {
  let time: SimClock;
  let sessions: Sessions;
  let expired: string[];
  /** No timer fires before this monotonic time. */
  let stalledUntilMs: number;

  beforeEach(() => {
    time = new SimClock();
    expired = [];
    stalledUntilMs = 0;
    const clock: Clock = {
      now: () => time.now(),
      monotonic: () => time.monotonic(),
      turn: () => time.turn(),
      after: (ms, fire) => time.after(Math.max(ms, stalledUntilMs - time.monotonic()), fire),
    };
    const random = new SeededRandom("sessions");
    sessions = new Sessions({ onExpired: (id) => expired.push(id) }, { clock, random });
  });

  it("expire without heartbeats, but not because the leader stalled", async () => {
    stalledUntilMs = time.monotonic() + 60_000;
    sessions.open("n1", 15_000);
    await time.advance(69_000);
    assert.deepEqual(expired, []);
    await time.advance(1_000);
    assert.deepEqual(expired, ["n1"]);
  });

  it("limit the registration rate of each node", async () => {
    for (let count = 0; count < 20; count++) sessions.open("n1", 15_000);
    assert.throws(() => sessions.open("n1", 15_000), { code: "exhausted" });
    assert.equal(sessions.open("n2", 15_000).nodeId, "n2");
    await time.advance(8_000);
    assert.equal(sessions.open("n1", 15_000).nodeId, "n1");
  });

  it("ask for an early heartbeat while a possible clone waits", async () => {
    const { id, signal } = sessions.open("n1", 180_000);
    const isAlive = sessions.provesAlive("n1", signal);
    const beat = () => sessions.beat("n1", id, 60_000, 180_000);
    assert.deepEqual([beat(), beat()], [100, 60_000]);
    assert.equal(await isAlive, true);
  });
});
