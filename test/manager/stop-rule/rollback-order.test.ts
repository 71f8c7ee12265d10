import assert from "node:assert/strict";
import { updatedService } from "../../../manager/control/service-update.ts";
import { make } from "../../../proto/codec.ts";
import { NodeAvailability, UpdateConfigOrder } from "../../../proto/generated.ts";
import { sizedNode, sizedService } from "../scheduler/cases.ts";
import { NFS, RuleCluster, taskWith } from "./cluster.ts";

describe("a start-first rollback of a service whose drains stop first", () => {
  let cluster: RuleCluster;
  const update = make("UpdateConfig", { parallelism: 1 });
  const rollback = make("UpdateConfig", { parallelism: 1, order: UpdateConfigOrder.START_FIRST });
  afterEach(() => cluster.harness.stop());

  async function pinTo(node: string): Promise<void> {
    const placement = make("Placement", { constraints: [`node.id==${node}`] });
    const nowMs = cluster.harness.clock.now();
    await cluster.harness.change("web", (one) =>
      updatedService(
        one,
        { ...one.spec!, task: { ...one.spec!.task!, placement } },
        { nowMs, registryAuthFromPrevious: false, isProven: true },
      ),
    );
    await cluster.pass(20);
    assert.deepEqual(cluster.nodes("web"), [node]);
  }

  for (const [why, spec] of [
    ["writable storage", { task: taskWith([NFS]) }],
    ["a stop-first update", { update }],
  ] as const)
    it(`takes back a constraint, with ${why}`, async () => {
      cluster = await RuleCluster.open(2);
      await cluster.add("web", 1, { ...spec, rollback });
      await pinTo("node1");
      await pinTo("node2");
      await cluster.rollBack("web");
      await cluster.pass(20);
      assert.deepEqual(cluster.nodes("web"), ["node1"]);
    });

  it("keeps a drained task while its successor has no node", async () => {
    cluster = await RuleCluster.open(0);
    await cluster.harness.store.update((tx) => tx.create("node", sizedNode("n1", 4, 8)));
    const { resources } = sizedService("any", { cpus: 1 }).spec!.task!;
    const task = taskWith([], { resources });
    await cluster.add("web", 1, { task, priority: 5, update, rollback });
    await cluster.deploy("web", "v2");
    await cluster.pass(20);
    await cluster.harness.setAvailability("n1", NodeAvailability.PAUSE);
    await cluster.rollBack("web");
    await cluster.pass(3);
    await cluster.harness.setAvailability("n1", NodeAvailability.DRAIN);
    await cluster.pass(5);
    assert.deepEqual(cluster.images("web"), ["v2"]);
  });
});
