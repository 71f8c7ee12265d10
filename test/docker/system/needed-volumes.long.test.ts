import assert from "node:assert/strict";
import { until, useCluster } from "../../system/cluster.ts";
import { IMAGE } from "../busybox-image.ts";
import { runDocker } from "../docker-cli.ts";
import { useEngine } from "../engine.ts";

describe("the volume of a stopped replica, and Docker's commands", function () {
  this.timeout(180_000);
  const engine = useEngine();
  const cluster = useCluster(0, 0);
  const on = (node: string, line: string, env: Record<string, string> = {}): Promise<string> =>
    runDocker(`unix://${cluster.node(node).socket}`, line.split(" "), { env });
  const docker = (line: string, env?: Record<string, string>) => on("w1", line, env);
  const direct = (line: string) => runDocker(engine().host, line.split(" "));
  const volumes = async (): Promise<string> =>
    (await direct("volume ls -q")).split("\n").toSorted().join(" ");
  const fill = (name: string, flags = "--rm") =>
    direct(
      `run ${flags} --network none -v ${name}:/v ${IMAGE} /bin/busybox cp /bin/busybox /v/file`,
    );
  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await cluster.node("m1").swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out;
  }

  before(async () => {
    await cluster.init(await cluster.add("m1"));
    const flags = ["--runtime", "docker", "--docker-host", engine().host];
    await cluster.join(await cluster.add("w1", flags), "Worker");
    await cluster.allReady(1);
    await fill("data");
    await swarm(
      `service create -d --name db --no-resolve-image --stop-grace-period 1s --mount source=data,target=/v ${IMAGE} sleep 3600`,
    );
    await cluster.running("db", 1);
    await swarm("service scale -d db=0");
    await until("the task has stopped", async () => (await direct("ps -q")) === "" || undefined);
    await docker("container prune --force");
  });

  for (const role of ["worker", "manager"])
    it(`survives rm and every prune on a ${role}`, async () => {
      await cluster.changeNode(cluster.node("w1"), { Role: role });
      await cluster.allReady(role === "worker" ? 1 : 2);
      await assert.rejects(docker("volume rm data"), /db\.1 may need.*--force/);
      await fill("cache");
      await direct("volume create --label keep=1 labelled");
      await docker("system prune --volumes --force");
      await docker("volume prune --force");
      assert.equal(await volumes(), "cache data labelled");
      const pruned = await docker("volume prune --all --force --filter label!=keep");
      assert.match(pruned, /^Deleted Volumes:\ncache\n\nTotal reclaimed space: [1-9][\d.]*[kM]B$/);
      await docker("volume prune --force", { DOCKER_API_VERSION: "1.41" });
      assert.equal(await volumes(), "data");
    });

  it("rejects invalid filters, as the engine does", async () => {
    for (const filter of ["all=maybe", "all=true --filter until=1h", "all=1 --filter all=0"])
      for (const run of [direct, docker])
        await assert.rejects(run(`volume prune --force --filter ${filter}`), /invalid filter/);
  });

  it("is kept by swarm volume prune --all, like the volume of a stopped container", async () => {
    await fill("cache");
    await fill("held", "--name holder");
    assert.match(
      await swarm("volume prune --all --force"),
      /\ncache +w1 +current .*\nRemoved 1 copy/,
    );
    assert.equal(await volumes(), "data held");
    await direct("rm holder");
  });

  it("stays while no leader answers, unless the removal is forced", async () => {
    await cluster.node("m1").stop("SIGKILL");
    await assert.rejects(docker("volume rm held"), /nothing was removed/);
    await assert.rejects(docker("volume prune --all --force"), /nothing was removed/);
    assert.equal(await volumes(), "data held");
    await docker("volume rm --force data held");
    assert.equal(await volumes(), "");
  });
});
