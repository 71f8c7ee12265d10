import assert from "node:assert/strict";
import { FAULTS } from "./faults/index.ts";
import { LEADER, SWARM, planOf } from "./plan.ts";

describe("the plan of a chaos run", () => {
  it("is a function of its seed", () => {
    assert.deepEqual(planOf("7", 10, FAULTS), planOf("7", 10, FAULTS));
    assert.notDeepEqual(planOf("7", 10, FAULTS).faults, planOf("8", 10, FAULTS).faults);
  });

  it("has every kind of fault, each within its time limits and aimed at an existing node", () => {
    for (const seed of ["1", "2", "3", "4"]) {
      const { faults, durationMs, managers, workers } = planOf(seed, 10, FAULTS);
      for (const { name, befalls, lastsMs } of FAULTS) {
        const found = faults.filter((fault) => fault.name === name);
        assert.ok(found.length > 0, `${name}, seed ${seed}`);
        for (const { atMs, lastsMs: lasts, whom } of found) {
          assert.ok(lasts <= lastsMs[1] && atMs + lasts <= durationMs);
          if (befalls === "swarm") assert.equal(whom, SWARM);
          else if (whom !== LEADER) {
            const [, kind, number] = /^([mw])(\d)$/.exec(whom) ?? [];
            assert.ok(kind === "m" || befalls === "any");
            assert.ok(Number(number) <= (kind === "m" ? managers : workers));
          }
        }
      }
    }
  });

  it("changes one member at a time", () => {
    const changes = new Set(FAULTS.filter((kind) => kind.changesMembers).map(({ name }) => name));
    let until = 0;
    for (const { name, atMs, lastsMs } of planOf("members", 60, FAULTS).faults) {
      if (!changes.has(name)) continue;
      assert.ok(atMs >= until);
      until = atMs + lastsMs;
    }
  });
});
