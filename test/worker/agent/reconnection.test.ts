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

function inSwarm(spreadMs: number): (servedMs: number, error: SwarmError) => unknown {
  const reconnection = new Reconnection();
  reconnection.spreadMs = spreadMs;
  return (servedMs, error) => Object.values(reconnection.next(servedMs, error, LONGEST));
}

describe("an agent's next attempt to register", () => {
  it("goes to another manager at once in a small swarm, and backs off to two seconds", () => {
    const next = inSwarm(0);
    assert.deepEqual(next(MINUTE_MS, BROKEN), [50, false]);
    const waits = Array.from({ length: 6 }, () => next(0, BROKEN));
    assert.deepEqual(
      waits,
      [100, 300, 700, 1_500, 2_000, 2_000].map((ms) => [ms, false]),
    );
  });

  it("tries the same leader first in a large swarm, and is staggered only if that leader is gone", () => {
    const next = inSwarm(15_000);
    assert.deepEqual(next(MINUTE_MS, BROKEN), [1_000, true]);
    assert.deepEqual(next(0, BROKEN), [15_000, false]);
    assert.deepEqual(next(0, REDIRECTED), [0, false]);
  });

  it("tries the same leader again after a short session, but not twice in a row", () => {
    const next = inSwarm(15_000);
    for (let failures = 0; failures < 10; failures++) next(0, BROKEN);
    assert.deepEqual(next(200, BROKEN), [1_000, true]);
    assert.deepEqual(next(200, BROKEN), [15_000, false]);
  });

  it("backs off further after a timeout in a large swarm, but not in a small one", () => {
    const late = new SwarmError("deadline", "too late");
    const next = inSwarm(100_000);
    assert.deepEqual(
      [next(0, BROKEN), next(0, late), next(0, late), next(0, late)],
      [100, 25_000, 50_100, 100_000].map((ms) => [ms, false]),
    );
    assert.deepEqual(inSwarm(0)(0, late), [100, false]);
  });

  it("is staggered immediately when the leader has stepped down", () => {
    assert.deepEqual(inSwarm(15_000)(MINUTE_MS, STEPPED_DOWN), [15_000, false]);
  });
});
