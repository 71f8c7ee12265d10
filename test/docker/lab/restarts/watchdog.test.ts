import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { useLab } from "../../../lab/lab.ts";
import type { Machine } from "../../../lab/machine.ts";
import { until } from "../../../system/until.ts";
import { IMAGE } from "../../busybox-image.ts";

const UNITS = ["swarmd", "skep-fabric", "skep-docker"] as const;
/** The time that a process may hang, in all tests but the first. */
const LIMIT_S = 6;
const BEYOND_LIMIT_MS = 2.5 * LIMIT_S * 1_000;
const RESTART_MS = 180_000;

/** Loaded into swarmd: its main thread runs the code that appears in /run/main.js, and Raft's that in /run/raft.js. */
const PRELOAD = `const fs = require("fs");
const file = require("worker_threads").isMainThread ? "/run/main.js" : "/run/raft.js";
if (process.env.SYSTEMD_EXEC_PID == process.pid)
  setInterval(() => {
    if (!fs.existsSync(file)) return;
    const code = fs.readFileSync(file, "utf8");
    fs.rmSync(file);
    eval(code);
  }, 200).unref();`;

/** Keeps the main thread at work with a hundredth of a core. The hog is a child, so that both are in one scheduling group. */
const STARVE = `const { execSync, spawn } = require("child_process");
  const core = /Cpus_allowed_list:\\s*(\\d+)/.exec(fs.readFileSync("/proc/self/status", "utf8"))[1];
  execSync("taskset -pc " + core + " " + process.pid);
  const hog = spawn("sh", ["-c", "while :; do :; done"]);
  require("os").setPriority(19);
  for (const end = Date.now() + ${BEYOND_LIMIT_MS}; Date.now() < end; );
  hog.kill();
  require("os").setPriority(0);
  fs.writeFileSync("/run/fed", "");`;

describe("processes that hang, and machines that only seem to", function () {
  this.timeout(300_000);
  const lab = useLab({ managers: 1, workers: 0 });
  let machine: Machine;
  let container: string;
  const pidOf = (unit: string): Promise<string> => machine.run(`systemctl show -P MainPID ${unit}`);
  const pids = (): Promise<readonly string[]> => Promise.all(UNITS.map(pidOf));
  const inject = (thread: "main" | "raft", code: string): Promise<string> => {
    machine.write("/root/code.js", code);
    return machine.run(`cp code.js /run/code.js; mv /run/code.js /run/${thread}.js`);
  };

  /** The first container still runs and resolves names, and a new task starts. */
  async function works(): Promise<void> {
    await until("names resolve", () =>
      machine.run(`docker exec ${container} busybox nslookup -type=a a`),
    );
    await until("swarmd answers", () => machine.run("swarm service scale -d a=2"));
    await lab.settled("a", 2);
    await machine.run("swarm service scale -d a=1");
    await lab.settled("a", 1);
    assert.equal((await lab.containers("a"))[0]?.id, container);
  }

  async function restarts(units: readonly string[], hang: () => Promise<unknown>): Promise<void> {
    const before = await Promise.all(units.map(pidOf));
    const reports = (): number => machine.journal().split("(last status: hung for ").length;
    const expected = reports() + units.length;
    await hang();
    await until("the journal says why", async () => reports() === expected, RESTART_MS);
    for (const [index, unit] of units.entries())
      await until(`${unit} is back`, async () => ![before[index], "0"].includes(await pidOf(unit)));
    await works();
  }

  async function restartsNothing(strain: () => Promise<unknown>): Promise<void> {
    const before = await pids();
    await strain();
    await setTimeout(LIMIT_S * 1_000);
    await works();
    assert.deepEqual(await pids(), before);
  }

  before(async () => {
    machine = lab.member("m1").host;
    await machine.run("swarm install --docker-socket");
    const create = "swarm network create --driver overlay net";
    await until("swarmd answers", () => machine.run(create));
    await machine.run(`swarm service create -d -q --no-resolve-image --name a --network net \
      --stop-grace-period 0s ${IMAGE} busybox sleep 100000`);
    await lab.settled("a", 1);
    container = (await lab.containers("a"))[0]!.id;
  });

  it("restarts stopped processes, with the units as they are installed", () =>
    restarts(UNITS, () => machine.run(`systemctl kill --signal=STOP ${UNITS.join(" ")}`)));

  it("shows these restarts in the doctor", () =>
    until(
      "the doctor names all units",
      async () => {
        const said = await machine.run("swarm doctor || true");
        return UNITS.every((unit) => said.includes(`has hung and was restarted (${unit})`));
      },
      RESTART_MS,
    ));

  describe("with a shorter time", () => {
    before(async () => {
      machine.write("/root/preload.cjs", PRELOAD);
      const dropIn = (unit: string): string => `/etc/systemd/system/${unit}.service.d/short.conf`;
      // An admin's WatchdogSec must kill nothing. These tests last several times as long.
      const limit = `[Service]\nEnvironment=SKEP_WATCHDOG_SEC=${LIMIT_S}\nWatchdogSec=20\n`;
      for (const unit of UNITS) machine.write(dropIn(unit), limit);
      machine.write(
        dropIn("swarmd"),
        `${limit}Environment=NODE_OPTIONS=--require=/root/preload.cjs\n`,
      );
      await machine.run(`systemctl daemon-reload; systemctl restart ${UNITS.join(" ")}`);
      await works();
    });

    it("restarts a swarmd whose main thread is in an endless loop", () =>
      restarts(["swarmd"], () => inject("main", "for (;;);")));

    it("restarts a swarmd whose Raft thread is deadlocked", () =>
      restarts(["swarmd"], () =>
        inject("raft", "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)"),
      ));

    it("restarts nothing after the whole machine was frozen", () =>
      restartsNothing(async () => {
        await machine.run("systemctl daemon-reexec");
        lab.freeze("m1");
        await setTimeout(BEYOND_LIMIT_MS);
        lab.thaw("m1");
      }));

    it("restarts no unit that is frozen", () =>
      restartsNothing(async () => {
        await machine.run("systemctl freeze swarmd skep-fabric");
        await setTimeout(BEYOND_LIMIT_MS);
        await machine.run("systemctl thaw swarmd skep-fabric");
      }));

    it("does not restart a swarmd that gets too little CPU time", () =>
      restartsNothing(async () => {
        await inject("main", STARVE);
        await setTimeout(BEYOND_LIMIT_MS);
        await until("swarmd has its core again", () => machine.run("ls /run/fed"));
      }));

    it("leaves no shell behind when the units stop", async () => {
      const scopes = "systemctl list-units --all --quiet 'skep-watchdog-*' | wc -l";
      assert.equal(await machine.run(scopes), `${UNITS.length}`);
      await machine.run("systemctl stop swarmd 'skep-fabric.*' 'skep-docker.*'");
      await until("the scopes are gone", async () => (await machine.run(scopes)) === "0");
    });
  });
});
