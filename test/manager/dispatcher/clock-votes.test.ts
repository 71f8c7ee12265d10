import assert from "node:assert/strict";
import { silentLog } from "../../../lib/log.ts";
import { ClockVotes } from "../../../manager/dispatcher/clock-votes.ts";
import { ClockWatch } from "../../../worker/conditions/clock-watch.ts";
import { NodeConditions } from "../../../worker/conditions/node-conditions.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { assertMentions } from "../../assert-error.ts";

const HOUR = 3_600_000;

/** Nodes that send a heartbeat every five seconds. The first one leads. */
function swarmOf(count: number) {
  const clock = new SimClock();
  const votes = new ClockVotes("0", clock, () => true);
  const nodes = Array.from({ length: count }, () => ({
    aheadMs: 0,
    watch: new ClockWatch(),
    conditions: new NodeConditions({ clock, log: silentLog }),
  }));
  let changes = 0;
  for (const { conditions } of nodes) conditions.onNews(() => changes++);
  let leaderAheadMs = 0;
  return {
    changes: () => changes,
    set(at: number, aheadMs: number): void {
      nodes[at]!.aheadMs = aheadMs;
      if (at !== 0) return;
      clock.set(aheadMs - leaderAheadMs);
      leaderAheadMs = aheadMs;
    },
    /** Returns the evidence of each node's condition afterwards. */
    async beat(times: number, { thereMs = 1, backMs = 1 } = {}): Promise<readonly string[]> {
      for (let round = 0; round < times; round++) {
        for (const [at, { aheadMs, watch, conditions }] of nodes.entries()) {
          const sentAtMs = clock.monotonic() + aheadMs - thereMs;
          const time = votes.exchange(String(at), watch.offset);
          const found = watch.measure(time, { sentAtMs, tookMs: thereMs + backMs });
          if (found) conditions.observe("clock", found);
        }
        await clock.advance(5_000);
      }
      return nodes.map(({ conditions }) => conditions.list[0]?.detail ?? "");
    },
  };
}

describe("the comparison of clocks through heartbeats", () => {
  for (const wrong of [0, 2])
    for (const aheadMs of [3_000, -9_000 * HOUR])
      it(`names only ${wrong === 0 ? "the leader" : "a worker"} that is off by ${aheadMs} ms, until it is right`, async () => {
        const swarm = swarmOf(3);
        await swarm.beat(3);
        swarm.set(wrong, aheadMs);
        const skew = aheadMs > 0 ? "3.0 s ahead" : "32400000.0 s behind";
        const named = ["", "", ""].with(wrong, `it is ${skew}, compared with 2 of 3 nodes`);
        assert.deepEqual(await swarm.beat(8), named);
        assert.deepEqual(await swarm.beat(50), named);
        swarm.set(wrong, 0);
        assert.deepEqual(await swarm.beat(3), ["", "", ""]);
        await swarm.beat(20);
        assert.equal(swarm.changes(), 2);
      });

  it("reports that the wrong clock is ambiguous with two machines", async () => {
    const swarm = swarmOf(2);
    swarm.set(1, HOUR);
    const [leader, worker = ""] = await swarm.beat(8);
    assert.equal(leader, "");
    assertMentions(worker, "3600.0 s ahead", "no majority");
  });

  it("neither raises nor clears a clock skew because of a stall", async () => {
    const swarm = swarmOf(3);
    for (const stall of [{ thereMs: 4_000 }, { backMs: 4_000 }]) await swarm.beat(20, stall);
    assert.equal(swarm.changes(), 0);
    swarm.set(1, 2_000);
    await swarm.beat(8);
    await swarm.beat(20, { thereMs: 4_000 });
    assert.equal(swarm.changes(), 1);
  });

  it("finds nothing under a leader that sends no time", () => {
    assert.deepEqual(new ClockWatch().measure(null, { sentAtMs: HOUR, tookMs: 1 }), []);
  });
});
