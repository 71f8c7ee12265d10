import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { gzipSync } from "node:zlib";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "./cluster.ts";
import { run, SWARM } from "./swarm-process.ts";

/** A hard link, a symbolic link, a hole, a time with fractions, odd modes, and a name that is not ASCII. */
const FILL = `mkdir -m 2750 dir && echo one >dir/fïle && chmod 604 dir/fïle && ln dir/fïle twin && ln -s /nowhere link &&
  truncate -s 64M sparse && head -c 3000000 /dev/urandom >random && touch -d '2001-02-03 04:05:06.789' twin`;
const DESCRIBE = `find . -mindepth 1 -printf '%p %y %m %U %n %l %T@ %k\\n' | sort && cksum random twin sparse`;

describe("local volumes of processes", function () {
  const cluster = useCluster(0, 0);
  const file = (name: string): string => path.join(cluster.root, name);
  const swarm = (line: string, ...more: string[]) =>
    cluster.node("m1").swarm(...line.split(" "), ...more);
  async function done(line: string, ...more: string[]): Promise<string> {
    const { code, out, err } = await swarm(line, ...more);
    assert.equal(code, 0, err);
    return out + err;
  }
  async function refused(line: string, why: RegExp, ...more: string[]): Promise<void> {
    const { code, err } = await swarm(line, ...more);
    assert.match(err, why);
    assert.notEqual(code, 0);
  }
  /** Runs a script in a volume's directory. */
  function inVolume(node: string, script: string, name = "data"): string {
    const find = [cluster.node(node).dir, "-type", "d", "-path", `*/${name}/_data`];
    const cwd = execFileSync("find", find, { encoding: "utf8" }).trim();
    assert.notEqual(cwd, "", `${node} has no volume ${name}`);
    return execFileSync("sh", ["-ec", script], { cwd, encoding: "utf8" });
  }
  async function home(): Promise<string> {
    const [task] = await cluster.running("db", 1);
    const nodes = await cluster.list();
    return nodes.find(({ ID }) => ID === task?.NodeID)?.Description?.Hostname ?? "";
  }
  const shape = (labels: Record<string, string> = {}) => ({
    script: "exec sleep 3600",
    env: ["COLOUR=green"],
    container: { Mounts: [{ Type: "volume", Source: "data", Target: file("mnt") }] },
    spec: { Labels: { "skep.runtime": "process", ...labels } },
  });
  let content = "";

  before(async function () {
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
    fs.mkdirSync(file("mnt"));
    const flags = ["--runtime", "process", "--backup-dir", file("scheduled")];
    await cluster.init(await cluster.add("m1", flags));
    await cluster.create("db", shape());
    await cluster.join(await cluster.add("w1"), "Worker");
    assert.equal(await home(), "m1");
    await cluster.allReady();
    content = inVolume("m1", `${FILL} && ${DESCRIBE}`);
  });

  it("move unchanged with their replica, and leave a copy on the source", async () => {
    assert.match(
      await done("service move db.1 --to w1"),
      /goes directly to w1\.[^]*db\.1 runs on w1\./,
    );
    assert.equal(await home(), "w1");
    assert.deepEqual([inVolume("w1", DESCRIBE), inVolume("m1", DESCRIBE)], [content, content]);
    assert.match(
      await done("volume ls"),
      /^data +m1 +2\.\d+MiB +\(unused\) +superseded .*\ndata +w1 .* db\.1 +current /m,
    );
  });

  it("are not removed while they are used", async () => {
    await refused("volume rm data", /choose one with --node/);
    await refused("volume rm --node w1 data", /db\.1 uses volume data/);
    assert.equal(await home(), "w1");
  });

  it("move off a node drained with its data, and replace their old copy", async () => {
    inVolume("m1", "rm twin && echo stale >stale && echo two >dir/fïle");
    await done("node drain --with-data --wait w1");
    assert.equal(await home(), "m1");
    assert.equal(inVolume("m1", DESCRIBE), content);
    assert.equal(await done("volume ls -q --node m1"), "data\n");
    await done("volume rm --node w1 data");
  });

  it("do not count as backed up if the reader of the archive goes away", async () => {
    const script = 'set -o pipefail; "$@" backup volume save --stop data - | head -c 1 >/dev/null';
    const command = [process.execPath, SWARM, "-H", `unix://${cluster.node("m1").socket}`];
    const { code, err } = await run("bash", ["-c", script, "bash", ...command]);
    assert.match(err, /swarm: cannot write output: .*EPIPE/);
    assert.equal(code, 1);
    await cluster.running("db", 1);
  });

  it("are backed up and restored, also encrypted or compressed", async () => {
    fs.writeFileSync(file("pass"), "sesame\n");
    await done("backup volume save --stop data", file("a.tar"));
    await done(`backup volume save --passphrase-file ${file("pass")} data`, file("a.enc"));
    fs.writeFileSync(file("a.tgz"), gzipSync(fs.readFileSync(file("a.tar"))));
    await done("backup volume restore --node w1 plain", file("a.tar"));
    await done("backup volume restore --node w1 zipped", file("a.tgz"));
    await done(
      `backup volume restore --node w1 --passphrase-file ${file("pass")} sealed`,
      file("a.enc"),
    );
    for (const name of ["plain", "zipped", "sealed"])
      assert.equal(inVolume("w1", DESCRIBE, name), content);
  });

  it("keep their data when a restore is not allowed or its archive is damaged", async () => {
    fs.writeFileSync(file("cut.tar"), fs.readFileSync(file("a.tar")).subarray(0, 1 << 20));
    fs.writeFileSync(file("cut.tgz"), fs.readFileSync(file("a.tgz")).subarray(0, 1 << 20));
    await refused("backup volume restore plain", /--overwrite/, file("a.tar"));
    await refused("backup volume restore --overwrite data", /--stop/, file("a.tar"));
    await refused("backup volume restore --overwrite plain", /EOF|incomplete/, file("cut.tar"));
    await refused("backup volume restore --overwrite plain", /is damaged/, file("cut.tgz"));
    await refused("backup volume restore --overwrite plain", /tar|archive/, file("pass"));
    assert.equal(inVolume("w1", DESCRIBE, "plain"), content);
    inVolume("m1", "rm random && touch stray");
    await done("backup volume restore --overwrite --stop data", file("a.tar"));
    assert.equal(inVolume("m1", DESCRIBE), content);
    await until("no partial copy is left", async () => {
      const names = /^data\ndata\.skep-replaced-\w+\nplain\nsealed\nzipped\n$/;
      assert.match(await done("volume ls -q"), names);
      return true;
    });
  });

  it("are not backed up if the pre-backup command fails", async () => {
    const command = ["--exec", "echo $COLOUR >&2; exit 3", "data", file("b.tar")];
    await refused("backup volume save", /exit code 3.*green/, ...command);
    assert.equal(fs.existsSync(file("b.tar")), false);
  });

  it("are left out of a one-off task, which ends with its command's exit code", async () => {
    const run = await swarm("run db -- sh -c", "echo $COLOUR; exit 5");
    assert.deepEqual([run.code, run.out], [5, "green\n"]);
    assert.match(run.err, /^Warning: .*--with-volumes\n$/);
    await until("the one-off task is removed", async () => {
      assert.equal(await done("service ls --format {{.Name}}"), "db\n");
      return true;
    });
    await cluster.processCount(1);
  });

  it("are backed up on a schedule, which keeps the newest backup and those without an index entry", async function () {
    this.timeout(300_000);
    const unindexed = "db.1/data/20010101T000000Z.tar";
    fs.mkdirSync(file("scheduled/volumes/db.1/data"), { recursive: true });
    fs.writeFileSync(file(`scheduled/volumes/${unindexed}`), "");
    const labels = { "skep.backup.schedule": "* * * * *", "skep.backup.keep": "1" };
    await cluster.update("db", shape(labels));
    const listed = async () => (await done("backup ls -q data")).trim().split("\n").toSorted();
    const first = await until("a backup is made", async () => (await listed())[1], 100_000);
    const isGone = async () => !(await listed()).includes(first) || undefined;
    await until("the next backup replaces it", isGone, 100_000);
    const [kept, made = "", ...others] = await listed();
    assert.deepEqual([kept, others], [unindexed, []]);
    assert.equal(await done("backup ls -q db"), await done("backup ls -q data"));
    assert.match(await done("backup ls -q other"), /^other has no backups.*: data\n$/);
    await done("backup save", made, file("nightly.tar"));
    await done("backup volume restore --node w1 nightly", file("nightly.tar"));
    assert.equal(inVolume("w1", DESCRIBE, "nightly"), content);
  });
});
