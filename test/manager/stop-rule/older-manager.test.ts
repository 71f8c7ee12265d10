import assert from "node:assert/strict";
import { isWanted } from "../../../model/task-state.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  NodeRole,
  ServiceDependencyCondition,
  UpdateConfigOrder,
  UpdateStatusState,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { STORABLE } from "../../../proto/storable.ts";
import { aNode } from "../../fakes/objects.ts";
import { sizedNode, sizedService } from "../scheduler/cases.ts";
import { NFS, RuleCluster, taskWith } from "./cluster.ts";

/** What the stop rule has added to the stored messages. */
const SINCE_STOP_RULE = /\.65\d$/;

async function addOlderManager(cluster: RuleCluster): Promise<void> {
  const { store, raft } = cluster.harness;
  const storable = STORABLE.split(" ")
    .filter((key) => !SINCE_STOP_RULE.test(key))
    .join(" ");
  const older = aNode("older", {
    role: NodeRole.MANAGER,
    spec: make("NodeSpec", { availability: NodeAvailability.DRAIN }),
    description: make("NodeDescription", { storable }),
  });
  raft.members = [
    { id: 2, nodeId: "older", addr: "", controlAddr: "", learner: false, reachable: true },
  ];
  await store.update((tx) => tx.create("node", older));
}

describe("the stop rule, while a manager is older than it", () => {
  let cluster: RuleCluster;
  /** The most wanted tasks that a slot has had. A leader of 0.4.0 would run them all. */
  let wantedMax: number;

  beforeEach(async () => {
    cluster = await RuleCluster.open(3);
    await addOlderManager(cluster);
    wantedMax = 0;
    cluster.harness.store.onCommit(() => {
      const slots = cluster.harness
        .tasks("db")
        .filter(isWanted)
        .map(({ slot, nodeId }) => slot || nodeId);
      for (const slot of slots)
        wantedMax = Math.max(wantedMax, slots.filter((other) => other === slot).length);
    });
  });
  afterEach(() => cluster.harness.stop());

  const MODES: Record<string, Fields<ServiceSpec>> = {
    replicated: {},
    global: { mode: "global", global: {} },
  };
  for (const [mode, spec] of Object.entries(MODES))
    it(`updates a ${mode} service one task at a time, without preparing a successor beside it`, async () => {
      await cluster.add("db", 3, spec);
      const seen = cluster.watch("db");
      await cluster.harness.newImage("db", "v2");
      await cluster.pass(30);
      assert.equal(cluster.status("db")?.state, UpdateStatusState.COMPLETED);
      assert.deepEqual(cluster.images("db"), ["v2", "v2", "v2"]);
      assert.deepEqual({ ...seen, wantedMax }, { doubled: 1, fewest: 2, wantedMax: 1 });
    });

  it("drains writers in the same way, and keeps the last one until another runs", async () => {
    await cluster.add("db", 2, { task: taskWith([NFS]) });
    const drained = cluster.nodes("db");
    const seen = cluster.watch("db");
    for (const node of drained) await cluster.drain(node);
    await cluster.pass(30);
    assert.deepEqual(
      cluster.nodes("db").map((node) => drained.includes(node)),
      [false, false],
    );
    assert.deepEqual({ ...seen, wantedMax }, { doubled: 1, fewest: 1, wantedMax: 1 });
  });

  /** Drains the node of a writer that needs 90 s to stop, while a start-first rollback pauses between its tasks. */
  async function drainDuringRollback() {
    cluster.fates["v1"] = { stopMs: 90_000 };
    const order = UpdateConfigOrder.START_FIRST;
    const rollback = make("UpdateConfig", { parallelism: 1, order, delayNs: 600e9 });
    await cluster.add("db", 2, { task: taskWith([NFS]), rollback });
    await cluster.deploy("db", "v2");
    await cluster.pass(250);
    await cluster.rollBack("db");
    await cluster.pass(20);
    const drained = cluster.nodes("db")[0]!;
    const seen = cluster.watch("db");
    await cluster.drain(drained);
    return { drained, seen };
  }

  it("waits for a slow writer during a start-first rollback, although its drain is taken back", async () => {
    const { drained, seen } = await drainDuringRollback();
    await cluster.pass(10);
    await cluster.harness.changeNode(drained, (node) => ({
      ...node,
      spec: { ...node.spec!, availability: NodeAvailability.ACTIVE },
    }));
    await cluster.pass(120);
    assert.deepEqual([seen.doubled, cluster.running("db").length], [1, 2]);
  });

  it("waits for a drained writer that is slow to stop, also during a start-first rollback", async () => {
    const { drained, seen } = await drainDuringRollback();
    await cluster.pass(120);
    assert.equal(seen.doubled, 1);
    assert.deepEqual(
      cluster.nodes("db").map((node) => node === drained),
      [false, false],
    );
  });

  it("waits for a slow writer whose successor returns to a version without the volume", async () => {
    cluster.fates["v2"] = { stopMs: 90_000 };
    const order = UpdateConfigOrder.START_FIRST;
    const rollback = make("UpdateConfig", { parallelism: 1, order, delayNs: 600e9 });
    await cluster.add("db", 2, { rollback });
    await cluster.harness.respec("db", (spec) => ({ ...spec, task: taskWith([NFS]) }));
    await cluster.deploy("db", "v2");
    await cluster.pass(250);
    await cluster.rollBack("db");
    await cluster.pass(120);
    const writers = cluster.running("db").filter(({ spec }) => storageOf(spec).isWritable);
    assert.equal(writers.length, 1);
    const seen = cluster.watch("db");
    await cluster.drain(writers[0]!.nodeId);
    await cluster.pass(120);
    assert.deepEqual([seen.doubled, cluster.running("db").length], [1, 2]);
    assert.ok(cluster.running("db").every(({ spec }) => !storageOf(spec).isWritable));
  });

  it("says so in a plan", async () => {
    await cluster.add("db", 3);
    const spec = { ...cluster.harness.service("db").spec!, task: taskWith([], { forceUpdate: 1 }) };
    const request = make("PlanServiceRequest", { id: "db", spec });
    assert.deepEqual((await cluster.api.planService(request, cluster.call)).replacement, [
      "Each old task stops before its successor is prepared, because a manager is older than 0.5.0.",
    ]);
  });

  it("accepts a forced drain", async () => {
    await cluster.add("db", 3);
    await cluster.drain("node1", true);
    await cluster.pass(10);
    assert.deepEqual(
      cluster.nodes("db").map((node) => node === "node1"),
      [false, false, false],
    );
  });
});

describe("a trial that was created before an older manager joined", () => {
  let cluster: RuleCluster;
  const task = sizedService("any", { cpus: 2 }).spec!.task;
  const running = () => ["web", "batch"].map((id) => cluster.running(id).length);

  /** The only node is full, and `web` finds its victim only after the manager has joined. */
  async function waitForVictim(web: Fields<ServiceSpec>): Promise<void> {
    cluster = await RuleCluster.open(0);
    await cluster.harness.store.update((tx) => tx.create("node", sizedNode("n1", 2, 8)));
    await cluster.add("batch", 1, { task });
    await cluster.add("web", 1, { task, priority: 5, ...web });
    assert.equal(cluster.waiting("web")?.origin?.isTrial, true);
    await addOlderManager(cluster);
    await cluster.harness.respec("batch", (spec) => ({ ...spec, preemptible: true }));
    await cluster.pass(10);
  }
  afterEach(() => cluster.harness.stop());

  it("preempts, instead of starting on the full node", async () => {
    await waitForVictim({});
    assert.deepEqual(running(), [1, 0]);
  });

  it("preempts only when its dependency runs", async () => {
    await waitForVictim({ dependsOn: [{ serviceName: "db", condition: 0 }] });
    assert.deepEqual([running(), cluster.waiting("web")?.nodeId], [[0, 1], ""]);
    await cluster.add("db", 1);
    await cluster.pass(10);
    assert.deepEqual(running(), [1, 0]);
  });
});

describe("a replacement that is no trial, and was held until its dependency ran", () => {
  let cluster: RuleCluster;
  const { resources } = sizedService("any", { cpus: 2 }).spec!.task!;
  const dependsOn = [{ serviceName: "cache", condition: ServiceDependencyCondition.HEALTHY }];
  const places = () => ["db", "batch"].map((id) => cluster.nodes(id).includes("n1"));

  /** `batch` fills n1. `db` and its dependency run on n2. */
  async function fillNodes(db: Fields<ServiceSpec>): Promise<void> {
    const { store } = cluster.harness;
    const task = taskWith([], { resources });
    await store.update((tx) => tx.create("node", sizedNode("n1", 2, 8)));
    await cluster.add("batch", 1, { task, preemptible: true });
    await store.update((tx) => tx.create("node", sizedNode("n2", 2, 8)));
    await cluster.add("cache", 1);
    await cluster.add("db", 1, { task, dependsOn, ...db });
    assert.deepEqual([cluster.nodes("db"), cluster.nodes("cache")], [["n2"], ["n2"]]);
  }
  beforeEach(async () => {
    cluster = await RuleCluster.open(0);
  });
  afterEach(() => cluster.harness.stop());

  it("preempts as a stand-in under an older manager", async () => {
    await addOlderManager(cluster);
    await fillNodes({ priority: 5 });
    await cluster.down("n2", "silent");
    await cluster.pass(60);
    assert.deepEqual(places(), [true, false]);
  });

  it("preempts for an evicted writer under an older manager", async () => {
    await addOlderManager(cluster);
    await fillNodes({ priority: 5, task: taskWith([NFS], { resources }) });
    await cluster.down("n2", "evicted");
    await cluster.pass(60);
    assert.deepEqual(places(), [true, false]);
  });

  it("is held again if the dependency fails between its preemption and its start", async () => {
    cluster.fates["batch:v1"] = { stopMs: 20_000 };
    await fillNodes({});
    await cluster.down("n2", "silent");
    await cluster.pass(60);
    await cluster.harness.respec("db", (spec) => ({ ...spec, priority: 5 }));
    await cluster.pass(3);
    assert.equal(cluster.waiting("db")?.origin?.held, false);
    cluster.fates["cache:v1"] = { prepareMs: 60_000 };
    await cluster.crash(cluster.running("cache").find(({ nodeId }) => nodeId === "n1")!);
    await cluster.pass(30);
    const { nodeId, origin } = cluster.waiting("db")!;
    assert.deepEqual([nodeId, origin?.held], ["n1", true]);
    await cluster.pass(60);
    assert.deepEqual(places(), [true, false]);
  });

  it("preempts when its service gets a priority later", async () => {
    await fillNodes({});
    await cluster.down("n2", "silent");
    await cluster.pass(60);
    assert.deepEqual(places(), [false, true]);
    await cluster.harness.respec("db", (spec) => ({ ...spec, priority: 5 }));
    await cluster.pass(60);
    assert.deepEqual(places(), [true, false]);
  });
});
