import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { RestartPolicyCondition } from "../../../proto/generated.ts";
import { RuleCluster, taskWith, volume } from "./cluster.ts";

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
