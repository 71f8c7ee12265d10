import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { splitWords } from "../../../lib/words.ts";
import { SystemCluster, until } from "../../system/cluster.ts";
import { LAST_RELEASE, releaseNode, useRelease } from "../../system/releases.ts";
import { run, SWARM, THIS_BUILD } from "../../system/swarm-process.ts";
import { makeBusyboxTar } from "../busybox-image.ts";
import { IMAGE, useEngine } from "../engine.ts";

const FILE = `services:
  app: { image: "${IMAGE}", command: sleep 900, stop_grace_period: 0s, networks: [bridge], restart: always,
    deploy: { update_config: { monitor: 1ms } }, volumes: ["./users.json:/users.json"] }
networks: { bridge: { external: true } }
`;

describe(`the files that tasks have written under release ${LAST_RELEASE}`, function () {
  this.timeout(300_000);
  const release = useRelease();
  const engine = useEngine();
  const cluster = new SystemCluster();
  const earlier = {
    ...THIS_BUILD,
    node: releaseNode(),
    swarmd: join(release, "dist/node/main.js"),
  };
  let program = join(release, "dist/cli/main.js");

  async function swarm(line: string): Promise<string> {
    const env = { ...process.env, SWARM_HOST: `unix://${cluster.node("m1").socket}` };
    const { code, out, err } = await run(process.execPath, [program, ...splitWords(line)], env);
    assert.equal(code, 0, `${line}\n${out}${err}`);
    return out.trim();
  }
  const up = (): Promise<string> =>
    swarm(`up --resolve-image never -f ${join(engine().dir, "shop/compose.yaml")}`);
  const contents = async (): Promise<readonly string[]> => [
    await swarm("service exec db cat /data/rows"),
    await swarm("service exec shop_app cat /users.json"),
  ];
  const containers = async (): Promise<readonly string[]> =>
    (await engine().docker.listContainers()).map(({ Id }) => Id).toSorted();
  const restart = async (): Promise<void> => {
    for (const service of ["db", "shop_app"]) await swarm(`service restart ${service}`);
  };

  async function switchTo(build: typeof THIS_BUILD): Promise<void> {
    const node = cluster.node("m1");
    await node.stop("SIGTERM");
    node.build = build;
    node.start();
    await cluster.answering(node);
    await cluster.allReady();
  }

  before(async () => {
    const { docker, dir, host } = engine();
    for (const name of ["image", "shop"]) fs.mkdirSync(join(dir, name));
    const tar = await makeBusyboxTar(join(dir, "image"));
    const stream = await docker.importImage(tar, { repo: "db", tag: "1", changes: "VOLUME /data" });
    await new Promise((resolve) => docker.modem.followProgress(stream, resolve));
    fs.writeFileSync(join(dir, "shop/compose.yaml"), FILE);
    fs.writeFileSync(join(dir, "shop/users.json"), "deployed");

    const flags = ["--runtime", "docker", "--docker-host", host, "--prefer-local-images"];
    const node = cluster.place("m1", flags);
    node.build = earlier;
    node.start();
    await cluster.answering(node);
    await cluster.init(node);
    await swarm(
      "service create --name db --no-resolve-image --stop-grace-period 0s --update-monitor 1ms db:1 sleep 900",
    );
    await up();
    await swarm("service exec db sh -c 'echo row >/data/rows'");
    await swarm("service exec shop_app sh -c 'echo written >/users.json'");
    // Its ended task goes on saying that the file is in no volume.
    await swarm("service restart shop_app");
  });
  after(() => cluster.remove());

  it("become volumes when the node is upgraded, and no task restarts", async () => {
    const before = await containers();
    await switchTo(THIS_BUILD);
    program = SWARM;
    await until("both are listed", async () => {
      const names = await swarm("volume ls -q");
      return (names.includes(".skep-image") && names.includes(".skep-file")) || undefined;
    });
    await up();
    assert.deepEqual(await containers(), before);
    await swarm("doctor");
  });

  it("are backed up while the adopted tasks run, and go to their successors", async () => {
    for (const service of ["db", "shop_app"]) await swarm(`backup create ${service}`);
    await restart();
    assert.deepEqual(await contents(), ["row", "written"]);
    await swarm("service exec db sh -c 'echo damaged >/data/rows'");
    await swarm("service exec shop_app sh -c 'echo damaged >/users.json'");
    for (const service of ["db", "shop_app"]) await swarm(`backup restore ${service}`);
    assert.deepEqual(await contents(), ["row", "written"]);
  });
});
