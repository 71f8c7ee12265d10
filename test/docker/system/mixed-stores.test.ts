import assert from "node:assert/strict";
import { SystemCluster, until } from "../../system/cluster.ts";
import type { SwarmProcess } from "../../system/swarm-process.ts";
import { runDocker } from "../docker-cli.ts";
import { useEngine } from "../engine.ts";

/** Nothing listens there, so no registry answers. */
const NAME = "127.0.0.1:1/shop:1";

describe("a swarm whose engines have different image stores", function () {
  this.timeout(90_000);
  const engines = [
    useEngine({ flags: ["--feature=containerd-snapshotter"] }),
    useEngine(),
  ] as const;
  const cluster = new SystemCluster();
  const nodes: SwarmProcess[] = [];

  before(async () => {
    for (const [at, engine] of engines.entries())
      nodes.push(
        await cluster.add(`n${at}`, ["--runtime", "docker", "--docker-host", engine().host]),
      );
    await cluster.init(nodes[0]!);
    await cluster.join(nodes[1]!, "Worker");
  });
  after(() => cluster.remove());

  const docker = (at: number, ...args: string[]) => runDocker(`unix://${nodes[at]!.socket}`, args);
  const build = (at: number, version: string, name = NAME) =>
    docker(at, "import", "--change", `LABEL version=${version}`, engines[at]!().imageTar, name);
  async function swarm(command: string): Promise<string> {
    const { code, out, err } = await nodes[0]!.swarm(...command.split(" "));
    assert.equal(code, 0, out + err);
    return out.trim();
  }
  const versions = async (at: number) =>
    (await engines[at]!().docker.listImages())
      .flatMap(({ Labels }) => Labels?.["version"] ?? [])
      .toSorted();

  it("keeps a service's image and that of its rollback on both nodes, under one id", async () => {
    await build(0, "1");
    await swarm(`service create -d --replicas 0 --name shop ${NAME} sleep 100`);
    await build(1, "2");
    await swarm(`service update -d --image ${NAME} shop`);
    await until("both nodes have both", async () => {
      assert.deepEqual(
        [await versions(0), await versions(1)],
        [
          ["1", "2"],
          ["1", "2"],
        ],
      );
      return true;
    });
    const ids = (await swarm("image ls --format {{.Name}},{{.ID}}"))
      .split("\n")
      .filter((row) => row.includes("shop"));
    assert.equal(new Set(ids.map((row) => row.split(",")[1])).size, 2, ids.join("\n"));
  });

  it("prunes the other images only, and keeps to the filters", async () => {
    for (const at of [0, 1]) {
      await build(at, "3", "other:3");
      await docker(at, "tag", "other:3", "another:3");
      for (const flags of [
        "-f",
        "-af --filter=until=1h",
        "-af --filter=label!=version",
        "-af --filter=label=version=4",
      ])
        await docker(at, "image", "prune", ...flags.split(" "));
      assert.deepEqual(await versions(at), ["1", "2", "3"]);
      assert.match(await docker(at, "system", "prune", "-af"), /untagged: other:3/);
      assert.deepEqual(await versions(at), ["1", "2"]);
    }
  });

  it("still means the newest build by its name when only an older one has that", async () => {
    const pinned = "service inspect --format {{.Spec.TaskTemplate.ContainerSpec.Image}}";
    await docker(1, "tag", NAME, "elsewhere:1");
    await docker(1, "rmi", NAME);
    await swarm(`service create -d --replicas 0 --name second ${NAME}`);
    assert.equal(await swarm(`${pinned} second`), await swarm(`${pinned} shop`));
    await swarm("service rm second");
  });

  it("rolls back on both", async () => {
    await swarm("service rollback -d shop");
    await swarm("service scale -d shop=2");
    await until("both run the first version", async () => {
      const running = [0, 1].map((at) => docker(at, "ps", "--format", '{{.Label "version"}}'));
      assert.deepEqual(await Promise.all(running), ["1", "1"]);
      return true;
    });
  });
});
