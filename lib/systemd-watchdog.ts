/**
 * Lets systemd restart this process when it hangs.
 *
 * The units have no `WatchdogSec`. That timer keeps running while a machine is frozen, paused or in suspend-to-idle, and
 * then races with the process's next ping. Instead, the process sends heartbeats to a shell, which counts only the time
 * in which one could have been sent, and then tells systemd `WATCHDOG=trigger` (sd_notify(3)).
 * If the shell fails, nothing is killed.
 */
import type { ChildProcess } from "node:child_process";
import type { BaseModules } from "./base-modules.ts";
import { every, type Cancel } from "./clock.ts";
import { messageOf } from "./errors.ts";
import { failureOfSync, spawn } from "./spawn.ts";

/** How long a process may hang, in seconds, unless `SKEP_WATCHDOG_SEC` says otherwise. */
const HANG_S = { default: 60, min: 6, max: 86_400 };
/**
 * The shell divides that time into this many rounds. A pause of the machine, however long, counts as one round at most.
 */
const ROUNDS = 6;
const BEATS_PER_ROUND = 2;
/**
 * CPU time counts threefold, so that an endless loop is also found on a busy machine, where it gets a third of a core.
 */
const CPU_WEIGHT = 3;
/** Pause before a shell that has ended is started again. */
const RETRY_MS = 60_000;
const NOTIFY_MAX_MS = 10_000;
const NOT_RUNNING = "the watchdog does not run, so a hang would not be noticed";

/**
 * Defines `watch PID PROC_DIR ROUND_SECONDS ROUND_TICKS`, which reads heartbeats from standard input until it ends, and
 * notes a hang in the file `$HANG_NOTE`. A tick is 10 ms, as in proc_pid_stat(5). While heartbeats arrive, it starts no
 * program. A round without one counts
 *
 * - not at all if the unit is frozen, a thread waits for a disk, or the process has waited for its memory to be read;
 * - by the CPU time used if a thread runs, or waits for a core;
 * - in full if the process is stopped, or all its threads sleep.
 *
 * After `set`, $1 is the state, $10 the number of major faults, and $12 and $13 the CPU time. A status above 128 is a timeout.
 */
export const WATCH_SCRIPT = `
tell() { systemd-notify --no-block --pid="$pid" "$@"; }
watch() {
  pid=$1 proc=$2 seconds=$3 round=$4 hung=0 cpu=0 faults=0
  while :; do
    read -r -t "$seconds"
    status=$?
    ((status == 0 || status > 128)) && read -r stat 2>/dev/null <"$proc/stat" || exit 0
    set -- \${stat##*) }
    ((used = \${12} + \${13} - cpu, cpu += used, paged = \${10} - faults, faults += paged))
    if ((status == 0)); then hung=0
    elif grep -qs 'frozen 1' "/sys/fs/cgroup$(sed -n 's/^0:://p' "$proc/cgroup" 2>/dev/null)/cgroup.events"; then :
    elif ((paged > 0)); then :
    elif [[ $1 == [Tt] ]]; then ((hung += round))
    elif grep -qs ') D ' "$proc"/task/*/stat; then :
    elif grep -qs ') R ' "$proc"/task/*/stat; then
      ((used *= ${CPU_WEIGHT}, hung += used < round ? used : round))
    else ((hung += round))
    fi
    ((hung >= ${ROUNDS} * round)) || continue
    why="hung for $((hung / 100)) s, in state $1"
    echo "$why" >"$HANG_NOTE"
    tell --status="$why" WATCHDOG=trigger || { echo "Watchdog request failed, killing $pid: $why" >&2; kill -KILL "$pid"; }
    hung=0
  done
}
`;

type WatchdogModules = Pick<BaseModules, "clock" | "log">;

/** The part of `process` that is needed. */
interface Watched {
  readonly pid: number;
  readonly env: NodeJS.ProcessEnv;
}

/** The time that the unit asks for. One that is too short would kill a healthy process at every start. */
function hangMsOf(env: NodeJS.ProcessEnv, { log }: WatchdogModules): number {
  const { SKEP_WATCHDOG_SEC: own, WATCHDOG_USEC: timer } = env;
  const seconds = Number(own || Number(timer) / 1e6 || HANG_S.default);
  if (seconds >= HANG_S.min && seconds <= HANG_S.max) return seconds * 1_000;
  log.warn(
    { seconds: own || seconds, ...HANG_S },
    "the watchdog's time is not a number of seconds in its range, so the default is used",
  );
  return HANG_S.default * 1_000;
}

/** Switches off the timer of a `WatchdogSec` that an admin has added. It must not depend on the shell, which may not run. */
function stopTimer({ pid, env }: Watched, { log }: WatchdogModules): void {
  log.warn(
    { hint: "replace it with Environment=SKEP_WATCHDOG_SEC=SECONDS" },
    "the unit has WatchdogSec, which can kill a process that starts slowly",
  );
  // The call blocks, so that the rest of this process's startup does not compete with it.
  const failure = failureOfSync(
    ["systemd-notify", `--pid=${pid}`, "WATCHDOG_USEC=0"],
    NOTIFY_MAX_MS,
    env,
  );
  if (failure !== undefined)
    log.error(
      { reason: failure },
      "systemd will kill this process: remove WatchdogSec from the unit",
    );
}

export class SystemdWatchdog {
  readonly #watched: Watched;
  readonly #modules: WatchdogModules;
  readonly #roundMs: number;
  readonly #threads = new Set<{ readonly ask: () => Promise<unknown>; isAsked: boolean }>();
  readonly #stopBeats: Cancel;
  #cancelRetry: Cancel | undefined;
  #shell: ChildProcess | undefined;

  private constructor(watched: Watched, hangMs: number, modules: WatchdogModules) {
    this.#watched = watched;
    this.#modules = modules;
    this.#roundMs = hangMs / ROUNDS;
    this.#stopBeats = every(modules.clock, this.#roundMs / BEATS_PER_ROUND, () => this.#beat());
    this.#startShell();
  }

  /**
   * Undefined unless this is the main process of a unit with `NotifyAccess`: variables that were inherited belong to
   * another service. Removes them from `env`, so that no child or task gets them.
   * @param note the file that records the latest hang, after the process has been restarted
   */
  static start(
    { pid, env }: Watched,
    note: string,
    modules: WatchdogModules,
  ): SystemdWatchdog | undefined {
    const unit = { ...env };
    const { PATH, NOTIFY_SOCKET, WATCHDOG_PID, SYSTEMD_EXEC_PID } = unit;
    if (!NOTIFY_SOCKET) return undefined;
    for (const name of ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"]) delete env[name];
    const watched = { pid, env: { PATH, NOTIFY_SOCKET, HANG_NOTE: note } };
    if (WATCHDOG_PID === `${pid}`) stopTimer(watched, modules);
    if (SYSTEMD_EXEC_PID === `${pid}`)
      return new SystemdWatchdog(watched, hangMsOf(unit, modules), modules);
    if (SYSTEMD_EXEC_PID === undefined)
      modules.log.warn({ reason: "it needs systemd 248 or later" }, NOT_RUNNING);
    return undefined;
  }

  /** Until cancelled, the process also counts as hung while another thread does not answer `ask`. An error is an answer. */
  watchThread(ask: () => Promise<unknown>): Cancel {
    const thread = { ask, isAsked: false };
    this.#threads.add(thread);
    return () => void this.#threads.delete(thread);
  }

  /** Ends the shell, and lets the process exit. */
  [Symbol.dispose](): void {
    this.#stopBeats();
    this.#cancelRetry?.();
    this.#shell?.stdin?.end();
    this.#shell = undefined;
  }

  #beat(): void {
    if ([...this.#threads].some(({ isAsked }) => isAsked)) return;
    const input = this.#shell?.stdin;
    if (input?.writableLength === 0) input.write("\n");
    for (const thread of this.#threads) {
      thread.isAsked = true;
      const answered = (): void => void (thread.isAsked = false);
      thread.ask().then(answered, answered);
    }
  }

  #startShell(): void {
    const { pid, env } = this.#watched;
    // In a scope of its own, it is not stopped together with the unit's processes, and lasts through a shutdown.
    const scope = `--scope --quiet --collect --no-ask-password --unit=skep-watchdog-${pid} --description=skep-watchdog
      --property=DefaultDependencies=no`;
    // Without --norc, bash reads ~/.bashrc if its input is a socket.
    const args = [...scope.split(/\s+/), "--", "bash", "--norc", "-s", "skep-watchdog"];
    let shell: ChildProcess;
    try {
      shell = spawn("systemd-run", args, { env, stdio: ["pipe", "ignore", "inherit"] });
    } catch (error) {
      // Node throws if memory is too short for a fork.
      this.#retry(messageOf(error));
      return;
    }
    this.#shell = shell;
    const ended = (reason: string): void => {
      if (this.#shell === shell) this.#retry(reason);
    };
    shell.on("error", (error) => ended(messageOf(error)));
    shell.on("exit", (code, signal) => ended(`its shell has ended with ${signal ?? code}`));
    shell.unref();
    const ticks = Math.ceil(this.#roundMs / 10);
    shell.stdin?.on("error", () => {});
    shell.stdin?.write(`${WATCH_SCRIPT}watch ${pid} /proc/${pid} ${ticks / 100} ${ticks}\n`);
  }

  #retry(reason: string): void {
    const { clock, log } = this.#modules;
    this.#shell = undefined;
    log.warn({ reason }, NOT_RUNNING);
    this.#cancelRetry = clock.after(RETRY_MS, () => this.#startShell());
  }
}
