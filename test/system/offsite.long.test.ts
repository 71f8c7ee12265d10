import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "./cluster.ts";
import type { Health } from "../../contract/api/skep-types.ts";
import { assertMentions } from "../assert-error.ts";

const PASSWORD = "sesame-of-the-repository";

describe("off-site copies with real restic", function () {
  this.timeout(240_000);
  const cluster = useCluster(0, 0);
  let manager = "m1";
  const at = (name: string): string => path.join(cluster.root, name);
  const swarm = (line: string, ...more: string[]) =>
    cluster.node(manager).swarm(...line.split(" "), ...more);
  async function done(line: string, ...more: string[]): Promise<string> {
    const { code, out, err } = await swarm(line, ...more);
    assert.equal(code, 0, out + err);
    return out;
  }
  const access = (password = "password") =>
    `${at("repository")} --password-file ${at(password)} --env-file ${at("env")}`;
  const restore = () => {
    const { address, port } = cluster.node(manager);
    return swarm(
      `backup offsite restore ${access()} --listen-addr ${address}:${port} --advertise-addr ${address}`,
    );
  };
  /** Each start of the replica notes what it has found. */
  async function create(name: string, label: string): Promise<void> {
    const mounts = ["data", "wal"]
      .map((one) => `--mount source=${name}-${one},target=${at(one)}`)
      .join(" ");
    const script = `cd ${cluster.root}; echo "${name}:$(cat data/rows wal/rows | xargs)" >>starts; exec sleep 3600`;
    await done(
      `service create --detach --runtime process --name ${name} ${mounts} --label`,
      label,
      "--",
      "sh",
      "-c",
      script,
    );
    await cluster.running(name, 1);
    await done(
      `service exec ${name} sh -ec`,
      `cd ${cluster.root}; echo row | tee data/rows wal/rows`,
    );
  }
  const starts = () => fs.readFileSync(at("starts"), "utf8").trim().split("\n").sort();

  before(async function () {
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
    for (const name of ["data", "wal"]) fs.mkdirSync(at(name));
    fs.writeFileSync(at("password"), `${PASSWORD}\r\n`);
    fs.writeFileSync(at("wrong"), "wrong");
    fs.writeFileSync(at("env"), `export RESTIC_CACHE_DIR='${at("cache")}'\n`);
    await cluster.form(1, 1);
    await create("db", "skep.backup.schedule=0 3 1 1 *");
    await create("cache", "skep.backup.none=true");
    await create("bare", "note=no backup");
    await done("backup create db");
  });

  it("are made by one command, in a repository that stock restic reads", async () => {
    assert.match(await done(`backup offsite set ${access()}`), /are off-site/);
    assert.match(await done("backup ls db-wal"), /^db\.1\/db-wal\/.*off-site/m);
    const args = ["-r", at("repository"), "-p", at("password"), "--no-cache", "snapshots"];
    assert.match(
      execFileSync("restic", args, { encoding: "utf8" }),
      /swarm\.backup[^]*db\.1\/db-data\/\w+\.tar\/data/,
    );
  });

  it("keep their settings after a wrong password, and show no credential", async () => {
    const { code, err } = await swarm(`backup offsite set ${access("wrong")}`);
    assert.deepEqual([code, /wrong password/.test(err)], [1, true]);
    const shown = [
      await done("backup offsite show"),
      await done("history"),
      JSON.stringify(await cluster.node("m1").get("/skep/v1/offsite")),
      fs.readFileSync(path.join(cluster.node("m1").dir, "audit.log"), "utf8"),
    ].join("");
    assert.match(shown, /Copied: .* ago/);
    assert.ok(!shown.includes(PASSWORD));
  });

  it("are a finding while they fail", async () => {
    fs.renameSync(at("repository"), at("away"));
    assert.equal((await swarm("backup offsite copy")).code, 1);
    const { Findings } = JSON.parse((await swarm("doctor --format json")).out) as Health;
    assert.ok(
      Findings.some(({ Code }) => Code === "offsite-copy-failed"),
      JSON.stringify(Findings),
    );
    fs.renameSync(at("away"), at("repository"));
    await done("backup offsite copy");
    const lines = (await swarm("doctor")).out.split("\n").filter((one) => /off-site/.test(one));
    assert.equal(lines.length, 1, lines.join("\n"));
    assert.match(
      lines[0]!,
      /^note .*: all copies \(the repository is a directory on a manager's own disk\)/,
    );
    // The default schedule covers these, but no night has passed.
    assertMentions(lines[0]!, "bare-data", "bare-wal");
  });

  it("are not restored over a swarm", async () => {
    const { code, err } = await restore();
    assert.equal(code, 1);
    assertMentions(err, "new machine", "swarm backup recover");
  });

  it("bring back the swarm on a new machine, and start nothing without its data", async () => {
    await done("service rm cache");
    await create("scratch", "skep.backup.none=true");
    await done("backup offsite copy");
    for (const node of cluster.nodes) await node.stop("SIGKILL");
    fs.writeFileSync(at("starts"), "");
    manager = (await cluster.add("new")).name;
    const { code, out, err } = await restore();
    assert.match(err, /Volume db-wal is recovered on new/, out + err);
    assert.match(err, /volume bare-data has no backup[^]*keep waiting/);
    assert.equal(code, 1);
    await until("both have started", async () => starts().length === 2 || undefined);
    assert.deepEqual(starts(), ["db:row row", "scratch:"]);
    assert.equal(await done("node ls --format {{.Hostname}}"), "new\n");
    assert.match(await done("backup offsite show"), /Copied: .* ago/);
    const findings = (await swarm("doctor")).out;
    assert.doesNotMatch(findings, /not off-site yet/);
    assert.match(findings, /goes on from a backup/);
    assert.match(err, /stays protected/);
    assert.equal(await done("backup ls db-wal --format {{.Added}}"), "-\n");
    await done("backup create db");
    await done("backup offsite copy");
    assert.equal((await done("backup ls db-wal")).match(/off-site/g)?.length, 2);
  });

  it("end on request", async () => {
    await done("backup offsite rm");
    assert.doesNotMatch(await done("backup ls"), /off-site/);
    assert.match((await swarm("backup offsite copy")).err, /has no off-site repository/);
  });
});
