import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { systemClock } from "../../lib/clock.ts";
import type { VolumeBackups } from "../../contract/api/data-types.ts";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "./cluster.ts";

const SCHEDULE = ["--label", "skep.backup.schedule=* * * * *"];
const START_EMPTY = ["--label", "skep.volume=start-empty"];

describe("the volumes of a lost node", function () {
  this.timeout(240_000);
  const cluster = useCluster(0, 0);
  const swarm = (line: string, ...more: string[]) =>
    cluster.node("m1").swarm(...line.split(" "), ...more);
  async function done(line: string, ...more: string[]): Promise<string> {
    const { code, out, err } = await swarm(line, ...more);
    assert.equal(code, 0, err);
    return out;
  }
  const mountPoint = (): string => path.join(cluster.root, "mnt");
  const inTask = (service: string, script: string): Promise<string> =>
    done(`service exec ${service} sh -ec`, `cd ${mountPoint()}; ${script}`);
  async function create(name: string, volume: string, ...flags: string[]): Promise<void> {
    const mount = `source=${volume},target=${mountPoint()}`;
    const line = `service create --detach --runtime process --restart-delay 0s --name ${name} --mount ${mount}`;
    await done(line, "--constraint", "node.role==worker", ...flags, "--", "sleep", "3600");
    await cluster.running(name, 1);
    await inTask(name, `echo ${name} >>rows`);
  }

  before(async function () {
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
    fs.mkdirSync(mountPoint());
    cluster.withRealTimeouts();
    await cluster.form(1, 1);
    await create("bare", "bare");
    await create("sidecar", "db");
    const command = ["--label", `skep.backup.command=touch ${mountPoint()}/dump`];
    await create("db", "db", ...SCHEDULE, ...command);
    await create("patient", "patient", "--replace-after", "1h", ...SCHEDULE);
    await create("hasty", "hasty", "--replace-after", "3s", ...START_EMPTY, ...SCHEDULE);
    await create("stopped", "stopped", ...SCHEDULE);
    await done("service scale --detach stopped=0");
    await cluster.join(await cluster.add("w2"), "Worker");
  });

  it("have scheduled backups on the manager, which needs no flag for that", async () => {
    const sinceMs = systemClock.now();
    const haveAll = async (): Promise<true> => {
      const { Backups } = await cluster.node("m1").get<VolumeBackups>("/skep/v1/volume-backups");
      const recent = Backups.filter(({ CreatedAt }) => Date.parse(CreatedAt) > sinceMs);
      assert.equal(new Set(recent.map(({ Volume }) => Volume)).size, 4);
      return true;
    };
    await until("each volume has a backup", haveAll, 150_000);
    assert.match(await done("backup ls db"), /^db\.1\/db\/\w+\.tar .* w1 +m1 +db\.1\/\w+ +- /m);
    const audit = fs.readFileSync(path.join(cluster.node("m1").dir, "audit.log"), "utf8");
    assert.match(audit, /"client":"backup schedule of db".*"command":"sh -c touch /);
  });

  it("are not recovered while the node is ready", async () => {
    assert.match((await swarm("backup recover w1")).err, /w1 is not down/);
  });

  it("are recovered by one command, which names the volume without a backup", async () => {
    await inTask("db", "echo late >>rows");
    await cluster.node("w1").stop("SIGKILL");
    await until(
      "hasty has started empty",
      () => inTask("hasty", "test ! -e rows; touch new"),
      90_000,
    );
    const { code, err } = await swarm("backup recover w1");
    assert.match(err, /Volume db is recovered on w2 from backup db\.1\/db\/.* The data is .* old/);
    assert.match(err, /The replaced data is kept as volume hasty\.skep-replaced-\w+ on w2/);
    assert.match(err, /are back:\n  volume bare has no backup\n"/);
    assert.notEqual(code, 0);
    assert.equal(await inTask("sidecar", "ls; head -2 rows"), "dump\nrows\nsidecar\ndb\n");
    assert.equal(await inTask("patient", "cat rows"), "patient\n");
    assert.equal(await inTask("hasty", "ls; cat rows"), "rows\nhasty\n");
    await done("service scale stopped=1");
    assert.equal(await inTask("stopped", "cat rows"), "stopped\n");
  });

  it("are not recovered twice", async () => {
    await inTask("db", "echo after >>rows");
    assert.match((await swarm("backup recover w1")).err, /db is left out, .* to w2 already/);
    assert.equal(await inTask("db", "tail -1 rows"), "after\n");
  });

  it("stay protected when the node returns with newer data", async () => {
    cluster.node("w1").start();
    await cluster.allReady();
    assert.match(await done("backup volume save --node w1 db -"), /^late$/m);
    assert.notEqual((await swarm("volume rm --node w1 db")).code, 0);
    assert.equal(await inTask("db", "tail -1 rows"), "after\n");
    assert.match(await done("backup volume save db -"), /^after$/m);
  });

  it("have backups that can be saved, verified and deleted", async () => {
    const [id = ""] = (await done("backup ls -q db")).split("\n");
    const file = path.join(cluster.root, "saved.tar");
    await done(`backup save ${id}`, file);
    assert.match(await done("backup volume verify", file), /of volume db is complete/);
    await done(`backup rm ${id}`);
    assert.equal((await done("backup ls -q")).includes(id), false);
  });
});
