import assert from "node:assert/strict";
import { slotsOf } from "../../../model/release.ts";
import { make } from "../../../proto/codec.ts";
import type { OverlayTask } from "../../../proto/generated.ts";
import { weightedTasks } from "../../../worker/network/weighted-tasks.ts";

const LAST_GOOD = 7;

const tasksOf = (fresh: number, others: number): readonly OverlayTask[] =>
  Array.from({ length: fresh + others }, (_, at) =>
    make("OverlayTask", { taskId: `t${at}`, specVersion: at < fresh ? 9 : LAST_GOOD - 2 }),
  );
const serviceAt = (perCent: number) =>
  make("OverlayService", { release: { perCent, lastGoodVersion: LAST_GOOD } });
const shareOf = (turns: readonly OverlayTask[]): number =>
  turns.filter(({ specVersion }) => specVersion > LAST_GOOD).length / turns.length;

describe("round-robin turns of a service's tasks", () => {
  it("give a release's new tasks roughly its traffic share, however few tasks there are", () => {
    const turns = weightedTasks(serviceAt(10), tasksOf(1, 1));
    assert.equal(turns.length, 10);
    assert.equal(shareOf(turns), 0.1);
    for (let replicas = 2; replicas <= 60; replicas++)
      for (let perCent = 1; perCent < 100; perCent++) {
        const fresh = slotsOf(perCent, replicas);
        if (fresh === replicas) continue;
        const all = weightedTasks(serviceAt(perCent), tasksOf(fresh, replicas - fresh));
        const found = `${shareOf(all)} with ${perCent}% of ${replicas}, in ${all.length} turns`;
        assert.equal(new Set(all).size, replicas, "nobody is left out");
        assert.ok(Math.abs((100 * shareOf(all)) / perCent - 1) < 0.12, found);
        assert.ok(all.length <= 400, found);
      }
  });

  it("are one per task outside a release, and when only one version serves", () => {
    const tasks = tasksOf(1, 2);
    assert.equal(weightedTasks(make("OverlayService"), tasks), tasks);
    assert.equal(weightedTasks(serviceAt(50), tasks), tasks, "a third is not above the share");
    for (const alone of [tasksOf(2, 0), tasksOf(0, 2), []])
      assert.equal(weightedTasks(serviceAt(10), alone), alone);
  });
});
