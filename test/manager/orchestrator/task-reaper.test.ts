import assert from "node:assert/strict";
import { runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { runTaskReaper } from "../../../manager/orchestrator/task-reaper.ts";
import { make } from "../../../proto/codec.ts";
import { RestartPolicyCondition, TaskState, type Service } from "../../../proto/generated.ts";
import { aService, aTask } from "../../fakes/objects.ts";
import { Harness, type HarnessOptions } from "./harness.ts";

const crashing = { ends: { state: TaskState.FAILED, afterMs: 100 } };

const withRestart = (fields: Parameters<typeof make<"RestartPolicy">>[1]): Service => {
  const task = aService("web").spec?.task ?? make("TaskSpec");
  return aService("web", { spec: { task: { ...task, restart: make("RestartPolicy", fields) } } });
};

describe("task reaper", () => {
  let cluster: Harness;
  const open = async (options: Partial<HarnessOptions> = {}) => {
    cluster = await Harness.open({ loops: [runReplicated, runTaskReaper], ...options });
  };
  const retain = (limit: number) =>
    cluster.store.update((tx) => {
      const orchestration = { taskHistoryRetentionLimit: limit };
      const spec = make("ClusterSpec", { orchestration });
      tx.create("cluster", make("Cluster", { id: "c", spec }));
    });
  afterEach(() => cluster.stop());

  it("keeps the five newest tasks of a slot, unless the cluster sets another limit", async () => {
    await open({ fate: () => crashing });
    await cluster.add(aService("web"));
    await cluster.clock.advance(600_000);
    const restarts = cluster.tasks("web").map((t) => t.origin?.restarts ?? 0);
    assert.equal(restarts.length, 5);
    const newest = Math.max(...restarts);
    assert.deepEqual(
      restarts.sort((a, b) => a - b),
      [4, 3, 2, 1, 0].map((n) => newest - n),
    );
  });

  it("keeps everything with a negative limit", async () => {
    await open({ fate: () => crashing });
    await retain(-1);
    await cluster.add(aService("web"));
    await cluster.clock.until(() => cluster.tasks("web").length > 8, 900_000);
  });

  it("keeps no extra tasks when the restart policy counts attempts", async () => {
    await open({ fate: () => crashing });
    await retain(2);
    await cluster.add(withRestart({ condition: RestartPolicyCondition.ANY, maxAttempts: 6 }));
    await cluster.clock.advance(900_000);
    assert.equal(cluster.tasks("web").length, 2);
    assert(cluster.tasks("web").some(({ origin }) => origin?.restarts === 6));
  });

  it("remembers that a slot has finished, even with a limit of 0", async () => {
    await open({ fate: () => ({ ends: { state: TaskState.COMPLETE, afterMs: 100 } }) });
    await retain(0);
    await cluster.add(withRestart({ condition: RestartPolicyCondition.ON_FAILURE }));
    await cluster.clock.advance(600_000);
    assert.deepEqual(
      cluster.tasks("web").map((t) => t.status?.state),
      [TaskState.COMPLETE],
    );
  });

  it("deletes a task marked for removal 250 ms after it has stopped", async () => {
    await open({ fate: () => ({ stopMs: 2_000 }) });
    await cluster.add(aService("web", { replicas: 3 }));
    await cluster.converged("web", 3);
    await cluster.store.update((tx) => tx.remove("service", cluster.service("web")));
    await cluster.clock.advance(2_200);
    assert.equal(cluster.tasks("web").length, 3);
    await cluster.clock.advance(100);
    assert.equal(cluster.tasks("web").length, 0);
  });

  it("deletes orphaned tasks without a service", async () => {
    await open();
    const status = make("TaskStatus", { state: TaskState.ORPHANED });
    await cluster.store.update((tx) => tx.create("task", aTask("t1", null, { status })));
    await cluster.clock.until(() => cluster.store.view.task.size === 0, 1_000);
  });

  it("deletes the attachment task of a container that has left its network", async () => {
    await open();
    const spec = make("TaskSpec", { runtime: "attachment", attachment: make("AttachmentSpec") });
    const running = make("TaskStatus", { state: TaskState.RUNNING });
    const task = aTask("t1", null, { spec, status: running });
    await cluster.store.update((tx) => tx.create("task", task));
    await cluster.clock.advance(1_000);
    assert.equal(cluster.store.view.task.size, 1);
    const status = make("TaskStatus", { state: TaskState.COMPLETE });
    await cluster.store.update((tx) => {
      const found = tx.view.task.get("t1");
      if (found) tx.update("task", { ...found, status });
    });
    await cluster.clock.until(() => cluster.store.view.task.size === 0, 1_000);
  });

  it("deletes at startup the tasks that became due under another leader", async () => {
    await open();
    await cluster.stop();
    const gone = { desiredState: TaskState.REMOVE };
    await cluster.store.update((tx) => tx.create("task", aTask("t1", aService("old"), gone)));
    cluster.start();
    await cluster.clock.until(() => cluster.store.view.task.size === 0, 1_000);
  });

  it("deletes a service marked for removal after its last task", async () => {
    await open();
    await cluster.add(aService("web", { replicas: 2 }));
    await cluster.converged("web", 2);
    await cluster.change("web", (s) => ({ ...s, pendingDelete: true }));
    await cluster.clock.until(() => cluster.store.view.service.size === 0, 10_000);
    assert.equal(cluster.store.view.task.size, 0);
  });
});
