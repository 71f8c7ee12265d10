import assert from "node:assert/strict";
import { COMPOSE_LABEL } from "../../../contract/api/labels.ts";
import { runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { make } from "../../../proto/codec.ts";
import {
  TaskState,
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  UpdateStatusState,
  type Task,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";
import { Harness } from "./harness.ts";

const imageOf = (task: Task): string =>
  task.spec?.runtime === "container" ? task.spec.container.image : "";

describe("a release with the update settings of Compose mode", () => {
  let cluster: Harness;
  afterEach(() => cluster.stop());

  const status = () => cluster.service("web").updateStatus;
  const crash = (afterMs: number): Fate => ({ ends: { state: TaskState.FAILED, afterMs } });

  /** Its tasks take two seconds to start. */
  async function release(replicas: number, fateOf: (task: Task) => Fate, isCompose = true) {
    cluster = await Harness.open({
      loops: [runReplicated],
      fate: (task) => (imageOf(task) === "v2" ? { prepareMs: 2_000, ...fateOf(task) } : {}),
    });
    const update = make("UpdateConfig", {
      parallelism: 1,
      order: UpdateConfigOrder.START_FIRST,
      failureAction: UpdateConfigFailureAction.ROLLBACK,
      monitorNs: { value: 10e9 },
    });
    const labels = { [COMPOSE_LABEL]: String(isCompose) };
    const annotations = make("Annotations", { name: "web", labels });
    await cluster.add(aService("web", { replicas, spec: { update, annotations } }));
    await cluster.converged("web", replicas);
    await cluster.newImage("web", "v2");
  }
  const untilPassed = () =>
    cluster.clock.until(
      () => Boolean(status()?.hasConverged) || status()?.state === UpdateStatusState.COMPLETED,
      600_000,
    );
  const untilRolledBack = () =>
    cluster.clock.until(() => status()?.state === UpdateStatusState.ROLLBACK_COMPLETED, 600_000);

  for (const [replicas, isCompose, ms] of [
    [1, true, 12_000],
    [3, true, 17_000],
    [3, false, 26_000],
  ] as const)
    it(`has passed after ${ms} ms with ${replicas} replicas ${isCompose ? "in" : "outside"} that mode`, async () => {
      await release(replicas, () => ({}), isCompose);
      assert.equal(await untilPassed(), ms);
    });

  it("costs one replica if it crashes after five seconds", async () => {
    const slots = new Set<number>();
    await release(3, (task) => (slots.add(task.slot), crash(5_000)));
    let hasConverged = false;
    cluster.store.onCommit(() => (hasConverged ||= Boolean(status()?.hasConverged)));
    await untilRolledBack();
    assert.deepEqual([slots.size, hasConverged], [1, false]);
  });

  it("is still rolled back if its last task fails after it has passed", async () => {
    await release(2, ({ slot }) => (slot === 2 ? crash(5_000) : {}));
    assert.equal(await untilPassed(), 15_000);
    await untilRolledBack();
    assert.ok(!cluster.running("web").map(imageOf).includes("v2"));
  });
});
