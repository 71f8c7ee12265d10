import assert from "node:assert/strict";
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { openLog } from "../../lib/log.ts";
import { SystemdWatchdog, WATCH_SCRIPT } from "../../lib/systemd-watchdog.ts";
import { eventually } from "../fakes/eventually.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const ROOT = path.join(import.meta.dirname, "../..");
const BEAT_MS = 5_000;

/** What the kernel reports at the end of a round. */
interface Round {
  readonly hasBeat?: true;
  /** The states of the threads, the main one first. */
  readonly states: string;
  /** CPU time used in this round, of 1,000. */
  readonly ticks?: number;
  readonly faults?: number;
}

const times = (count: number, round: Round): readonly Round[] => Array<Round>(count).fill(round);

describe("the watchdog under systemd", () => {
  let dir: string;
  let logged: string[];
  let clock: SimClock;
  let watchdog: SystemdWatchdog | undefined;
  let child: ChildProcess | undefined;
  const read = (name: string): string =>
    fs.readFileSync(path.join(dir, name), { encoding: "utf8", flag: "a+" });
  const program = (name: string, script: string): void =>
    fs.writeFileSync(path.join(dir, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const unitEnv = (pid: number, more: NodeJS.ProcessEnv = {}): NodeJS.ProcessEnv => ({
    PATH: `${dir}:${process.env["PATH"]}`,
    NOTIFY_SOCKET: path.join(dir, "notify"),
    SYSTEMD_EXEC_PID: `${pid}`,
    ...more,
  });
  const start = (pid: number, env = unitEnv(pid)): SystemdWatchdog | undefined => {
    const log = openLog({ destination: { write: (line: string) => void logged.push(line) } });
    return (watchdog = SystemdWatchdog.start({ pid, env }, path.join(dir, "note"), { clock, log }));
  };

  beforeEach(() => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-watchdog-"));
    logged = [];
    clock = new SimClock();
    program("systemd-notify", `echo "$*" >>${dir}/told`);
    program("systemd-run", `cat >${dir}/input; touch ${dir}/ended`);
  });

  afterEach(() => {
    watchdog?.[Symbol.dispose]();
    child?.kill("SIGKILL");
    fs.rmSync(dir, { recursive: true, maxRetries: 5 });
  });

  /** Plays rounds to the shell without waiting for them. Returns the numbers of those after which it tells systemd. */
  function triggersIn(rounds: readonly Round[]): readonly number[] {
    const total = { ticks: 0, faults: 0 };
    rounds.forEach(({ hasBeat, states, ticks = 0, faults = 0 }, index) => {
      total.ticks += ticks;
      total.faults += faults;
      const stat = (state: string): string =>
        `7 (a b) ${state} 1 7 7 0 -1 0 0 0 ${total.faults} 0 ${total.ticks} 0 0\n`;
      const files = {
        status: hasBeat ? "0" : "142",
        stat: stat(states[0]!),
        cgroup: "0::/no-such.service\n",
        ...Object.fromEntries(
          states.split("").map((state, id) => [`task/${id}/stat`, stat(state)]),
        ),
      };
      for (const [name, text] of Object.entries(files)) {
        const file = path.join(dir, `${index + 1}`, name);
        fs.mkdirSync(path.dirname(file), { recursive: true });
        fs.writeFileSync(file, text);
      }
    });
    const script = `${WATCH_SCRIPT}
      tell() { echo $number; }
      read() {
        [[ $2 == -t ]] || { builtin read "$@"; return; }
        cd ${dir}/$((++number)) 2>/dev/null && return $(<status)
      }
      watch none . 10 1000`;
    const env = { PATH: process.env["PATH"], HANG_NOTE: path.join(dir, "note") };
    const out = execFileSync("bash", ["--norc", "-c", script], { encoding: "utf8", env });
    return out.split("\n").filter(Boolean).map(Number);
  }

  const HISTORIES: readonly (readonly [string, readonly Round[], readonly number[]])[] = [
    ["reports a stopped process after six rounds", times(7, { states: "TD" }), [6]],
    ["reports a deadlock", times(7, { states: "SS" }), [6]],
    ["reports an endless loop", times(7, { states: "RS", ticks: 1_000 }), [6]],
    ["reports it later if it gets little CPU time", times(12, { states: "SR", ticks: 170 }), [12]],
    ["spares a process that waits for a core", times(12, { states: "RS", ticks: 20 }), []],
    ["spares one that waits for a disk", times(7, { states: "SD" }), []],
    ["spares it while another thread works", times(7, { states: "RD", ticks: 1_000 }), []],
    ["spares one that swaps", times(7, { states: "RS", ticks: 1_000, faults: 3 }), []],
    ["counts a long pause of the machine as one round", [{ states: "R", ticks: 90_000 }], []],
    [
      "starts counting again at a heartbeat",
      [...times(5, { states: "T" }), { states: "S", hasBeat: true }, ...times(6, { states: "T" })],
      [12],
    ],
  ];
  for (const [title, rounds, expected] of HISTORIES)
    it(title, () => assert.deepEqual(triggersIn(rounds), expected));

  /** Watches a real process, which sends no heartbeat because the clock stands still. */
  function watchSilentChild(): ChildProcess {
    // Its rounds are shortened to 10 ms.
    const shorten = "sed -u 's/ 10 1000$/ 0.01 1/'";
    program(
      "systemd-run",
      `while [ "$1" != -- ]; do shift; done; shift; ${shorten} | "$@" 2>${dir}/journal`,
    );
    child = spawn("sleep", ["600"]);
    start(child.pid!);
    return child;
  }

  it("reports as the main process", async () => {
    const { pid } = watchSilentChild();
    await eventually("systemd is told", () => read("told").includes("trigger"));
    assert.match(
      read("told"),
      new RegExp(`^--no-block --pid=${pid} --status=hung .* WATCHDOG=trigger\n`),
    );
  });

  const TIMER = { WATCHDOG_USEC: "30000000", WATCHDOG_PID: "7" };
  for (const [where, more] of Object.entries({
    "although the shell fails": {},
    "of a systemd that is too old for the shell": { SYSTEMD_EXEC_PID: undefined },
  }))
    it(`stops the timer of WatchdogSec ${where}`, () => {
      program("systemd-notify", `echo "$NOTIFY_SOCKET $*" >>${dir}/told`);
      program("systemd-run", "exit 1");
      start(7, unitEnv(7, { ...TIMER, ...more }));
      assert.equal(read("told"), `${dir}/notify --pid=7 WATCHDOG_USEC=0\n`);
      assert.match(logged.join(), /SKEP_WATCHDOG_SEC.*the unit has WatchdogSec/);
    });

  it("says so if that timer cannot be stopped", () => {
    program("systemd-notify", "echo refused >&2; exit 1");
    program("systemd-run", "exit 1");
    start(7, unitEnv(7, TIMER));
    assert.match(logged.join(), /refused.*remove WatchdogSec/);
  });

  const TIMES: readonly (readonly [NodeJS.ProcessEnv, number, boolean])[] = [
    [{ ...TIMER, SKEP_WATCHDOG_SEC: "300" }, 50, false],
    [TIMER, 5, false],
    [{ SKEP_WATCHDOG_SEC: "1" }, 10, true],
    [{ SKEP_WATCHDOG_SEC: "5min" }, 10, true],
  ];
  for (const [env, roundS, isRefused] of TIMES)
    it(`has rounds of ${roundS} s with ${JSON.stringify(env)}`, async () => {
      start(7, unitEnv(7, env))?.[Symbol.dispose]();
      await eventually("the shell ends", () => fs.existsSync(path.join(dir, "ended")));
      assert.equal(read("input"), `${WATCH_SCRIPT}watch 7 /proc/7 ${roundS} ${roundS * 100}\n`);
      assert.equal(logged.join().includes("the default is used"), isRefused);
    });

  it("warns of a systemd that is too old, and hides its socket all the same", () => {
    const env = unitEnv(7, { SYSTEMD_EXEC_PID: undefined });
    assert.equal(start(7, env), undefined);
    assert.equal(env["NOTIFY_SOCKET"], undefined);
    assert.match(logged.join(), /systemd 248.*the watchdog does not run/);
  });

  it("kills the process itself if systemd cannot be told", async () => {
    program("systemd-notify", "exit 1");
    assert.deepEqual(await once(watchSilentChild(), "exit"), [null, "SIGKILL"]);
    assert.ok(fs.readdirSync(dir).includes("note"), "the hang is noted");
    assert.match(read("journal"), /^Watchdog request failed, killing \d+: hung for/);
  });

  it("sends heartbeats only while the other threads answer", async () => {
    let answer = (): void => {};
    const unwatch = start(7)!.watchThread(() => new Promise<void>((done) => (answer = done)));
    await clock.advance(10 * BEAT_MS);
    answer();
    await clock.advance(10 * BEAT_MS);
    unwatch();
    await clock.advance(3 * BEAT_MS);
    watchdog?.[Symbol.dispose]();
    assert.equal(clock.pending, 0);
    await eventually("the shell ends", () => fs.existsSync(path.join(dir, "ended")));
    assert.equal(read("input"), `${WATCH_SCRIPT}watch 7 /proc/7 10 1000\n${"\n".repeat(5)}`);
    assert.deepEqual(logged, []);
  });

  it("warns of a shell that has ended, and starts another", async () => {
    program("systemd-run", "exit 1");
    start(7);
    await eventually("it warns", () => logged.length === 1);
    assert.match(logged.join(), /has ended with 1.*the watchdog does not run/);
    await clock.advance(60_000);
    await eventually("it has tried again", () => logged.length === 2);
  });

  it("hides systemd's variables from children", async () => {
    const env = unitEnv(7, { WATCHDOG_USEC: "60000000", WATCHDOG_PID: "7" });
    start(7, env)?.[Symbol.dispose]();
    assert.deepEqual(Object.keys(env), ["PATH", "SYSTEMD_EXEC_PID"]);
    await eventually("the shell ends", () => fs.existsSync(path.join(dir, "ended")));
  });

  it("does nothing without systemd, with an older unit, or as the child of another service", () => {
    for (const env of [{}, { SYSTEMD_EXEC_PID: "7" }, unitEnv(6, { ...TIMER, WATCHDOG_PID: "6" })])
      assert.equal(start(7, env), undefined);
    assert.deepEqual([read("told"), logged], ["", []]);
    assert.equal(clock.pending, 0);
  });

  it("has units without a timer, which would kill swarmd after a pause of the machine, and without core dumps", () => {
    for (const name of ["swarmd", "skep-fabric", "skep-docker"]) {
      const unit = fs.readFileSync(path.join(ROOT, `contrib/systemd/${name}.service`), "utf8");
      const settings = unit.match(/^(?:Watchdog|Notify).*/gm);
      assert.deepEqual(settings, ["NotifyAccess=main", "WatchdogSignal=SIGKILL"], name);
    }
  });
});
