import assert from "node:assert/strict";
import Docker, { type ContainerInspectInfo } from "dockerode";
import { ENGINE } from "../../lab/image.ts";
import { SystemCluster, until } from "../../system/cluster.ts";
import type { SwarmProcess } from "../../system/swarm-process.ts";
import { runDocker } from "../docker-cli.ts";
import { IMAGE, useEngine } from "../engine.ts";

const MIB = 1 << 20;

interface Seen {
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly TaskTemplate: { readonly Resources: object } };
}

/** The newest and the oldest API version of each engine. */
const RANGES = {
  "28": ["1.51", "1.24"],
  "26": ["1.45", "1.24"],
  "20.10": ["1.41", "1.12"],
} as const;

/** Skep's API supports newer versions than any of the engines, and the docker command supports up to 1.51. */
describe("clients of several API versions at once", function () {
  this.timeout(120_000);
  const engine = useEngine();
  const cluster = new SystemCluster();
  let manager: SwarmProcess;

  before(async function () {
    this.timeout(60_000);
    manager = await cluster.add("m1", ["--runtime", "docker", "--docker-host", engine().host]);
    await cluster.init(manager);
    await cluster.allReady(1);
  });
  afterEach(function () {
    if (this.currentTest?.state === "failed") process.stderr.write(cluster.logs());
  });
  after(async function () {
    this.timeout(60_000);
    await cluster.remove();
  });

  /** Runs the docker command, which negotiates a version with the server unless one is given. */
  const docker = (version: string, ...args: readonly string[]): Promise<string> =>
    runDocker(`unix://${manager.socket}`, args, { env: { DOCKER_API_VERSION: version } });
  const client = (version?: string): Docker =>
    new Docker({ socketPath: manager.socket, ...(version && { version }) });

  /** The container of a service's only task, as soon as it matches the condition. */
  const container = (
    service: string,
    suits: (found: ContainerInspectInfo) => boolean,
  ): Promise<ContainerInspectInfo> =>
    until(`${service} has its container`, async () => {
      const filters = { label: [`com.docker.swarm.service.name=${service}`] };
      for (const { Id } of await engine().docker.listContainers({ filters })) {
        const found = await engine().docker.getContainer(Id).inspect();
        if (suits(found)) return found;
      }
      return undefined;
    });

  it("the docker command negotiates the engine's version, and can force a newer one", async () => {
    const told = "{{.Client.APIVersion}} {{.Server.APIVersion}} {{.Server.MinAPIVersion}}";
    const [newest, oldest] = RANGES[ENGINE];
    for (const version of ["", "1.50"])
      assert.equal(
        await docker(version, "version", "--format", told),
        `${version || newest} ${newest} ${oldest}`,
      );
    const create = ["service", "create", "-d", "--no-resolve-image", "--oom-score-adj", "5"];
    await assert.rejects(docker("1.45", ...create, IMAGE), /requires API version 1.46/);
    await docker("1.50", ...create, "--name", "newer", IMAGE, "sleep", "1000");
    await container("newer", ({ HostConfig }) => HostConfig.OomScoreAdj === 5);
    // The engine answers its own routes in its own version.
    assert.match(await docker("1.50", "ps", "--format", "{{.Names}}"), /^newer\.1\./);
    await docker("1.50", "service", "rm", "newer");
  });

  it("swap and swappiness reach the container, and an older client's update preserves them", async () => {
    const swap = ["--limit-memory", "64m", "--memory-swap", "32m", "--memory-swappiness", "7"];
    const own = ["-d", "--no-resolve-image", "--stop-grace-period", "0s", "--name", "swaps"];
    const made = await manager.swarm("service", "create", ...own, ...swap, IMAGE, "sleep", "1000");
    assert.equal(made.code, 0, made.err);
    const read = async (): Promise<Seen> =>
      (await client("v1.52").getService("swaps").inspect()) as Seen;
    const Resources = {
      Limits: { MemoryBytes: 64 * MIB },
      Reservations: {},
      SwapBytes: 32 * MIB,
      MemorySwappiness: 7,
    };
    assert.deepEqual((await read()).Spec.TaskTemplate.Resources, Resources);
    const kernel = (await engine().docker.info()) as { SwapLimit: boolean; CgroupVersion: string };
    const isLimited = ({ HostConfig }: ContainerInspectInfo): boolean =>
      HostConfig.Memory === 64 * MIB &&
      HostConfig.MemorySwap === (kernel.SwapLimit ? 96 * MIB : -1) &&
      // cgroup v2 has no swappiness.
      HostConfig.MemorySwappiness === (kernel.CgroupVersion === "1" ? 7 : null);
    await container("swaps", isLimited);
    await docker("", "service", "update", "-d", "--no-resolve-image", "--env-add", "A=1", "swaps");
    await container("swaps", (one) => isLimited(one) && one.Config.Env.includes("A=1"));
    assert.deepEqual((await read()).Spec.TaskTemplate.Resources, Resources);
    const reset = ["--memory-swap", "-1", "--memory-swappiness", "-1"];
    const changed = await manager.swarm("service", "update", "-d", ...reset, "swaps");
    assert.equal(changed.code, 0, changed.err);
    await container("swaps", ({ HostConfig }) => HostConfig.MemorySwap === -1);
    await manager.swarm("service", "rm", "swaps");
  });

  it("dockerode gets the format of the version that it requests, and all formats without a version", async () => {
    const fields = async (version?: string) => Object.keys((await client(version).df()) as object);
    assert.ok((await fields("v1.41")).includes("Images"));
    assert.ok(!(await fields("v1.41")).includes("ImageUsage"));
    assert.deepEqual(await fields("v1.53"), [
      "ImageUsage",
      "ContainerUsage",
      "VolumeUsage",
      "BuildCacheUsage",
    ]);
    const all = await fields();
    assert.ok(all.includes("Images") && all.includes("ImageUsage"));
  });
});
