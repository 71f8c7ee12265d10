import assert from "node:assert/strict";
import type { SwarmFault } from "./nemesis.ts";
import { simulateSwarm, type SwarmResult } from "./simulation.ts";

const REFUSING_RUNS = 12;
const STEPPING_RUNS = 12;
const GRACE_RUNS_MAX = 30;

const report = ({ violation, trace, objects }: SwarmResult): string =>
  [...trace, ...objects, violation?.stack ?? ""].join("\n");

describe("a simulated swarm", () => {
  for (const seed of ["fixed-1", "fixed-2"])
    it(`keeps its invariants under faults and traffic (${seed})`, async () => {
      const result = await simulateSwarm({ seed });
      assert.equal(result.violation, null, report(result));
      assert.ok(result.requests > 0 && result.commits > 0);
    }).timeout(300_000);

  it("keeps its invariants when any write of the leader may be refused", async () => {
    const restarted = new Set<string>();
    for (let run = 0; run < REFUSING_RUNS; run++) {
      const result = await simulateSwarm({ seed: `refused-${run}`, plan: { refusedOneIn: 8 } });
      assert.equal(result.violation, null, report(result));
      for (const loop of result.restartedLoops) restarted.add(loop);
    }
    assert.ok(restarted.has("allocator") && restarted.has("scheduler"), [...restarted].join());
  }).timeout(900_000);

  it("keeps its invariants while wall clocks are set forwards and backwards", async () => {
    for (let run = 0; run < STEPPING_RUNS; run++) {
      const result = await simulateSwarm({ seed: `clocks-${run}`, plan: { clockSteps: true } });
      assert.equal(result.violation, null, report(result));
      assert.ok(result.faults.some(({ kind }) => kind === "clock-step"));
    }
  }).timeout(900_000);

  it("replaces no stateful task after faults shorter than its grace period", async () => {
    const kinds = ["cut-off", "agent-crash", "agent-pause", "agent-restart"] as const;
    const script = (seconds: number): readonly SwarmFault[] =>
      kinds.map((kind, at) => ({
        kind,
        at: (15 + 45 * at) * 1e6,
        lasts: seconds * 1e6,
        draws: [0, 0, at, 1, 0, 0, 1],
      }));
    const givenUp = async (seconds: number, run: number): Promise<number> => {
      const plan = { faultMs: 200_000, thinkMs: 4_000, loss: false, removals: false };
      const result = await simulateSwarm({ seed: `short-${run}`, plan, faults: script(seconds) });
      assert.equal(result.violation, null, report(result));
      return result.givenUp;
    };
    // Only some seeds put a stateful task on a node that fails.
    for (let run = 1; ; run++) {
      assert.ok(run <= GRACE_RUNS_MAX, "longer faults do cost tasks");
      if ((await givenUp(35, run)) === 0) continue;
      for (const one of [run, run + 1, run + 2]) assert.equal(await givenUp(15, one), 0);
      return;
    }
  }).timeout(900_000);

  it("is deterministic for one seed, and differs for another", async () => {
    const [first, second, other] = [
      await simulateSwarm({ seed: "same" }),
      await simulateSwarm({ seed: "same" }),
      await simulateSwarm({ seed: "other" }),
    ];
    assert.equal(first.hash, second.hash);
    assert.equal(first.events, second.events);
    assert.notEqual(first.hash, other.hash);
  }).timeout(300_000);
});
