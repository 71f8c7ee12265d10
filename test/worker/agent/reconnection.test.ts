import assert from "node:assert/strict";
import { SwarmError } from "../../../lib/errors.ts";
import type { Random } from "../../../lib/random.ts";
import { Reconnection } from "../../../worker/agent/reconnection.ts";

/** Always chooses the longest wait. */
const LONGEST = { float: () => 1 } as Random;
const BROKEN = new SwarmError("unavailable", "the connection broke");
const STEPPED_DOWN = new SwarmError("not-leader", "this manager is no longer the leader");
const REDIRECTED = new SwarmError("not-leader", "ask m2", { details: { leader: "m2:2377" } });
const MINUTE_MS = 60_000;

describe("an agent's next attempt to register", () => {
  let reconnection: Reconnection;
  beforeEach(() => void (reconnection = new Reconnection()));
  const waits = (length: number, error: SwarmError, connectAllMs = 0) =>
    Array.from({ length }, () => reconnection.next(0, error, LONGEST, connectAllMs));

  it("follows a broken session at once, and backs off to two seconds", () => {
    for (let session = 0; session < 2; session++) {
      assert.equal(reconnection.next(MINUTE_MS, BROKEN, LONGEST, 0), 50);
      assert.deepEqual(waits(6, BROKEN), [100, 300, 700, 1_500, 2_000, 2_000]);
    }
  });

  it("begins as quickly among 5,000 nodes, but backs off further", () => {
    assert.equal(reconnection.next(MINUTE_MS, BROKEN, LONGEST, 100_000), 50);
    const bounds = [100, 300, 700, 1_500, 3_100, 5_000, 5_000];
    assert.deepEqual(waits(7, BROKEN, 100_000), bounds);
    assert.deepEqual(waits(2, STEPPED_DOWN, 100_000), [2_000, 2_000]);
  });

  it("follows redirections at once, but not in a circle", () => {
    assert.deepEqual(waits(5, REDIRECTED), [0, 0, 0, 250, 0]);
  });

  it("comes soon during an election, and backs off if that does not end", () => {
    assert.deepEqual(waits(32, STEPPED_DOWN), Array(32).fill(250));
    assert.deepEqual(waits(5, STEPPED_DOWN), [100, 300, 700, 1_500, 2_000]);
  });
});
