import assert from "node:assert/strict";
import { ageCertificate, storedCluster } from "../fakes/aged-certificate.ts";
import { until, useCluster } from "../system/cluster.ts";

const REPLICAS = 4;

describe("a swarm that was off for a year", function () {
  const cluster = useCluster(3, 1);

  /** Stops every node, and makes its certificates a year older. */
  async function offForAYear(): Promise<void> {
    await Promise.all(cluster.nodes.map((node) => node.stop("SIGTERM")));
    const stored = await storedCluster(cluster.node("m1").dir);
    for (const node of cluster.nodes) await ageCertificate(node.dir, stored);
  }

  it("reconnects by itself, and adopts the tasks that kept running", async () => {
    await cluster.create("web", { script: "exec sleep 3600", replicas: REPLICAS });
    const tasks = await cluster.running("web", REPLICAS);
    const processes = await cluster.processCount(REPLICAS);
    await offForAYear();
    for (const node of cluster.nodes) node.start();
    const after = await cluster.running("web", REPLICAS);
    await cluster.allReady(3);
    assert.deepEqual(after.map(({ ID }) => ID).sort(), tasks.map(({ ID }) => ID).sort());
    assert.deepEqual(cluster.processes(), processes);
    for (const node of cluster.nodes) {
      const made = node.log().split("made itself a new certificate").length - 1;
      assert.equal(made, node.name.startsWith("m") ? 1 : 0, node.name);
    }
    await until("the managers have all certificates on record", async () => {
      const renewed = cluster.nodes.filter((node) => /node certificate renewed/.test(node.log()));
      assert.equal(renewed.length, cluster.nodes.length);
      return true;
    });
  });

  it("runs its services again when the machines were off, too", async () => {
    await offForAYear();
    cluster.killTasks();
    for (const node of cluster.nodes) node.start();
    await cluster.running("web", REPLICAS);
    await cluster.allReady(3);
    await cluster.processCount(REPLICAS);
  });
});
