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
  function backupsOn(node: string): readonly string[] {
    const dir = path.join(cluster.node(node).dir, "state-backups");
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
});
