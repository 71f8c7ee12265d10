import assert from "node:assert/strict";
import { steered } from "../../../manager/control/steer-update.ts";
import { make } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  RestartPolicyCondition,
  ServiceDependencyCondition,
  SteerUpdateRequestAction,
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

describe("a successor in a slot that a release holds back", () => {
  let cluster: RuleCluster;
  afterEach(() => cluster.harness.stop());

  it("gives up its place when its start-first drain is taken back", async () => {
    cluster = await RuleCluster.open(0);
    const { harness } = cluster;
    await harness.store.update((tx) => tx.create("node", sizedNode("n1", 4, 8)));
    const { resources } = sizedService("any", { cpus: 1 }).spec!.task!;
    const wait = make("ReleaseStep", { action: "wait", wait: {} });
    const all = make("ReleaseStep", { action: "perCent", perCent: 100 });
    const release = make("Release", { steps: [wait, all, wait] });
    await cluster.add("web", 1, { task: taskWith([], { resources }), priority: 5, release });
    // The task is of neither the last good release nor the current one.
    await cluster.deploy("web", "v2");
    await cluster.pass(10);
    const { CONTINUE } = SteerUpdateRequestAction;
    await harness.change("web", (one) => steered(one, CONTINUE, harness.clock.now()));
    await cluster.pass(10);
    await cluster.deploy("web", "v3");
    await harness.setAvailability("n1", NodeAvailability.DRAIN);
    await cluster.pass(10);
    assert.equal(cluster.waiting("web")?.desiredState, TaskState.READY);
    await harness.setAvailability("n1", NodeAvailability.ACTIVE);
    await cluster.pass(10);
    assert.deepEqual([cluster.images("web"), cluster.waiting("web")], [["v2"], undefined]);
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

  it("keeps its claim while a dependency is unmet for a moment", async () => {
    cluster = await RuleCluster.open(0);
    const { store } = cluster.harness;
    const sized = (cpus: number) => ({
      resources: sizedService("any", { cpus }).spec!.task!.resources,
    });
    await store.update((tx) => tx.create("node", sizedNode("n1", 2, 8)));
    await cluster.add("cache", 1);
    // Without a claim, the room of the first to stop would go to its own replacement.
    cluster.fates["quick:v1"] = { stopMs: 10_000 };
    cluster.fates["slow:v1"] = { stopMs: 20_000 };
    for (const id of ["quick", "slow"])
      await cluster.add(id, 1, { task: taskWith([], sized(1)), preemptible: true });
    await store.update((tx) => tx.create("node", sizedNode("n2", 2, 8)));
    const dependsOn = [{ serviceName: "cache", condition: ServiceDependencyCondition.HEALTHY }];
    await cluster.add("db", 1, { task: taskWith([NFS], sized(2)), priority: 5, dependsOn });
    await cluster.down("n2", "evicted");
    await cluster.pass(3);
    assert.match(cluster.waiting("db")?.status?.err ?? "", /^preempting/);
    await cluster.crash(cluster.running("cache")[0]!);
    await cluster.pass(40);
    assert.deepEqual(cluster.nodes("db"), ["n1"]);
  });
});
