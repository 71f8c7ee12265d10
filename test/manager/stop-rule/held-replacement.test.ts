import assert from "node:assert/strict";
import { type Fields } from "../../../proto/codec.ts";
import { ServiceDependencyCondition, type ServiceSpec } from "../../../proto/generated.ts";
import { sizedNode, sizedService } from "../scheduler/cases.ts";
import { NFS, RuleCluster, taskWith } from "./cluster.ts";

describe("a replacement that is no preflight task, and was held until its dependency ran", () => {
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

  it("preempts as a provisional replacement", async () => {
    await fillNodes({ priority: 5 });
    await cluster.down("n2", "silent");
    await cluster.pass(60);
    assert.deepEqual(places(), [true, false]);
  });

  it("preempts for an evicted writer", async () => {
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
