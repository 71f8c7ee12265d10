import assert from "node:assert/strict";
import { SeededRandom } from "../../../lib/random.ts";
import { Sessions } from "../../../manager/dispatcher/sessions.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { StallingClock } from "../../fakes/stalling-clock.ts";

describe("sessions", () => {
  let time: SimClock;
  let sessions: Sessions;
  let expired: string[];
  let clock: StallingClock;

  beforeEach(() => {
    time = new SimClock();
    expired = [];
    clock = new StallingClock(time);
    const random = new SeededRandom("sessions");
    sessions = new Sessions({ onExpired: (id) => expired.push(id) }, { clock, random });
  });

  it("expire without heartbeats, but not because the leader stalled", async () => {
    sessions.expectBeats(sessions.open("n1"), 15_000);
    clock.stall(60_000);
    await time.advance(74_000);
    assert.deepEqual(expired, []);
    await time.advance(1_000);
    assert.deepEqual(expired, ["n1"]);
  });

  it("limit the registration rate of each node", async () => {
    for (let count = 0; count < 20; count++) sessions.open("n1");
    assert.throws(() => sessions.open("n1"), { code: "exhausted" });
    assert.equal(sessions.open("n2").nodeId, "n2");
    await time.advance(8_000);
    assert.equal(sessions.open("n1").nodeId, "n1");
  });

  it("ask for an early heartbeat while a possible clone waits", async () => {
    const { id, signal } = sessions.open("n1");
    const isAlive = sessions.provesAlive("n1", signal);
    const beat = () => sessions.beat("n1", id, 60_000, 180_000);
    assert.deepEqual([beat(), beat()], [100, 60_000]);
    assert.equal(await isAlive, true);
  });
});
