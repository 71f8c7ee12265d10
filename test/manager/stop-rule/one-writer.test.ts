import assert from "node:assert/strict";
import { countTasks } from "../../../manager/control/service-counts.ts";
import { isMovable } from "../../../manager/scheduler/rebalance/candidates.ts";
import { make } from "../../../proto/codec.ts";
import { Departure, NodeState, UpdateConfigOrder } from "../../../proto/generated.ts";
import { bind, NFS, RuleCluster, taskWith, volume } from "./cluster.ts";

const START_FIRST = make("UpdateConfig", { parallelism: 1, order: UpdateConfigOrder.START_FIRST });

describe("the stop rule: one writer", () => {
  let cluster: RuleCluster;
  afterEach(() => cluster.harness.stop());

  it("lets a replica that was given up stop before its successor starts on the same node", async () => {
    cluster = await RuleCluster.open(1, "wait");
    cluster.fates["v1"] = { prepareMs: 0, stopMs: 20_000 };
    await cluster.add("db", 1, { task: taskWith([volume("data")]) });
    const seen = cluster.watch("db");
    await cluster.down("node1", "evicted");
    await cluster.pass(2);
    await cluster.up("node1");
    await cluster.pass(30);
    assert.deepEqual([seen.doubled, cluster.nodes("db")], [1, ["node1"]]);
  });

  const leaves = {
    "a drain": (node: string) => cluster.drain(node),
    "a shutdown": (node: string) =>
      cluster.harness.changeNode(node, (one) => ({
        ...one,
        status: make("NodeStatus", { state: NodeState.DISCONNECTED }),
        description: one.description && { ...one.description, departure: Departure.SHUTDOWN },
      })),
    "a label that is removed": (node: string) => cluster.label(node, { broken: "yes" }),
  };
  const placement = make("Placement", { constraints: ["node.labels.broken!=yes"] });

  for (const [cause, leave] of Object.entries(leaves))
    for (const [storage, mount] of Object.entries({
      "an NFS volume": NFS,
      "a share": bind("/mnt/db"),
    }))
      it(`stops a replica with ${storage} before its successor starts, in ${cause}`, async () => {
        cluster = await RuleCluster.open(2, "wait");
        await cluster.report("/mnt/db", "network", "network");
        await cluster.add("db", 1, { task: taskWith([mount], { placement }) });
        const [node = ""] = cluster.nodes("db");
        const seen = cluster.watch("db");
        await leave(node);
        await cluster.pass(4);
        assert.equal(seen.doubled, 1);
        assert.deepEqual(cluster.nodes("db"), [node === "node1" ? "node2" : "node1"]);
      });

  for (const [what, spec] of Object.entries({
    "says start-first": { task: taskWith([NFS]), update: START_FIRST },
    "only reads": { task: taskWith([{ ...NFS, readOnly: true }]) },
    "mounts a socket and logs": {
      task: taskWith([bind("/var/run/docker.sock"), bind("/srv/logs", { target: "/var/log/app" })]),
    },
  }))
    it(`drains and rebalances a replica that ${what} without a gap`, async () => {
      cluster = await RuleCluster.open(2);
      await cluster.add("app", 1, spec);
      const [task] = cluster.running("app");
      assert.ok(isMovable(cluster.harness.store.view, task!, cluster.harness.service("app")));
      const seen = cluster.watch("app");
      await cluster.drain(task!.nodeId);
      await cluster.pass(4);
      assert.deepEqual(seen, { doubled: 2, fewest: 1 });
    });

  it("does not rebalance a replica with writable storage", async () => {
    cluster = await RuleCluster.open(2);
    await cluster.add("db", 1, { task: taskWith([NFS]) });
    const [task] = cluster.running("db");
    assert.ok(!isMovable(cluster.harness.store.view, task!, cluster.harness.service("db")));
    const move = { nodeId: task!.nodeId === "node1" ? "node2" : "node1", requestedAtMs: 1 };
    await cluster.harness.store.update((tx) => tx.update("task", { ...task!, move }));
    await cluster.pass(3);
    assert.equal(cluster.harness.tasks("db").length, 1);
    assert.match(cluster.running("db")[0]?.moveRefusal?.reason ?? "", /writable storage/);
  });

  describe("a single replica on shared storage whose node is silent", () => {
    let node: string;
    async function open(policy: "wait" | "start-empty", spec = {}, replicas = 1): Promise<void> {
      cluster = await RuleCluster.open(3, policy);
      await cluster.add("db", replicas, { task: taskWith([NFS]), ...spec });
      [node = ""] = cluster.nodes("db");
    }
    const elsewhere = () => cluster.nodes("db").filter((one) => one !== node);
    const needsEviction = async () =>
      (await cluster.api.whatIf({ down: [node] }, cluster.call)).services.some(
        (one) => one.name === "db" && one.needsEviction,
      );
    const unguarded = () => countTasks(cluster.harness.store.view, ["db"])[0]?.unguardedShares;

    for (const [what, act] of Object.entries({
      "however long that lasts": () => cluster.pass(3_600),
      "by an update": () => cluster.harness.newImage("db", "v2"),
      "by a drain": () => cluster.drain(node),
    }))
      it(`is not replaced under the policy wait ${what}, but after an eviction`, async () => {
        await open("wait");
        await cluster.down(node);
        await act();
        await cluster.pass(10);
        assert.deepEqual(elsewhere(), []);
        const why = await cluster.why(cluster.waiting("db")!);
        assert.match(why, new RegExp(`may still write to share.*swarm node evict ${node}$`));
        assert.equal(await needsEviction(), true);
        await cluster.down(node, "evicted");
        assert.equal(await needsEviction(), false);
        await cluster.pass(3);
        assert.equal(elsewhere().length, 1);
      });

    it("cannot be deleted until its node is evicted", async () => {
      await open("wait");
      const ref = cluster.running("db")[0]!.id;
      const remove = () => cluster.api.removeTask({ ref }, cluster.call);
      await assert.rejects(remove(), /db\.1 may still write.*swarm service restart db$/);
      await cluster.down(node);
      await assert.rejects(remove(), new RegExp(`is off, first run: swarm node evict ${node}$`));
      await cluster.pass(10);
      assert.deepEqual(elsewhere(), []);
      await cluster.down(node, "evicted");
      await remove();
      assert.equal(cluster.harness.store.view.task.get(ref), undefined);
    });

    it("keeps running when the node returns", async () => {
      await open("wait");
      const before = cluster.running("db").map(({ id }) => id);
      await cluster.down(node);
      await cluster.pass(10);
      await cluster.up(node);
      await cluster.pass(3);
      assert.deepEqual(
        cluster.harness.tasks("db").map(({ id }) => id),
        before,
      );
    });

    it("is guarded by skep.replace-after=never too, also against a drain", async () => {
      await open("start-empty", { replaceAfter: { durationNs: 0, forever: true } });
      assert.deepEqual(unguarded(), []);
      await cluster.down(node);
      await cluster.drain(node);
      await cluster.pass(10);
      assert.deepEqual(elsewhere(), []);
    });

    it("is replaced without the policy, and the risk is reported", async () => {
      await open("start-empty");
      assert.deepEqual(unguarded(), ["share"]);
      await cluster.down(node);
      await cluster.pass(3);
      assert.equal(elsewhere().length, 1);
    });

    it("is replaced if it is one of several that mount the same", async () => {
      await open("wait", {}, 2);
      await cluster.down(node);
      await cluster.pass(3);
      assert.equal(elsewhere().length, 2);
    });

    it("is named by what-if", async () => {
      await open("wait");
      const { services } = await cluster.api.whatIf({ down: [node] }, cluster.call);
      assert.match(services[0]?.explanation ?? "", /only after swarm node evict/);
    });
  });
});
