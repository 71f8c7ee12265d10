import assert from "node:assert/strict";
import { runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { make } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  NodeState,
  PublishMode,
  RestartPolicyCondition,
  UpdateConfigOrder,
  TaskState,
  type Service,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { Harness, type HarnessOptions } from "./harness.ts";

const scaled = (service: Service, replicas: number): Service => ({
  ...service,
  spec: service.spec && { ...service.spec, mode: "replicated", replicated: { replicas } },
});

const withRestart = (
  fields: Parameters<typeof make<"RestartPolicy">>[1],
  replicas = 1,
): Service => {
  const { spec } = aService("web");
  const task = { ...(spec?.task ?? make("TaskSpec")), restart: make("RestartPolicy", fields) };
  return aService("web", { replicas, spec: { task } });
};

const sorted = (numbers: readonly number[]): number[] => [...numbers].sort((a, b) => a - b);

describe("replicated orchestrator", () => {
  let cluster: Harness;
  const open = async (options: Partial<HarnessOptions> = {}) => {
    cluster = await Harness.open({ loops: [runReplicated], ...options });
    return cluster;
  };
  afterEach(() => cluster.stop());

  it("creates tasks in slots numbered from 1, and fills gaps when scaled up", async () => {
    await open();
    await cluster.add(aService("web", { replicas: 3 }));
    await cluster.converged("web", 3);
    assert.deepEqual(sorted(cluster.tasks("web").map((t) => t.slot)), [1, 2, 3]);
    await cluster.change("web", (s) => scaled(s, 5));
    await cluster.converged("web", 5);
    assert.deepEqual(sorted(cluster.running("web").map((t) => t.slot)), [1, 2, 3, 4, 5]);
    const [task] = cluster.tasks("web");
    assert.equal(task?.id.length, 25);
    assert.equal(task?.serviceAnnotations?.name, "web");
    assert.equal(task?.origin, null);
  });

  it("uses the autoscaler's replica count for an autoscaled service", async () => {
    await open();
    const autoscale = make("Autoscale", { replicasMin: 1, replicasMax: 9, cpuPerCent: 70 });
    await cluster.add(aService("web", { replicas: 3, spec: { autoscale } }));
    await cluster.converged("web", 3);
    const loadScale = make("LoadScale", { replicas: 5 });
    await cluster.change("web", (service) => ({ ...service, loadScale }));
    await cluster.converged("web", 5);
    await cluster.change("web", (s) => ({ ...s, spec: { ...s.spec!, autoscale: null } }));
    await cluster.converged("web", 3);
  });

  it("creates tasks as PENDING if there is nothing to allocate, otherwise as NEW", async () => {
    await open();
    const made = new Map<string, TaskState | undefined>();
    cluster.store.onCommit(({ events }) => {
      for (const { kind, old, object } of events)
        if (kind === "task" && !old) made.set(object.serviceId, object.status?.state);
    });
    const publishing = (publishMode: PublishMode) =>
      make("EndpointSpec", { ports: [make("PortConfig", { targetPort: 80, publishMode })] });
    const spec = publishing(PublishMode.HOST);
    const endpoint = make("Endpoint", { spec });
    await cluster.add({ ...aService("web", { spec: { endpoint: spec } }), endpoint });
    await cluster.add({ ...aService("bare", { spec: { endpoint: spec } }), endpoint: null });
    const mesh = publishing(PublishMode.INGRESS);
    const allocated = make("Endpoint", { spec: mesh });
    await cluster.add({ ...aService("mesh", { spec: { endpoint: mesh } }), endpoint: allocated });
    for (const id of ["web", "bare", "mesh"]) await cluster.converged(id, 1);
    assert.equal(made.get("web"), TaskState.PENDING);
    assert.equal(made.get("bare"), TaskState.NEW);
    // Each of its tasks has an address on the routing mesh.
    assert.equal(made.get("mesh"), TaskState.NEW);
    assert.deepEqual(cluster.tasks("web")[0]?.endpoint, endpoint);
  });

  it("removes the highest ordinal on the fullest nodes first when scaled down", async () => {
    await open({ nodes: 2 });
    await cluster.add(aService("web", { replicas: 6 }));
    await cluster.converged("web", 6);
    await cluster.change("web", (s) => scaled(s, 2));
    await cluster.converged("web", 2);
    assert.equal(new Set(cluster.running("web").map((t) => t.nodeId)).size, 2);
    const gone = cluster.tasks("web").filter((t) => t.desiredState === TaskState.REMOVE);
    assert.equal(gone.length, 4);
  });

  it("restarts a failed task in its slot after the default delay of 5 s", async () => {
    let fail = true;
    await open({
      fate: () => (fail ? { ends: { state: TaskState.FAILED, afterMs: 30_000 } } : {}),
    });
    await cluster.add(aService("web"));
    await cluster.clock.until(() => cluster.tasks("web").length === 2, 60_000);
    fail = false;
    assert.equal(await cluster.converged("web", 1), 5_000);
    const [task] = cluster.running("web");
    assert.equal(task?.slot, 1);
    assert.equal(task?.origin?.restarts, 1);
    assert.equal(task?.origin?.reason, "restart 1 after 5s");
    assert.equal(task?.origin?.quickFailures, 0);
  });

  it("backs off in a crash loop, and shows the delay on the task", async () => {
    await open({ fate: () => ({ ends: { state: TaskState.FAILED, afterMs: 0 } }) });
    await cluster.add(aService("web"));
    const waits: number[] = [];
    await cluster.clock.until(() => cluster.tasks("web").length === 8, 600_000);
    for (const { origin, meta } of cluster.tasks("web"))
      if (origin) waits.push(origin.notBeforeMs - (meta?.createdAtMs ?? 0));
    assert.deepEqual(
      sorted(waits),
      [5, 5, 5, 10, 20, 40, 80].map((s) => s * 1000),
    );
    const last = cluster.tasks("web").find((t) => t.origin?.restarts === 7);
    assert.equal(
      last?.origin?.reason,
      "restart 7 after 1m20s: back-off, 7 quick failures in a row",
    );
  });

  it("stops after max_attempts, keeps the slot, and starts over with a new spec", async () => {
    await open({ fate: () => ({ ends: { state: TaskState.FAILED, afterMs: 100 } }) });
    await cluster.add(
      withRestart({
        condition: RestartPolicyCondition.ANY,
        maxAttempts: 2,
        delayNs: { value: 1e9 },
      }),
    );
    await cluster.clock.advance(600_000);
    assert.equal(cluster.tasks("web").length, 3);
    assert(cluster.tasks("web").every((t) => t.desiredState === TaskState.SHUTDOWN));
    await cluster.newImage("web", "other");
    await cluster.clock.advance(600_000);
    assert.equal(cluster.tasks("web").length, 6);
  });

  it("ends a crash loop that exhausts its attempts within the window, not counting back-off", async () => {
    // The sixth failure is five runs and five delays after the first: 9.5 s.
    await open({ fate: () => ({ ends: { state: TaskState.FAILED, afterMs: 900 } }) });
    const restart = { condition: RestartPolicyCondition.ON_FAILURE, maxAttempts: 5 };
    const times = { delayNs: { value: 1e9 }, windowNs: { value: 10e9 } };
    await cluster.add(withRestart({ ...restart, ...times }));
    await cluster.clock.advance(3_600_000);
    const newest = Math.max(...cluster.tasks("web").map(({ origin }) => origin?.restarts ?? 0));
    assert.equal(newest, 5);
    assert(cluster.tasks("web").every((task) => task.desiredState === TaskState.SHUTDOWN));
  });

  it("counts attempts within the window only", async () => {
    await open({ fate: () => ({ ends: { state: TaskState.FAILED, afterMs: 60_000 } }) });
    const restart = {
      condition: RestartPolicyCondition.ANY,
      maxAttempts: 2,
      windowNs: { value: 70e9 },
    };
    await cluster.add(withRestart({ ...restart, delayNs: { value: 0 } }));
    await cluster.clock.advance(600_000);
    assert(cluster.tasks("web").length > 5, "no window ever held two restarts");
  });

  it("restarts only failed tasks with condition on-failure, and none with condition none", async () => {
    await open({ fate: () => ({ ends: { state: TaskState.COMPLETE, afterMs: 100 } }) });
    await cluster.add(withRestart({ condition: RestartPolicyCondition.ON_FAILURE }));
    await cluster.clock.advance(60_000);
    assert.equal(cluster.tasks("web").length, 1);
    await cluster.stop();
    await open({ fate: () => ({ ends: { state: TaskState.FAILED, afterMs: 100 } }) });
    await cluster.add(withRestart({ condition: RestartPolicyCondition.NONE }));
    await cluster.clock.advance(60_000);
    assert.equal(cluster.tasks("web").length, 1);
  });

  it("shuts down an unassigned task as soon as it is not wanted", async () => {
    await open({ fate: () => ({ stuckAt: TaskState.PENDING }) });
    const service = aService("web", { replicas: 1 });
    await cluster.add(service);
    await cluster.clock.advance(1_000);
    const [first] = cluster.tasks("web");
    assert.equal(first?.status?.state, TaskState.PENDING);
    const stored = cluster.store.view.service.get(service.id) ?? service;
    const specVersion = { index: (stored.specVersion?.index ?? 0) + 1 };
    const spec = stored.spec?.task
      ? { ...stored.spec, task: { ...stored.spec.task, forceUpdate: 1 } }
      : null;
    await cluster.store.update((tx) => tx.update("service", { ...stored, spec, specVersion }));
    await cluster.clock.advance(1_000);
    const old = cluster.tasks("web").find(({ id }) => id === first?.id);
    assert.deepEqual(
      [old?.desiredState, old?.status?.state, old?.status?.message],
      [TaskState.SHUTDOWN, TaskState.SHUTDOWN, "shut down before it was assigned to a node"],
    );
  });

  it("replaces the tasks of a down node at once, without counting an attempt", async () => {
    await open();
    await cluster.add(aService("web", { replicas: 3 }));
    await cluster.converged("web", 3);
    await cluster.setNodeState("node1", NodeState.DOWN);
    assert.equal(await cluster.converged("web", 3), 0);
    const moved = cluster.running("web").find((t) => t.origin);
    assert.equal(moved?.origin?.restarts, 0);
    assert.equal(moved?.origin?.reason, "moved: node node1 is down");
  });

  it("does not replace tasks on nodes that are paused, unknown or disconnected", async () => {
    await open();
    await cluster.add(aService("web", { replicas: 3 }));
    await cluster.converged("web", 3);
    await cluster.setAvailability("node1", NodeAvailability.PAUSE);
    await cluster.setNodeState("node2", NodeState.UNKNOWN);
    await cluster.setNodeState("node3", NodeState.DISCONNECTED);
    await cluster.clock.advance(60_000);
    assert.equal(cluster.tasks("web").length, 3);
  });

  describe("a task that takes ten minutes to stop", () => {
    const takesOver = async (order: UpdateConfigOrder): Promise<number> => {
      await open({ nodes: 2, fate: () => ({ stopMs: 600_000 }) });
      const update = make("UpdateConfig", { parallelism: 1, order });
      await cluster.add(aService("web", { replicas: 1, spec: { update } }));
      await cluster.converged("web", 1);
      await cluster.newImage("web", "busybox:2");
      const [old] = cluster.running("web");
      return cluster.clock.until(
        () => cluster.running("web").some(({ id }) => id !== old?.id),
        700_000,
      );
    };

    it("blocks its successor for that time, and the successor reports why", async () => {
      const taken = takesOver(UpdateConfigOrder.STOP_FIRST);
      assert.ok((await taken) >= 600_000);
      const [successor] = cluster.running("web");
      assert.match(successor?.origin?.reason ?? "", /^waits until task \w+ has stopped$/);
    });

    it("runs beside its successor with start-first updates", async () => {
      assert.ok((await takesOver(UpdateConfigOrder.START_FIRST)) < 60_000);
    });
  });

  it("replaces the tasks of a removed node", async () => {
    await open();
    await cluster.add(aService("web", { replicas: 3 }));
    await cluster.converged("web", 3);
    await cluster.store.update((tx) => {
      const node = tx.view.node.get("node1");
      const status = make("TaskStatus", { state: TaskState.ORPHANED });
      for (const task of tx.view.task.by("node", "node1")) tx.update("task", { ...task, status });
      if (node) tx.remove("node", node);
    });
    await cluster.clock.until(
      () => new Set(cluster.running("web").map((t) => t.nodeId)).has("node1") === false,
      1_000,
    );
    await cluster.clock.until(() => cluster.running("web").length === 3, 1_000);
  });

  it("replaces a task that was deleted from the store", async () => {
    await open();
    await cluster.add(aService("web", { replicas: 2 }));
    await cluster.converged("web", 2);
    await cluster.store.update((tx) => {
      const task = cluster.tasks("web").find((t) => t.slot === 1);
      if (task) tx.remove("task", task);
    });
    await cluster.converged("web", 2);
    assert.deepEqual(sorted(cluster.running("web").map((t) => t.slot)), [1, 2]);
  });

  it("stops the tasks of a removed service, even one removed under another leader", async () => {
    await open();
    await cluster.add(aService("web", { replicas: 3 }), aService("api", { replicas: 2 }));
    await cluster.converged("api", 2);
    await cluster.store.update((tx) => tx.remove("service", cluster.service("web")));
    await cluster.converged("web", 0);
    await cluster.stop();
    await cluster.store.update((tx) => tx.remove("service", cluster.service("api")));
    cluster.start();
    await cluster.converged("api", 0);
    const all = [...cluster.store.view.task.all()];
    assert(all.every((t) => t.desiredState === TaskState.REMOVE));
  });

  it("keeps a restart delay across a leader change", async () => {
    let fail = true;
    await open({ fate: () => (fail ? { ends: { state: TaskState.FAILED, afterMs: 100 } } : {}) });
    await cluster.add(aService("web"));
    await cluster.clock.until(() => cluster.tasks("web").length === 2, 60_000);
    fail = false;
    await cluster.clock.advance(2_000);
    await cluster.stop();
    cluster.start();
    assert.equal(await cluster.converged("web", 1), 3_000);
  });

  it("finds every slot of a large service after a leader change", async () => {
    await open({ nodes: 10 });
    await cluster.add(aService("web", { replicas: 2_500 }));
    await cluster.clock.until(() => cluster.tasks("web").length === 2_500, 60_000);
    await cluster.stop();
    await cluster.store.update((tx) => tx.remove("task", cluster.tasks("web")[0]!));
    cluster.start();
    await cluster.clock.until(() => cluster.tasks("web").length >= 2_500, 60_000);
    await cluster.clock.advance(1_000);
    assert.equal(cluster.tasks("web").length, 2_500);
    assert.equal(new Set(cluster.tasks("web").map(({ slot }) => slot)).size, 2_500);
  });

  it("creates 10,000 tasks in batches", async function () {
    await open({ nodes: 10 });
    let largest = 0;
    cluster.store.onCommit(({ events }) => (largest = Math.max(largest, events.length)));
    await cluster.add(aService("web", { replicas: 10_000 }));
    await cluster.clock.until(() => cluster.tasks("web").length === 10_000, 60_000);
    assert(largest <= 360, `transactions stay small, not ${largest} changes`);
  });
});
