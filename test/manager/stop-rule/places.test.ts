import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  RestartPolicyCondition,
  UpdateConfigOrder,
  UpdateStatusState,
} from "../../../proto/generated.ts";
import { sizedNode, sizedService } from "../scheduler/cases.ts";
import { RuleCluster, S, taskWith, volume } from "./cluster.ts";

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

describe("a successor that nothing will start", () => {
  let cluster: RuleCluster;
  afterEach(() => cluster.harness.stop());

  it("gives up its place when its start-first rollback is paused", async () => {
    cluster = await RuleCluster.open(0);
    await cluster.harness.store.update((tx) => tx.create("node", sizedNode("n1", 4, 8)));
    const { task } = sizedService("any", { cpus: 1 }).spec!;
    const rollback = make("UpdateConfig", {
      order: UpdateConfigOrder.START_FIRST,
      progressDeadlineNs: { value: 10 * S },
    });
    await cluster.add("web", 1, { task, priority: 5, rollback });
    await cluster.deploy("web", "v2");
    await cluster.pass(20);
    await cluster.harness.setAvailability("n1", NodeAvailability.PAUSE);
    await cluster.rollBack("web");
    await cluster.pass(20);
    assert.equal(cluster.status("web")?.state, UpdateStatusState.ROLLBACK_PAUSED);
    await cluster.harness.setAvailability("n1", NodeAvailability.ACTIVE);
    await cluster.pass(20);
    assert.deepEqual([cluster.images("web"), cluster.waiting("web")], [["v2"], undefined]);
  });
});
