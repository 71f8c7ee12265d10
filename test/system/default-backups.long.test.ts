import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { useCluster } from "./cluster.ts";
import { until } from "./until.ts";

describe("the default backups of a new swarm", function () {
  this.timeout(180_000);
  const cluster = useCluster(0, 0);
  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await cluster.node("m1").swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out;
  }
  function backupsOn(node: string, name = "state-backups"): readonly string[] {
    const dir = path.join(cluster.node(node).dir, name);
    return fs.existsSync(dir) ? fs.readdirSync(dir).map((name) => path.join(dir, name)) : [];
  }
  async function onlyBackupOn(node: string, name: RegExp): Promise<string> {
    const isThere = async (): Promise<boolean> =>
      backupsOn(node).length === 1 && name.test(backupsOn(node)[0]!);
    await until(`${node} has a backup named ${name}`, isThere);
    return backupsOn(node)[0]!;
  }

  before(() => cluster.form(2, 1));

  it("save the state on every manager and on no worker", async () => {
    await swarm(`backup state verify ${await onlyBackupOn("m1", /Z\.backup$/)}`);
    await onlyBackupOn("m2", /Z\.backup$/);
    assert.deepEqual(backupsOn("w1"), []);
    const { out } = await cluster.node("m1").swarm("status");
    assert.match(out, /^State backup: .*state-backups.* on m[12], and on m[12]$/m);
  });

  it("stay off through other updates, until they are switched on again", async () => {
    for (const off of ["--backup-schedule=", "--backup-schedule off"]) {
      await swarm("update --backup-schedule @hourly --backup-keep 3");
      await swarm(`update ${off}`);
      await swarm("update --task-history-limit 4");
      assert.match(await swarm("info"), /Backup Schedule: off$/m);
    }
    const saysOff = async (): Promise<boolean> =>
      /^State backup: [^]*switched off/m.test((await cluster.node("m1").swarm("status")).out);
    await until("the status says so, and names the last one", saysOff);
    await swarm("update --backup-schedule default");
    assert.match(await swarm("info"), /Backup Schedule: .*\(default\)$/m);
  });

  it("need the unlock key once autolock is on", async () => {
    await swarm("update --autolock=true");
    const file = await onlyBackupOn("m2", /\.key-\w+\.backup$/);
    assert.match(fs.readFileSync(file, "latin1"), /^skep-sealed 1\n/);
    const keyFile = path.join(cluster.root, "key");
    fs.writeFileSync(keyFile, await swarm("unlock-key -q"));
    await swarm(`backup state verify --passphrase-file ${keyFile} ${file}`);
  });

  it("are gone from a manager that is demoted", async () => {
    await swarm("node demote m2");
    await until("m2 has none", async () => backupsOn("m2").length === 0);
  });

  let w1Addr = "";
  const formerOn = (node: string): readonly string[] => backupsOn(node, "former-state-backups");

  it("are gone from a manager that leaves while another goes on", async () => {
    await swarm("node promote w1");
    await onlyBackupOn("w1", /\.key-\w+\.backup$/);
    const votes = async () => /w1 .*Reachable/.test(await swarm("node ls"));
    await until("w1 is a manager", votes);
    w1Addr = (await swarm("node inspect w1 --format {{.ManagerStatus.Addr}}")).trim();
    const { code, err } = await cluster.node("w1").swarm("leave", "--force");
    assert.deepEqual([code, err, backupsOn("w1"), formerOn("w1")], [0, "", [], []]);
  });

  it("stay encrypted on the last manager when it leaves, also through a new swarm", async () => {
    const before = fs.readFileSync(await onlyBackupOn("m1", /\.key-\w+\.backup$/));
    await swarm("network create -d overlay later");
    const { code, err } = await cluster.node("m1").swarm("leave", "--force");
    const [kept = "", fresh = "", ...others] = formerOn("m1").toSorted();
    assert.deepEqual([code, others, backupsOn("m1")], [0, [], []]);
    assert.ok(err.endsWith(`restore ${fresh}\n`), err);
    assert.match(err, /The newest is .* seconds? old/);
    assert.equal(fs.statSync(path.dirname(kept)).mode & 0o777, 0o700);
    await cluster.init(cluster.node("m1"));
    await onlyBackupOn("m1", /Z\.backup$/);
    assert.deepEqual(fs.readFileSync(kept), before);
    await swarm("update --backup-schedule off");
    await swarm("leave --force");
    assert.equal(formerOn("m1").length, 3);
  });

  it("restore the swarm, and are gone once their machine is its worker", async () => {
    const kept =
      formerOn("m1")
        .toSorted()
        .findLast((file) => file.includes(".key-")) ?? "";
    const other = formerOn("m1").filter((file) => !file.includes(".key-"));
    const flags = [
      "--passphrase-file",
      path.join(cluster.root, "key"),
      "--listen-addr",
      w1Addr,
      "--advertise-addr",
      w1Addr,
    ];
    const { code, err } = await cluster
      .node("w1")
      .swarm("backup", "state", "restore", ...flags, kept);
    assert.equal(code, 0, err);
    await cluster.meet(cluster.node("w1"));
    assert.match((await cluster.node("w1").swarm("network", "ls")).out, /later/);
    await cluster.join(cluster.node("m1"), "Worker");
    await until("m1 has lost them", async () => formerOn("m1").length === other.length);
    assert.deepEqual(formerOn("m1"), other);
  });
});
