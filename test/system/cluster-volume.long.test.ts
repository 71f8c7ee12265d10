import assert from "node:assert/strict";
import fs from "node:fs";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { ClusterVolumeScenario } from "./cluster-volume-scenario.ts";
import { SystemCluster, until } from "./cluster.ts";

const HOOK_LIMIT_MS = 240_000;

describe("a cluster volume of a CSI plugin, under processes", function () {
  this.timeout(240_000);
  const cluster = new SystemCluster();
  const scenario = new ClusterVolumeScenario(cluster);

  before(async function () {
    this.timeout(HOOK_LIMIT_MS);
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
    await scenario.open(["--runtime", "process"]);
  });
  afterEach(function () {
    if (this.currentTest?.state === "failed") process.stderr.write(cluster.logs());
  });
  after(async function () {
    this.timeout(HOOK_LIMIT_MS);
    scenario.close();
    await cluster.remove();
  });

  it("is created, follows its service, and is drained and deleted without leftovers", async () => {
    await scenario.described();
    const volumeId = await scenario.make();
    await scenario.run("web", "w1", true, {});
    await scenario.said("web", "w1");
    await scenario.run("web", "m1", false, {});
    await scenario.said("web", "w1\n");
    await cluster.removeService("web");
    await scenario.published();
    const lines = fs.readFileSync(`${scenario.disks.path(volumeId)}/lines`, "utf8");
    assert.equal(lines, "w1\nm1\n");

    await scenario.run("again", "w1", true, {});
    await scenario.drain();
    await until("the service waits", async () => {
      const [task] = await cluster.tasks("again", { "desired-state": ["running"] });
      assert.match(task?.Status.Err ?? "", /cannot fulfill requested CSI volume mounts on 1 node/);
      return true;
    });
    await scenario.published();
    await cluster.removeService("again");
    await scenario.delete();
    scenario.checkStorage();
  });

  it("is unpublished by a node that leaves the swarm", async () => {
    const volumeId = await scenario.make();
    await scenario.run("web", "m1", true, {});
    await scenario.run("web", "w1", false, {});
    const worker = cluster.node("w1");
    const { ID } = await cluster.object(worker);
    const { code, err } = await worker.swarm("leave");
    assert.equal(code, 0, err);
    const lines = fs.readFileSync(`${scenario.disks.path(volumeId)}/lines`, "utf8");
    assert.equal(lines, "m1\nw1\n");
    await cluster.removeService("web");
    await (await cluster.manager()).delete(`/nodes/${ID}?force=1`);
    await scenario.published();
    await scenario.delete();
    scenario.checkStorage();
    await cluster.join(worker, "Worker");
    await cluster.allReady(1);
  });

  it("is unpublished by a node that has forgotten it, once its plugin is back", async () => {
    await scenario.make();
    await scenario.run("web", "w1", true, {});
    const worker = cluster.node("w1");
    await worker.stop("SIGKILL");
    worker.start();
    await cluster.allReady(1);
    await cluster.running("web", 1);
    await scenario.without("w1", async () => {
      await cluster.removeService("web");
      await scenario.published("pending-node-unpublish");
    });
    await scenario.published();
    await scenario.delete();
    scenario.checkStorage();
  });
});
