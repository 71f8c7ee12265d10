import assert from "node:assert/strict";
import { make, type Fields } from "../../../proto/codec.ts";
import { TaskState, UpdateStatusState, type ServiceSpec } from "../../../proto/generated.ts";
import { imageOf, RuleCluster, S } from "./cluster.ts";

const { PAUSED, COMPLETED } = UpdateStatusState;
const WATCHED = { update: make("UpdateConfig", { parallelism: 1, monitorNs: { value: 10 * S } }) };
const CRASHES = { ends: { state: TaskState.FAILED, afterMs: 8_000 } };

describe("monitoring the first task of an update", () => {
  let cluster: RuleCluster;
  afterEach(() => cluster.harness.stop());

  async function release(spec: Fields<ServiceSpec>, fate: object): Promise<void> {
    cluster = await RuleCluster.open(3);
    await cluster.add("web", 3, spec);
    cluster.fates["v2"] = fate;
    await cluster.harness.newImage("web", "v2");
    await cluster.pass(4);
  }
  const outcome = () => [
    cluster.status("web")?.state,
    cluster.images("web").filter((image) => image === "v1").length,
  ];
  const firstNode = () => cluster.running("web").find((task) => imageOf(task) === "v2")!.nodeId;
  /** As any write of the service does, such as `swarm service scale`. */
  const resume = () => cluster.harness.change("web", (one) => ({ ...one, updateStatus: null }));

  for (const how of ["down", "drain"] as const)
    it(`goes on with the task's successor (node: ${how})`, async () => {
      await release(WATCHED, CRASHES);
      await cluster.pass(3);
      await cluster[how](firstNode());
      await cluster.pass(40);
      assert.deepEqual(outcome(), [PAUSED, 2]);
    });

  it("does not count the time in which the task's node was silent", async () => {
    await release({ ...WATCHED, replaceAfter: make("Grace", { forever: true }) }, {});
    const node = firstNode();
    await cluster.down(node);
    await cluster.pass(20);
    await cluster.up(node, cluster.harness.clock.now());
    await cluster.pass(8);
    assert.deepEqual(outcome(), [UpdateStatusState.UPDATING, 2]);
    await cluster.pass(30);
    assert.deepEqual(outcome(), [COMPLETED, 0]);
  });

  it("is repeated in the same slot when a paused update is resumed", async () => {
    await release(WATCHED, CRASHES);
    await cluster.pass(20);
    await resume();
    await cluster.pass(40);
    assert.deepEqual(outcome(), [PAUSED, 2]);
    cluster.fates["v2"] = {};
    await cluster.pass(20);
    await resume();
    await cluster.pass(40);
    assert.deepEqual(outcome(), [COMPLETED, 0]);
  });

  it("fails at the deadline if that slot's task does not run", async () => {
    await release(WATCHED, { stuckAt: TaskState.READY });
    await resume();
    await cluster.pass(620);
    assert.deepEqual(outcome(), [PAUSED, 2]);
  });

  it("keeps a release that never runs from other replicas of a service with a minimum", async () => {
    await release({ minAvailable: 2 }, { stuckAt: TaskState.READY });
    for (const task of cluster.running("web")) await cluster.crash(task);
    await cluster.pass(20);
    assert.deepEqual(cluster.images("web"), ["v1", "v1"]);
  });
});
