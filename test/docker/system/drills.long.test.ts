import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { until, useCluster } from "../../system/cluster.ts";
import { IMAGE } from "../busybox-image.ts";
import { runDocker } from "../docker-cli.ts";
import { useEngine } from "../engine.ts";

describe("restore drills on a real engine", function () {
  this.timeout(240_000);
  const engine = useEngine();
  const cluster = useCluster(0, 0);
  const direct = (line: string) => runDocker(engine().host, line.split(" "));
  const attempt = (line: string, ...more: readonly string[]) =>
    cluster.node("m1").swarm(...line.split(" "), ...more);
  async function swarm(line: string, ...more: readonly string[]): Promise<string> {
    const { code, out, err } = await attempt(line, ...more);
    assert.equal(code, 0, out + err);
    return out.trim();
  }
  const setCheck = (check: string, timeout = "1h") =>
    swarm(
      `service update -d db --label-add skep.backup.timeout=${timeout} --label-add`,
      `skep.backup.check=${check}`,
    );
  const status = async () => JSON.parse(await swarm("service inspect db"))[0].DrillStatus;
  const checks = () => direct("ps -q --filter name=db-drill");
  const untilClean = () =>
    until("nothing of a drill is left", async () => {
      const left = [await direct("volume ls -q"), await swarm("volume ls -q")];
      const containers = await direct("ps -aq --filter name=db-drill");
      return left.join() === "data-1,data-1" && containers === "";
    });

  before(async () => {
    await cluster.init(await cluster.add("m1"));
    const flags = ["--runtime", "docker", "--docker-host", engine().host];
    await cluster.join(await cluster.add("w1", flags), "Worker");
    await cluster.allReady(1);
    const dir = path.join(cluster.root, "bound");
    fs.mkdirSync(dir);
    fs.writeFileSync(path.join(dir, "word"), "sesame");
    for (const team of ["red", "blue"]) await swarm(`team create ${team}`);
    await swarm(`--team red secret create word ${dir}/word`);
    await swarm(
      `--team red service create -d --name db --no-resolve-image --stop-grace-period 1s --secret word --limit-memory 64M --env SLOT={{.Service.Name}}.{{.Task.Slot}} --mount source=data-{{.Task.Slot}},target=/v --label`,
      "skep.backup.schedule=0 3 1 1 *",
      IMAGE,
      "sleep",
      "3600",
    );
    await cluster.running("db", 1);
    await swarm("service exec db sh -c", "echo saved >/v/rows");
    await swarm("backup create db");
    await swarm("service exec db sh -c", "echo live >/v/rows");
  });

  it("begin by themselves, on a copy, with the service's settings and without a network", async () => {
    await setCheck(
      `test "$(cat /v/rows /run/secrets/word) $SLOT $(ls /sys/class/net)" = "saved\nsesame db.1 lo" && echo changed >/v/rows`,
    );
    const { Failure, PassedSets } = await until("there is a result", async () => {
      const now = await status();
      return now.DueSince === undefined && now;
    });
    assert.equal(Failure, undefined);
    assert.equal(PassedSets.join(), await swarm("backup ls --format {{.Set}}"));
    assert.match(await swarm("backup ls"), /DRILL .*\n.* passed .* ago /);
    assert.equal(await swarm("service exec db cat /v/rows"), "live");
    await untilClean();
  });

  it("are made on request, for a team only of its own services", async () => {
    await setCheck('["cat", "/v/rows"]');
    assert.match(await swarm("--team red backup drill db"), /has passed its drill/);
    assert.notEqual((await attempt("--team blue backup drill db")).code, 0);
  });

  it("report a check that fails, with its exit code and output", async () => {
    await setCheck("echo no such table >&2; exit 3");
    const { code, err } = await attempt("backup drill db");
    assert.equal(code, 1);
    assert.match(err, /set db\.1\/\w+ has failed its drill: .* exit code 3:\s+no such table/);
    assert.match((await attempt("doctor")).out, /drill of service db has failed[^]*no such table/);
    assert.match(await swarm("backup ls"), / failed .* ago /);
    await untilClean();
  });

  it("end a check that takes too long", async () => {
    await setCheck("sleep 3600", "1s");
    assert.match((await attempt("backup drill db")).err, /has not ended within 1s/);
    await untilClean();
  });

  it("have no result if the check cannot be started", async () => {
    await setCheck('["nowhere"]');
    assert.match((await attempt("backup drill db")).err, /"nowhere": executable file not found/);
    const { PassedAt, Failure, Error } = await status();
    assert.deepEqual([PassedAt, Failure], [undefined, undefined]);
    assert.match(Error, /nowhere/);
    await untilClean();
  });

  it("let backups go on, and leave nothing when the leader is killed", async () => {
    await setCheck("sleep 3600");
    await until("the check runs", async () => (await checks()) !== "");
    await swarm("backup create db");
    await setCheck("true");
    await cluster.node("m1").stop("SIGKILL");
    cluster.node("m1").start();
    await until(
      "the new leader's drill has passed",
      async () => (await status()).PassedAt,
      120_000,
    );
    await untilClean();
  });
});
