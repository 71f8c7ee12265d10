import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { DataOperation, VolumeBackups } from "../../contract/api/data-types.ts";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { assertMentions } from "../assert-error.ts";
import { runSwarm, type Run, type World } from "../cli/harness.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "./cluster.ts";

describe("the backups of a project", function () {
  this.timeout(300_000);
  const cluster = useCluster(0, 0);
  let client = "m1";
  const swarm = (line: string) => cluster.node(client).swarm(...line.split(" "));
  async function done(line: string): Promise<string> {
    const { code, out, err } = await swarm(line);
    assert.equal(code, 0, `${line}: ${err}`);
    return out + err;
  }
  /** Runs the command in this process, so that it can have a terminal or a folder. */
  const typed = (line: string, world: World): Promise<Run> =>
    runSwarm(line.split(" "), undefined, {
      ...world,
      env: { SWARM_HOST: `unix://${cluster.node(client).socket}` },
    });
  const at = (...parts: string[]): string => path.join(cluster.root, ...parts);
  const SERVICES = ["shop_db", "shop_files"];

  async function inTasks(script: string): Promise<readonly string[]> {
    const outputs: string[] = [];
    for (const service of SERVICES) {
      await cluster.running(service, 1, 120_000);
      const exec = ["service", "exec", service, "sh", "-ec", `cd ${at("mnt")}; ${script}`];
      const { code, out, err } = await cluster.node(client).swarm(...exec);
      assert.equal(code, 0, err);
      outputs.push(out.trim());
    }
    return outputs;
  }
  const write = (row: string) => inTasks(`echo ${row} >rows`);
  const assertRows = async (row: string) => assert.deepEqual(await inTasks("cat rows"), [row, row]);

  function composeFile(): string {
    const service = (name: string, volume: string): string => `
  ${name}:
    image: process
    command: sleep 3600
    networks: [host]
    volumes: ["${volume}"]
    deploy: { labels: { skep.runtime: process }, placement: { constraints: [node.role==worker] } }`;
    const services = [service("db", `data:${at("mnt")}`), service("files", `uploads:${at("mnt")}`)];
    return `name: shop\nservices:${services.join("")}\nvolumes: { data: {}, uploads: {} }\nnetworks: { host: { external: true } }\n`;
  }
  function up(): Promise<string> {
    fs.writeFileSync(at("shop/compose.yaml"), composeFile());
    return done(`up -f ${at("shop/compose.yaml")}`);
  }
  const down = (flags = "") => done(`down -f ${at("shop/compose.yaml")} ${flags}`.trim());
  const operations = () =>
    cluster.node(client).get<readonly DataOperation[]>("/skep/v1/volume-operations");

  before(async function () {
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
    for (const name of ["mnt", "shop"]) fs.mkdirSync(at(name));
    cluster.withRealTimeouts();
    await cluster.form(3, 1);
    await up();
    await write("saved");
  });

  it("are made by one command, and listed by the project's name and by a service's", async () => {
    await done("backup create shop");
    const volumesOf = async (name: string) =>
      (await done(`backup ls --format {{.Volume}} ${name}`)).trim().split("\n");
    assert.deepEqual(await volumesOf("shop"), ["shop_data", "shop_uploads"]);
    assert.deepEqual(await volumesOf("shop_db"), ["shop_data"]);
    assert.deepEqual(await volumesOf("shop_uploads"), ["shop_uploads"]);
  });

  it("are shown with their sets before a restore, which a user on a terminal can refuse", async () => {
    await write("newer");
    const files = { "compose.yaml": composeFile() };
    const { status, err } = await typed("backup restore", {
      files,
      answer: "n",
      terminal: { isInputTTY: true },
    });
    const { Backups } = await cluster.node(client).get<VolumeBackups>("/skep/v1/volume-backups");
    assertMentions(err, ...Backups.map(({ Set = "" }) => Set), "ago", "shop_db.1, shop_files.1");
    assert.notEqual(status, 0);
    await assertRows("newer");
  });

  it("are restored by one command, and the command that it prints undoes that without a loss", async () => {
    const [, undo = ""] =
      /swarm (backup restore --undo.*)/.exec(await done("backup restore shop")) ?? [];
    await assertRows("saved");
    await write("after-restore");
    await done(undo);
    await assertRows("newer");
    await done(undo);
    await assertRows("after-restore");
  });

  it("refuse the undo once the replaced data is pruned", async () => {
    await done("volume prune --force");
    const { code, err } = await swarm("backup restore --undo shop");
    assert.equal(code, 1);
    assertMentions(err, "shop_data.skep-replaced-", "pruned");
    await assertRows("after-restore");
  });

  it("refuse a name that is also a service's, and give both spellings", async () => {
    await done("service create -d --name shop --runtime process -- sleep 3600");
    for (const verb of ["create", "restore", "ls"]) {
      const { code, err } = await swarm(`backup ${verb} shop`);
      assert.equal(code, 1);
      assertMentions(err, "service/shop", "project/shop");
    }
    assertMentions(await done("backup ls project/shop"), "shop_data");
    await done("service rm shop");
  });

  it("are made and restored after down", async () => {
    await down();
    await done("backup create shop");
    await up();
    await write("unwanted");
    await down();
    await done("backup restore shop");
    await up();
    await assertRows("after-restore");
  });

  it("are restored after down --volumes", async () => {
    await write("unwanted");
    await down("--volumes --yes");
    await done("backup restore shop");
    await up();
    await assertRows("after-restore");
  });

  it("are restored into the empty volumes of a deployment after down --volumes", async () => {
    await down("--volumes --yes");
    await up();
    await write("unwanted");
    await done("backup restore shop");
    await assertRows("after-restore");
  });

  it("are restored whole by the next leader, if the leader is killed during the exchange", async () => {
    await write("before-kill");
    const leader = await cluster.leader();
    client = (await cluster.manager(leader)).name;
    const command = swarm("backup restore shop");
    let hasEnded = false;
    void command.finally(() => (hasEnded = true));
    // The first replaced volume shows that the exchange has begun.
    const volumes = path.join(cluster.node("w1").dir, "runtime/processes/volumes");
    const known = new Set(fs.readdirSync(volumes));
    const hasBegun = () =>
      fs.readdirSync(volumes).some((one) => /replaced/.test(one) && !known.has(one));
    while (!hasBegun() && !hasEnded) await sleep(1);
    await leader.stop("SIGKILL");
    await command;
    await until(
      "the restore has ended",
      async () => {
        const restores = (await operations()).filter(({ Kind }) => Kind === "restore");
        assert.ok(restores.every(({ Phase }) => Phase === "succeeded"));
        return restores.some(({ Attempts }) => Attempts > 1) || assert.fail("it had ended before");
      },
      150_000,
    );
    leader.start();
    await cluster.allReady();
    await assertRows("after-restore");
    await done("backup restore --undo shop");
    await assertRows("before-kill");
  });

  it("are restored on another node, if the project is down and its node is lost", async () => {
    await down();
    await cluster.node("w1").stop("SIGKILL");
    await cluster.join(await cluster.add("w2"), "Worker");
    await until(
      "w1 is down",
      async () => /w1 +Down/.test(await done("node ls")) || assert.fail(),
      90_000,
    );
    await done("backup restore shop");
    await up();
    await assertRows("after-restore");
  });

  it("name a bind mount that they leave out, and fail after they have covered the rest", async () => {
    const directory = "/var/lib/skep-test-wiki";
    await done(
      `service create -d --name shop_wiki --replicas 0 --label com.docker.stack.namespace=shop --runtime process --mount type=bind,source=${directory},target=/data -- sleep 3600`,
    );
    await write("with-wiki");
    for (const verb of ["create", "restore"]) {
      const { code, err } = await swarm(`backup ${verb} shop`);
      assert.equal(code, 1);
      assertMentions(err, "shop_wiki", directory);
      if (verb === "create") await write("unwanted");
    }
    await assertRows("with-wiki");
  });
});
