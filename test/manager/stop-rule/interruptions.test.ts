import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import {
  RestartPolicyCondition,
  ServiceDependencyCondition as Condition,
  TaskState,
  UpdateConfigFailureAction,
  UpdateStatusState,
} from "../../../proto/generated.ts";
import { bind, NFS, RuleCluster, taskWith, volume } from "./cluster.ts";

describe("the stop rule, when something else happens during a replacement", () => {
  let cluster: RuleCluster;
  afterEach(() => cluster.harness.stop());

  it("does not wait for the eviction of a node on which a successor was only prepared", async () => {
    cluster = await RuleCluster.open(3, "wait");
    await cluster.add("db", 1, { task: taskWith([NFS]) });
    cluster.fates["v1"] = { prepareMs: 20_000 };
    await cluster.drain(cluster.nodes("db")[0]!);
    await cluster.pass(3);
    const silent = cluster.waiting("db")!.nodeId;
    const gone = [cluster.nodes("db")[0], silent];
    await cluster.down(silent);
    await cluster.pass(60);
    assert.deepEqual(
      cluster.nodes("db").map((node) => gone.includes(node)),
      [false],
    );
  });

  it("lets a writer that is not healthy yet stop before it runs on a node that suits it", async () => {
    cluster = await RuleCluster.open(2, "wait");
    const { harness } = cluster;
    const placement = make("Placement", { constraints: ["node.labels.broken!=yes"] });
    await cluster.add("db", 1, { task: taskWith([NFS], { placement }) });
    const task = cluster.running("db")[0]!;
    const status = make("TaskStatus", { ...task.status, state: TaskState.STARTING });
    harness.agents.cut(task.nodeId);
    await harness.store.update((tx) => tx.update("task", { ...task, status }));
    await cluster.label(task.nodeId, { broken: "yes" });
    await cluster.pass(8);
    assert.equal(harness.store.view.task.get(task.id)?.desiredState, TaskState.SHUTDOWN);
    assert.equal(cluster.waiting("db")?.desiredState, TaskState.READY);
  });

  it("holds a new service until the task of a removed one has stopped writing to its storage", async () => {
    cluster = await RuleCluster.open(3);
    cluster.fates["old:v1"] = { stopMs: 8_000 };
    await cluster.add("old", 1, { task: taskWith([NFS]) });
    await cluster.remove("old");
    await cluster.add("db", 1, { task: taskWith([NFS]) });
    assert.deepEqual([cluster.harness.tasks("old").length, cluster.nodes("db")], [1, []]);
    await cluster.pass(6);
    assert.equal(cluster.running("db").length, 1);
  });

  for (const [what, mount, waits] of [
    ["the same path with a final slash", bind("/srv/data/"), true],
    ["its parent", bind("/srv"), true],
    ["a part of it", bind("/srv/data/uploads"), true],
    ["a volume that binds it", volume("v", { type: "none", o: "bind", device: "/srv/data" }), true],
    ["a directory beside it", bind("/srv/data2"), false],
  ] as const)
    it(`${waits ? "holds" : "starts"} a new service that mounts, of a removed one's directory, ${what}`, async () => {
      cluster = await RuleCluster.open(3);
      cluster.fates["old:v1"] = { stopMs: 20_000 };
      await cluster.add("old", 1, { task: taskWith([bind("/srv/data")]) });
      await cluster.remove("old");
      await cluster.add("db", 1, { task: taskWith([mount]) });
      await cluster.pass(5);
      assert.deepEqual(
        [cluster.harness.tasks("old").length, cluster.running("db").length],
        [1, waits ? 0 : 1],
      );
      await cluster.pass(20);
      assert.equal(cluster.running("db").length, 1);
    });

  it("holds it until an eviction if that task's node is silent, under the policy wait", async () => {
    cluster = await RuleCluster.open(3, "wait");
    await cluster.add("old", 1, { task: taskWith([NFS]) });
    const node = cluster.nodes("old")[0]!;
    await cluster.down(node);
    await cluster.remove("old");
    await cluster.add("db", 1, { task: taskWith([NFS]) });
    await cluster.pass(10);
    assert.match(await cluster.why(cluster.waiting("db")!), /may still write to share/);
    await cluster.down(node, "evicted");
    await cluster.pass(3);
    assert.equal(cluster.running("db").length, 1);
  });

  const HOPELESS = {
    "its pull hangs": () => {
      cluster.fates["v2"] = { prepareMs: 1e9 };
      return cluster.deploy("web", "v2");
    },
    "no node suits it": () => {
      const reservations = make("Resources", { memoryBytes: 2 ** 40 });
      const task = taskWith([], { resources: make("ResourceRequirements", { reservations }) });
      return cluster.harness.respec("web", (spec) => ({ ...spec, task }));
    },
  };
  for (const [why, update] of Object.entries(HOPELESS))
    for (const event of ["crashes", "is drained"])
      it(`keeps the old release if its task ${event} while the new one cannot start: ${why}`, async () => {
        cluster = await RuleCluster.open(3);
        await cluster.add("web", 1);
        await update();
        await cluster.pass(70);
        const task = cluster.running("web")[0]!;
        const seen = cluster.watch("web");
        await (event === "crashes" ? cluster.crash(task) : cluster.drain(task.nodeId));
        await cluster.pass(700);
        assert.deepEqual(
          cluster.running("web").map(({ spec }) => spec),
          [task.spec],
        );
        assert.equal(seen.fewest, event === "crashes" ? 0 : 1);
        assert.notEqual(cluster.running("web")[0]?.id, task.id);
      });

  it("pauses an update that a missing replica holds, even if it is told to continue after failures", async () => {
    cluster = await RuleCluster.open(3);
    const placement = make("Placement", { stickyVolumes: true, maxReplicas: 1 });
    const failureAction = UpdateConfigFailureAction.CONTINUE;
    await cluster.add("db", 3, {
      task: taskWith([volume("db-{{.Task.Slot}}")], { placement }),
      update: make("UpdateConfig", { parallelism: 1, failureAction }),
    });
    await cluster.down(cluster.nodes("db")[0]!);
    await cluster.deploy("db", "v2");
    await cluster.pass(1_400);
    assert.equal(cluster.status("db")?.state, UpdateStatusState.PAUSED);
  });

  it("rolls back to a release that was still watched for its health check when the next one came", async () => {
    cluster = await RuleCluster.open(3);
    const healthcheck = make("HealthConfig", { test: ["CMD", "check"] });
    const container = make("ContainerSpec", { image: "v1", healthcheck });
    await cluster.add("web", 2, { task: taskWith([], { container }) });
    await cluster.deploy("web", "v2");
    await cluster.pass(20);
    assert.equal(cluster.status("web")?.state, UpdateStatusState.UPDATING);
    await cluster.deploy("web", "v3");
    await cluster.pass(20);
    await cluster.rollBack("web");
    await cluster.pass(20);
    assert.deepEqual(cluster.images("web"), ["v2", "v2"]);
  });

  it("restarts the old release after a failed migration, also with a history of one task", async () => {
    cluster = await RuleCluster.open(3);
    await cluster.harness.store.update((tx) => {
      const one = tx.view.cluster.resolve("c1");
      const orchestration = make("OrchestrationConfig", { taskHistoryRetentionLimit: 1 });
      tx.update("cluster", { ...one, spec: make("ClusterSpec", { ...one.spec, orchestration }) });
    });
    cluster.fates["migrate:v1"] = { ends: { state: TaskState.COMPLETE, afterMs: 100 } };
    cluster.fates["migrate:v2"] = { ends: { state: TaskState.FAILED, afterMs: 100 } };
    const restart = make("RestartPolicy", { condition: RestartPolicyCondition.NONE });
    await cluster.add("migrate", 1, { task: taskWith([], { restart }) });
    await cluster.add("web", 1, {
      dependsOn: [{ serviceName: "migrate", condition: Condition.COMPLETED }],
    });
    for (const name of ["migrate", "web"]) await cluster.deploy(name, "v2");
    await cluster.pass(20);
    await cluster.crash(cluster.running("web")[0]!);
    await cluster.pass(20);
    assert.deepEqual(cluster.images("web"), ["v1"]);
  });

  it("does not let a rollback start a service whose first migration has not completed", async () => {
    cluster = await RuleCluster.open(3);
    await cluster.add("migrate", 1);
    const dependsOn = [{ serviceName: "migrate", condition: Condition.COMPLETED }];
    await cluster.add("web", 1, { dependsOn });
    await cluster.deploy("web", "v2");
    await cluster.rollBack("web");
    await cluster.pass(10);
    assert.deepEqual(cluster.images("web"), []);
  });
});
