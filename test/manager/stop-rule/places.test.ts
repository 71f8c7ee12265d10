import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  RestartPolicyCondition,
  TaskState,
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  UpdateStatusState,
  type Task,
} from "../../../proto/generated.ts";
import { sizedNode, sizedService } from "../scheduler/cases.ts";
import { NFS, RuleCluster, S, taskWith, volume } from "./cluster.ts";

const ONE_PER_NODE = taskWith([volume("etcd-{{.Task.Slot}}")], {
  placement: make("Placement", { stickyVolumes: true, maxReplicas: 1 }),
});

describe("a replica that waits for a place, with one replica per node", () => {
  let cluster: RuleCluster;
  const slots = () => cluster.running("db").map(({ slot, nodeId }) => `${slot} on ${nodeId}`);
  beforeEach(async () => {
    cluster = await RuleCluster.open(3);
    await cluster.add("db", 4, { task: ONE_PER_NODE, update: make("UpdateConfig") });
  });
  afterEach(() => cluster.harness.stop());

  it("does not take that of a task which stops first", async () => {
    const before = slots();
    await cluster.harness.newImage("db", "v2");
    await cluster.pass(20);
    assert.deepEqual([slots(), cluster.images("db")], [before, ["v2", "v2", "v2"]]);
  });

  it("does not take that of a replica which is between two tasks", async () => {
    const before = slots();
    await cluster.crash(cluster.running("db")[0]!);
    await cluster.pass(20);
    assert.deepEqual(slots(), before);
  });

  it("takes it when that replica gives it up", async () => {
    const [first] = cluster.running("db");
    const restart = make("RestartPolicy", { condition: RestartPolicyCondition.NONE });
    await cluster.harness.change("db", (service) => ({
      ...service,
      spec: make("ServiceSpec", { ...service.spec, task: { ...ONE_PER_NODE, restart } }),
    }));
    await cluster.crash(first!);
    await cluster.pass(20);
    assert.deepEqual(cluster.nodes("db").toSorted(), ["node1", "node2", "node3"]);
    assert.notEqual(cluster.running("db")[0]?.slot, first?.slot);
  });
});

describe("a successor that is placed after its start-first rollback", () => {
  let cluster: RuleCluster;
  afterEach(() => cluster.harness.stop());

  /** A start-first rollback misses its deadline, and only then does its task get a node. */
  async function rollBackLate(failureAction: UpdateConfigFailureAction): Promise<void> {
    cluster = await RuleCluster.open(0);
    await cluster.harness.store.update((tx) => tx.create("node", sizedNode("n1", 4, 8)));
    const { resources } = sizedService("any", { cpus: 1 }).spec!.task!;
    const rollback = make("UpdateConfig", {
      order: UpdateConfigOrder.START_FIRST,
      progressDeadlineNs: { value: 10 * S },
      failureAction,
    });
    await cluster.add("web", 1, { task: taskWith([], { resources }), priority: 5, rollback });
    await cluster.deploy("web", "v2");
    await cluster.pass(20);
    await cluster.harness.setAvailability("n1", NodeAvailability.PAUSE);
    await cluster.rollBack("web");
    await cluster.pass(20);
    await cluster.harness.setAvailability("n1", NodeAvailability.ACTIVE);
    await cluster.pass(20);
  }

  it("gives up its place if the rollback is paused", async () => {
    await rollBackLate(UpdateConfigFailureAction.PAUSE);
    assert.equal(cluster.status("web")?.state, UpdateStatusState.ROLLBACK_PAUSED);
    assert.deepEqual([cluster.images("web"), cluster.waiting("web")], [["v2"], undefined]);
  });

  it("takes over if the rollback has gone on", async () => {
    await rollBackLate(UpdateConfigFailureAction.CONTINUE);
    assert.deepEqual([cluster.images("web"), cluster.waiting("web")], [["v1"], undefined]);
  });

  it("does not stop another replica whose successor still has no node", async () => {
    cluster = await RuleCluster.open(0);
    const { harness } = cluster;
    for (const id of ["n1", "n2"])
      await harness.store.update((tx) => tx.create("node", sizedNode(id, 2, 8)));
    const { resources } = sizedService("any", { cpus: 1 }).spec!.task!;
    const rollback = make("UpdateConfig", {
      order: UpdateConfigOrder.START_FIRST,
      progressDeadlineNs: { value: 10 * S },
      failureAction: UpdateConfigFailureAction.CONTINUE,
    });
    const task = taskWith([], { resources });
    await cluster.add("web", 2, { task, priority: 5, rollback });
    await cluster.deploy("web", "v2");
    await cluster.pass(20);
    for (const id of ["n1", "n2"]) await harness.setAvailability(id, NodeAvailability.PAUSE);
    await cluster.rollBack("web");
    await cluster.pass(20);
    // Only the second replica's successor gets a node.
    const second = harness.tasks("web").find((one) => one.slot === 2 && one.nodeId === "")!;
    const status = make("TaskStatus", { state: TaskState.ASSIGNED });
    await harness.store.update((tx) => tx.update("task", { ...second, nodeId: "n2", status }));
    await cluster.pass(20);
    assert.deepEqual(cluster.images("web"), ["v2", "v1"]);
  });
});

describe("a writer that has to preempt", () => {
  let cluster: RuleCluster;
  afterEach(() => cluster.harness.stop());

  it("is told to run only when it has a node", async () => {
    cluster = await RuleCluster.open(0);
    const { store } = cluster.harness;
    await store.update((tx) => tx.create("node", sizedNode("n1", 2, 8)));
    const { resources } = sizedService("any", { cpus: 2 }).spec!.task!;
    await cluster.add("batch", 1, { task: taskWith([], { resources }), preemptible: true });
    const unplaced: Task[] = [];
    const isUnplaced = (one: Task) => one.desiredState === TaskState.RUNNING && one.nodeId === "";
    store.onCommit(() => unplaced.push(...cluster.harness.tasks("db").filter(isUnplaced)));
    await cluster.add("db", 1, { task: taskWith([NFS], { resources }), priority: 5 });
    await cluster.pass(20);
    assert.deepEqual([unplaced, cluster.nodes("db"), cluster.nodes("batch")], [[], ["n1"], []]);
  });
});
