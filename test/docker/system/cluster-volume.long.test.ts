import assert from "node:assert/strict";
import fs from "node:fs";
import { SystemCluster } from "../../system/cluster.ts";
import { ClusterVolumeScenario } from "../../system/cluster-volume-scenario.ts";
import { IMAGE, useEngine } from "../engine.ts";

describe("a cluster volume of a CSI plugin, under containers", function () {
  this.timeout(240_000);
  const engine = useEngine();
  const cluster = new SystemCluster();
  const scenario = new ClusterVolumeScenario(cluster);
  /** A container with the spec of a process service. */
  const shape = {
    spec: { Labels: {} },
    container: { Image: IMAGE },
  };

  before(async () => {
    await scenario.open(["--runtime", "docker", "--docker-host", engine().host]);
  });
  afterEach(function () {
    if (this.currentTest?.state === "failed") process.stderr.write(cluster.logs());
  });
  after(async () => {
    scenario.close();
    await cluster.remove();
  });

  it("is created, follows its service, and is drained and deleted cleanly", async () => {
    await scenario.described();
    const volumeId = await scenario.make();
    await scenario.run("web", "w1", true, shape);
    await scenario.said("web", "w1");
    await scenario.run("web", "m1", false, shape);
    await scenario.said("web", "w1\n");
    const [container] = await engine().docker.listContainers();
    assert.deepEqual(
      container?.Mounts.map(({ Type, RW }) => ({ Type, RW })),
      [{ Type: "bind", RW: true }],
    );
    await cluster.removeService("web");
    await scenario.published();
    const lines = fs.readFileSync(`${scenario.disks.path(volumeId)}/lines`, "utf8");
    assert.equal(lines, "w1\nm1\n");
    await scenario.run("again", "w1", true, shape);
    await scenario.drain();
    await scenario.published();
    await cluster.removeService("again");
    await scenario.delete();
    scenario.checkStorage();
  });
});
