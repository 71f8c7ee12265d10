import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "./cluster.ts";

const ROW = "card-4111-of-ada";

const setOf = (id: string): string => id.replace("/db/", "/").replace(".tar", "");

describe("the sets that a worker keeps of a database that only the manager may run", function () {
  this.timeout(120_000);
  const cluster = useCluster(0, 0);
  async function done(node: string, line: string, ...more: string[]) {
    const result = await cluster.node(node).swarm(...line.split(" "), ...more);
    assert.equal(result.code, 0, result.err);
    return result;
  }
  const mountPoint = (): string => path.join(cluster.root, "mnt");
  const setsOn = (node: string): readonly string[] =>
    fs
      .readdirSync(cluster.node(node).dir, { recursive: true, encoding: "utf8" })
      .filter((name) => /^backups\/volumes\/.*\.tar$/.test(name));
  /** Adds a worker, and makes a set of which it gets a copy. Returns the ID of that set's backup. */
  async function backUpTo(worker: string): Promise<string> {
    await cluster.join(await cluster.add(worker), "Worker");
    await done("m1", "backup create db");
    const [file = "", ...others] = setsOn(worker);
    assert.deepEqual([file !== "", others], [true, []]);
    return file.replace("backups/volumes/", "");
  }

  before(async function () {
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
    fs.mkdirSync(mountPoint());
    await cluster.form(1, 0);
    const flags = `--constraint node.role==manager --mount source=db,target=${mountPoint()}`;
    const line = `service create --detach --runtime process --name db ${flags}`;
    await done("m1", line, "--", "sleep", "3600");
    await cluster.running("db", 1);
    await done("m1", "service exec db sh -c", `echo ${ROW} >${mountPoint()}/rows`);
  });

  it("are encrypted, can be saved as ordinary archives, and are deleted when it leaves", async () => {
    const id = await backUpTo("w1");
    assert.equal(spawnSync("grep", ["-rlaF", ROW, cluster.node("w1").dir]).stdout.toString(), "");
    const saved = path.join(cluster.root, "saved.tar");
    await done("m1", `backup save --node w1 ${id} ${saved}`);
    assert.equal(spawnSync("tar", ["-xOf", saved]).stdout.toString(), `${ROW}\n`);
    const { err } = await done("w1", "leave");
    assert.deepEqual([setsOn("w1"), err], [[], ""]);
    assert.match((await cluster.node("m1").swarm("doctor")).out, /only on the same machine/);
  });

  it("are deleted when it is drained and removed", async () => {
    await backUpTo("w2");
    await done("m1", "node update --availability drain w2");
    await done("m1", "node rm --force w2");
    assert.deepEqual(setsOn("w2"), []);
  });

  it("stay, and are named, if no other node has them", async () => {
    const id = await backUpTo("w3");
    await done("m1", `backup rm --node m1 ${id}`);
    const set = setOf(id);
    assert.ok((await done("w3", "leave")).err.includes(set));
    assert.equal(setsOn("w3").length, 1);
    const isDown = async () => (await cluster.node("m1").swarm("node", "ls")).out.match(/w3 +Down/);
    await until("w3 is down", isDown);
    assert.ok((await done("m1", "node rm w3")).err.includes(set));
  });

  it("are named by the removal of a running node that has their only copy", async () => {
    const id = await backUpTo("w4");
    await done("m1", `backup rm --node m1 ${id}`);
    assert.ok((await done("m1", "node rm --force w4")).err.includes(setOf(id)));
  });
});
