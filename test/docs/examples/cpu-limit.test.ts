import assert from "node:assert/strict";
import { importImage } from "../../docker/busybox-image.ts";
import { useEngine } from "../../docker/engine.ts";
import { SystemCluster } from "../../system/cluster.ts";
import { run, SWARM, type SwarmProcess } from "../../system/swarm-process.ts";
import { useExamples } from "../example.ts";
import { TEST_LIMIT_MS } from "../setting.ts";

// Machines of the lab cannot limit CPUs where this kernel's controllers are on cgroup v1. The example needs no port.
describe("the example of scaling by CPU", function () {
  this.timeout(TEST_LIMIT_MS);
  const engine = useEngine();
  const example = useExamples();
  const cluster = new SystemCluster();
  let manager: SwarmProcess;

  before(async () => {
    const { docker, host, imageTar } = engine();
    await importImage(docker, imageTar, "empty:latest");
    const container = await docker.createContainer({
      Image: "empty",
      Cmd: ["sh", "-c", "trap exit TERM; sleep 86400 & wait"],
    });
    await container.commit({ repo: "nginx", tag: "latest" });
    await container.remove();
    manager = await cluster.add("m1", ["--runtime", "docker", "--docker-host", host]);
    await cluster.init(manager);
  });
  after(() => cluster.remove());

  async function shell(command: string): Promise<string> {
    const swarm = `swarm() { "${process.execPath}" "${SWARM}" -H "unix://${manager.socket}" "$@"; }`;
    const { code, out, err } = await run("bash", ["-c", `${swarm}\n${command}`]);
    assert.equal(code, 0, `${command}\n${out}${err}`);
    return out;
  }

  it("scheduling.md: starts with the minimum number of tasks, and explains why", async () => {
    const scaling = example("docs/scheduling.md", "min=2,max=20,cpu=70%");
    await shell(scaling.next());
    await cluster.running("web", 2);
    assert.match(await shell(scaling.next()), /cpu=70%/);
    await cluster.removeService("web");
  });
});
