import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { until, useCluster } from "../../system/cluster.ts";
import { IMAGE } from "../busybox-image.ts";
import { runDocker } from "../docker-cli.ts";
import { useEngine } from "../engine.ts";
import { type Api } from "../../../client/api.ts";
import { pushImage } from "../../../client/calls/images.ts";
import { apiOver } from "../../../client/transport/open-api.ts";

describe("a team's volumes and images on real engines", function () {
  this.timeout(120_000);
  const [first, second] = [useEngine(), useEngine()];
  const cluster = useCluster(0, 0);
  const direct = (line: string) => runDocker(first().host, line.split(" "));
  /** m2 forwards the requests to the leader. */
  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await cluster.node("m2").swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out.trim();
  }
  const create = (name: string, source: string, image = IMAGE): string =>
    `service create -d --name ${name} --no-resolve-image --stop-grace-period 1s --mount source=${source},target=/v ${image} sleep 3600`;

  before(async () => {
    const flags = ["--runtime", "docker", "--docker-host"];
    await cluster.init(await cluster.add("m1", [...flags, first().host]));
    await cluster.join(await cluster.add("m2", [...flags, second().host]), "Manager");
    await cluster.allReady(2);
    for (const team of ["red", "blue"]) await swarm(`team create ${team}`);
  });

  it("keeps a volume for its team through a move, a restore and the removal of its service", async () => {
    const archive = path.join(cluster.root, "data.tar");
    await swarm(`--team red ${create("db", "data")}`);
    await cluster.running("db", 1);
    await swarm("--team red service exec db /bin/busybox touch /v/rows");
    await swarm("--team red service move db");
    await swarm(`--team red backup volume save --exec ["/bin/busybox","true"] data ${archive}`);
    await swarm(`backup volume restore --stop --overwrite data ${archive}`);
    await swarm("--team red service rm db");
    assert.equal(await swarm("--team blue volume ls -q"), "");
    assert.match(await swarm("--team red volume ls -q"), /^data$/m);
    await assert.rejects(swarm(`--team blue ${create("db", "data")}`), /does not belong/);
  });

  it("gives a service with its data to a team", async () => {
    await swarm(create("old", "legacy"));
    await cluster.running("old", 1);
    await swarm("service exec old /bin/busybox touch /v/rows");
    await swarm("service update -d --label-add skep.team=blue old");
    await swarm("--team blue service rm old");
    await swarm(`--team blue ${create("old", "legacy")}`);
    await cluster.running("old", 1);
    assert.equal(await swarm("--team blue service exec old /bin/busybox ls /v"), "rows");
  });

  it("rejects a task on a bound volume that has no record", async () => {
    const name = "a".repeat(64);
    for (const { host } of [first(), second()])
      await runDocker(
        host,
        `volume create -o type=none -o o=bind -o device=${cluster.root} ${name}`.split(" "),
      );
    await swarm(`--team red ${create("files", name)}`);
    await until(
      "the task is rejected",
      async () =>
        /directory or device/.test(await swarm("service ps --no-trunc files")) || undefined,
    );
    await swarm("service rm files");
  });

  it("deploys a member's build without giving its name to the nodes", async () => {
    const dir = path.join(cluster.root, "shop");
    fs.mkdirSync(dir);
    fs.writeFileSync(path.join(dir, "Dockerfile"), `FROM ${IMAGE}\nLABEL version=1\n`);
    await direct(`build --tag shop:1 ${dir}`);
    const [{ Id: ID, Os: OS, Architecture, RootFS }] = JSON.parse(
      await direct("image inspect shop:1"),
    );
    await direct(`save -o ${dir}/image.tar shop:1`);
    await direct("rmi shop:1");
    const { signal } = new AbortController();
    const { socket } = cluster.node("m2");
    const admin = apiOver(
      { endpoint: { kind: "unix", path: socket, url: socket }, certificates: undefined },
      signal,
    );
    const api: Api = {
      ...admin,
      upgrade: (call) => admin.upgrade({ ...call, headers: { "Skep-Team": "red" } }),
    };
    const upload = {
      image: { ID, OS, Architecture, Layers: RootFS.Layers },
      archive: () => fs.createReadStream(`${dir}/image.tar`),
    };
    const pinned = await pushImage(
      { api, signal, client: "test", onProgress() {}, onWarning() {} },
      { name: "shop:1", upload, toOneNode: true },
    );
    await swarm(`--team red ${create("shop", "cart", `--mode global ${pinned}`)}`);
    await cluster.running("shop", 2);
    assert.match(await swarm("--team red image ls"), /^shop\b/m);
    assert.equal(await swarm("--team blue image ls -q"), "");
    assert.equal(await swarm("image ls -q shop:1"), "");
    await assert.rejects(
      swarm(`--team blue ${create("copy", "other", pinned)}`),
      /does not belong/,
    );
  });
});
