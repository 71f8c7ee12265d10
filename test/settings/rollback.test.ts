import assert from "node:assert/strict";
import { JsonObject } from "../../api/json-object.ts";
import { readServiceSpec } from "../../api/translate/service-spec.ts";
import { rolledBackService } from "../../manager/control/service-update.ts";
import { runReplicated } from "../../manager/orchestrator/service-modes.ts";
import { TaskState, UpdateStatusState, type Task } from "../../proto/generated.ts";
import { aService } from "../fakes/objects.ts";
import type { Fate } from "../fakes/scripted-agents.ts";
import { Harness } from "../manager/orchestrator/harness.ts";

const S = 1e9;
const { COMPLETED, ROLLBACK_STARTED, ROLLBACK_COMPLETED, ROLLBACK_PAUSED } = UpdateStatusState;

/** Rolls two replicas back, whose tasks take a second to start. With `fails`, the first of them fails. */
async function rollBack(config: object, fails = false) {
  let isBack = false;
  let failing: string | undefined;
  const fate = ({ id, status }: Task): Fate => {
    if (isBack && fails && (status?.state ?? 0) < TaskState.RUNNING) failing ??= id;
    if (id === failing) return { ends: { state: TaskState.FAILED, afterMs: 100 } };
    return isBack ? { prepareMs: 1_000 } : {};
  };
  const cluster = await Harness.open({ loops: [runReplicated], fate });
  try {
    const RollbackConfig = { Parallelism: 1, Monitor: 2 * S, ...config };
    const json = new JsonObject({ TaskTemplate: { ContainerSpec: {} }, RollbackConfig });
    await cluster.add(
      aService("web", { replicas: 2, spec: { rollback: readServiceSpec(json, "").rollback } }),
    );
    await cluster.converged("web", 2);
    const state = () => cluster.service("web").updateStatus?.state;
    await cluster.newImage("web", "v2");
    await cluster.clock.until(() => state() === COMPLETED, 60_000);
    isBack = true;
    let fewest = 2;
    cluster.store.onCommit(() => {
      const running = cluster
        .tasks("web")
        .filter((task) => task.status?.state === TaskState.RUNNING);
      fewest = Math.min(fewest, running.length);
    });
    await cluster.change("web", (web) => rolledBackService(web, cluster.clock.now()));
    const ms = await cluster.clock.until(() => state() !== ROLLBACK_STARTED, 60_000);
    return { ms, fewest, state: state() };
  } finally {
    await cluster.stop();
  }
}

describe("settings: RollbackConfig", () => {
  it("sets the pace and the order of a rollback", async () => {
    const plain = { ms: 4_000, fewest: 1, state: ROLLBACK_COMPLETED };
    assert.deepEqual(await rollBack({}), plain);
    assert.deepEqual(await rollBack({ Parallelism: 2 }), { ...plain, ms: 3_000, fewest: 0 });
    assert.deepEqual(await rollBack({ Delay: S }), { ...plain, ms: 5_000 });
    assert.deepEqual(await rollBack({ Monitor: 7 * S }), { ...plain, ms: 9_000 });
    assert.deepEqual(await rollBack({ Order: "start-first" }), { ...plain, fewest: 2 });
  });

  it("decides whether a failure pauses it", async () => {
    const end = async (config: object) => (await rollBack(config, true)).state;
    assert.equal(await end({}), ROLLBACK_PAUSED);
    assert.equal(await end({ FailureAction: "continue" }), ROLLBACK_COMPLETED);
    assert.equal(await end({ MaxFailureRatio: 0.5 }), ROLLBACK_COMPLETED);
  });
});
