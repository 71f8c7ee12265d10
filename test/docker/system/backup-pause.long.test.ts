import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SIDECARS } from "../../../contract/api/extra-containers.ts";
import { tryOr } from "../../../lib/errno.ts";
import { skipWhere } from "../../skip-where.ts";
import { until, useCluster } from "../../system/cluster.ts";
import { HERE } from "../../system/swarm-process.ts";
import { IMAGE, missingForEngines, useEngine } from "../engine.ts";

/** Appends each number to the log, and then to the data. So at any moment the log is ahead by one line at most. */
const WRITER = `trap 'touch /data/stopped; exit' TERM; busybox httpd -p 80 -h /data
  while :; do echo row >> /wal/rows; echo row >> /data/rows; sleep 0.01; done`;
const IDLE = "trap exit TERM; while :; do sleep 0.1; done";
const SECOND = 1e9;

/** One node with the service `db`, which has two volumes, a sidecar, probes and a health check. */
function useDatabase(engineFlags: readonly string[] = []) {
  const engine = useEngine({ flags: engineFlags });
  const cluster = useCluster(0, 0);
  const at = (...names: readonly string[]): string => path.join(cluster.root, ...names);
  const node = () => cluster.node("m1");
  const notes = (kind: string): readonly string[] =>
    tryOr(() => fs.readdirSync(at("m1/runtime/freezes", kind)), [], "ENOENT");

  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await node().swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out + err;
  }
  const containers = () => engine().docker.listContainers();
  const states = async () => (await containers()).map(({ State }) => State).join();
  const untilStates = (wanted: string) =>
    until(`the containers are ${wanted}`, async () => (await states()) === wanted);
  const dataOf = async (volume: string) =>
    (await engine().docker.getVolume(volume).inspect()).Mountpoint;
  const clones = async () =>
    (await Promise.all(["data", "wal"].map(dataOf)))
      .flatMap((data) => fs.readdirSync(path.dirname(data)))
      .filter((name) => name.startsWith("skep-clone"));
  const tasks = async () =>
    (await cluster.tasks("db")).map(({ ID, Status }) => `${ID} ${Status.State}`);
  const release = () => fs.rmSync(at("gate"), { force: true });

  /** Begins a backup, and returns when its scan is held up in the freeze. */
  async function heldBackup() {
    await until("the last freeze has left nothing", async () => notes("clones").length === 0);
    fs.rmSync(at("reached"), { force: true });
    fs.writeFileSync(at("gate"), "");
    const ended = node().swarm("backup", "create", "db");
    await until("the scan has started", async () => fs.existsSync(at("reached")));
    return { ended };
  }

  /** By how many rows the log of the latest set is ahead of its data. */
  function lead(): number {
    const [wal = 0, data = 0] = ["wal", "data"].map((volume) => {
      const dir = at("m1/backups/volume-trees/db.1", volume);
      const file = path.join(dir, fs.readdirSync(dir).toSorted().at(-1) ?? "");
      return fs.statSync(path.join(file, "data/rows")).size / "row\n".length;
    });
    assert.ok(data > 0);
    return wal - data;
  }

  before(async () => {
    const find = execFileSync("sh", ["-c", "command -v find"], { encoding: "utf8" }).trim();
    fs.mkdirSync(at("bin"));
    const script = `#!/bin/sh
      if [ -z "\${1##*/_data/}" ] && ls ${at("m1/runtime/freezes/clones")}/*.json >/dev/null 2>&1; then
        touch ${at("reached")}
        while [ -e ${at("gate")} ]; do sleep 0.1; done
      fi
      exec ${find} "$@"`;
    fs.writeFileSync(at("bin/find"), script, { mode: 0o755 });
    const flags = [
      "--runtime",
      "docker",
      "--docker-host",
      engine().host,
      "--data-plane",
      "proxy",
      "--prefer-local-images",
    ];
    const prefix = ["env", `PATH=${at("bin")}:${process.env["PATH"]}`];
    cluster.place("m1", flags, { ...HERE, prefix }).start();
    await cluster.answering(node());
    await cluster.init(node());
    const sidecar = { ContainerSpec: { Image: IMAGE, Args: ["sh", "-c", IDLE] } };
    await node().post("/services/create", {
      Name: "db",
      Labels: {
        "skep.backup.schedule": "0 3 29 2 *",
        "skep.backup.pause": "true",
        "skep.backup.pause-limit": "10m",
        "skep.sidecars": SIDECARS.format([{ Name: "side", TaskTemplate: sidecar }]),
        ...Object.fromEntries(
          ["skep.ready", "skep.live"].flatMap((probe) => [
            [probe, "http:80/rows"],
            [`${probe}.interval`, "1s"],
            [`${probe}.timeout`, "10s"],
            [`${probe}.retries`, "1"],
          ]),
        ),
      },
      TaskTemplate: {
        ContainerSpec: {
          Image: IMAGE,
          Args: ["sh", "-c", WRITER],
          Mounts: ["data", "wal"].map((Source) => ({
            Type: "volume",
            Source,
            Target: `/${Source}`,
          })),
          Healthcheck: {
            Test: ["CMD", "sleep", "0.5"],
            Interval: SECOND,
            Timeout: 10 * SECOND,
            Retries: 1,
          },
          StopGracePeriod: 600 * SECOND,
        },
      },
    });
    await cluster.running("db", 1);
  });
  afterEach(release);

  return {
    engine,
    cluster,
    node,
    swarm,
    notes,
    containers,
    states,
    untilStates,
    dataOf,
    clones,
    tasks,
    release,
    heldBackup,
    lead,
  };
}

describe("a backup with a pause, on a file system without reflinks", function () {
  this.timeout(180_000);
  const db = useDatabase();
  const limit = (value: string) =>
    db.swarm(`service update -d --label-add skep.backup.pause-limit=${value} db`);
  async function restart(): Promise<void> {
    db.node().start();
    await db.cluster.answering(db.node());
    await db.cluster.allReady();
    // The new leader may repeat the backup.
    await until(
      "no backup runs",
      async () => !/\brunning\b/i.test(await db.swarm("backup operations")),
    );
  }

  it("saves one moment, and is no failure of the task however long it lasts", async () => {
    const before = await db.tasks();
    const { ended } = await db.heldBackup();
    // Longer than every timeout of the probes and the health check, and than a pause may last unreported.
    await sleep(15_000);
    assert.equal(await db.states(), "paused,paused");
    assert.match(await db.swarm("backup operations"), /Pausing db\.1 on m1/);
    assert.doesNotMatch((await db.node().swarm("doctor")).out, /service db|paused|probe/);
    assert.match(await db.swarm("service ls"), /1\/1/);
    db.release();
    const { code, err } = await ended;
    assert.equal(code, 0, err);
    assert.equal(await db.states(), "running,running");
    assert.ok([0, 1].includes(db.lead()));
    await until("it is healthy again", async () =>
      (await db.containers()).some(({ Status }) => Status.includes("(healthy)")),
    );
    assert.deepEqual(await db.tasks(), before);
    assert.deepEqual([db.notes("pauses"), db.notes("clones"), await db.clones()], [[], [], []]);
  });

  it("fails at its limit, and the task runs again", async () => {
    await limit("20s");
    const { ended } = await db.heldBackup();
    const { code, err } = await ended;
    assert.equal(code, 1);
    assert.match(err, /not read within the 20s .* skep\.backup\.pause-limit/);
    await db.untilStates("running,running");
    await limit("10m");
  });

  it("fails if somebody resumes a container", async () => {
    const { ended } = await db.heldBackup();
    const [first] = await db.containers();
    await db.engine().docker.getContainer(first!.Id).unpause();
    assert.match((await ended).err, /the pause has ended before the volumes were read/);
    await db.untilStates("running,running");
  });

  for (const signal of ["SIGTERM", "SIGKILL"] as const)
    it(`ends when swarmd gets ${signal} and stays away`, async () => {
      const before = await db.tasks();
      const { ended } = await db.heldBackup();
      await db.node().stop(signal);
      assert.notEqual((await ended).code, 0);
      await db.untilStates("running,running");
      db.release();
      await restart();
      assert.deepEqual(await db.tasks(), before);
      assert.deepEqual([db.notes("pauses"), db.notes("clones")], [[], []]);
    });

  it("ends at its limit while swarmd hangs", async () => {
    await limit("20s");
    const { ended } = await db.heldBackup();
    db.node().freeze();
    await db.untilStates("running,running");
    db.release();
    db.node().thaw();
    assert.equal((await ended).code, 1);
    await limit("10m");
  });

  it("ends at the next start if the watchdog was killed too, but not for a container that a user has paused", async () => {
    const side = (await db.containers()).find(({ Labels }) => Labels["skep.container"]);
    const container = db.engine().docker.getContainer(side!.Id);
    await container.pause();
    const { ended } = await db.heldBackup();
    const { pid } = db.node();
    const watchdogs = fs
      .readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8")
      .trim()
      .split(" ")
      .filter((child) => fs.readFileSync(`/proc/${child}/cmdline`, "utf8").includes("/unpause"));
    assert.equal(watchdogs.length, 1);
    process.kill(Number(watchdogs[0]), "SIGKILL");
    await db.node().stop("SIGKILL");
    await ended;
    db.release();
    assert.equal(await db.states(), "paused,paused");
    await restart();
    await db.untilStates("paused,running");
    await container.unpause();
  });

  it("lets a task that has to stop handle its signal", async () => {
    const { ended } = await db.heldBackup();
    await db.swarm("service scale -d db=0");
    assert.match((await ended).err, /the task had to stop/);
    await db.untilStates("");
    assert.ok(fs.existsSync(path.join(await db.dataOf("data"), "stopped")));
  });
});

describe("a backup with a pause, on XFS", function () {
  this.timeout(180_000);
  const flags: string[] = [];
  let dir = "";

  before(function () {
    const hasXfs = fs.existsSync("/usr/sbin/mkfs.xfs");
    skipWhere(this, missingForEngines() || (hasXfs ? "" : "mkfs.xfs is missing: install xfsprogs"));
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-xfs-"));
    const script = "truncate -s 512M disk; mkfs.xfs -q disk; mkdir root; mount -o loop disk root";
    execFileSync("sh", ["-ec", script], { cwd: dir });
    flags.push(`--data-root=${dir}/root`);
  });
  const db = useDatabase(flags);
  after(() => {
    if (dir === "") return;
    execFileSync("umount", ["--lazy", `${dir}/root`]);
    fs.rmSync(dir, { recursive: true });
  });

  it("reads clones of one moment while the task runs, and removes them", async () => {
    const { ended } = await db.heldBackup();
    assert.deepEqual([await db.states(), (await db.clones()).length], ["running,running", 2]);
    db.release();
    const { code, err } = await ended;
    assert.equal(code, 0, err);
    assert.ok([0, 1].includes(db.lead()));
    assert.deepEqual(await db.clones(), []);
  });

  it("removes the clones that a killed swarmd has left", async () => {
    const { ended } = await db.heldBackup();
    await db.node().stop("SIGKILL");
    await ended;
    db.release();
    assert.equal((await db.clones()).length, 2);
    db.node().start();
    await until("they are gone", async () => (await db.clones()).length === 0);
  });
});
