import { mkdirSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { every, type Cancel, type Clock } from "../../../lib/clock.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import type { Launched, Launcher } from "./launch.ts";
import { Leftovers, endLostCommands } from "./leftovers.ts";
import {
  bootId,
  findMarked,
  isAlive,
  programOf,
  killGroup,
  signalGroup,
  signalProcess,
} from "../proc.ts";
import {
  readEnd,
  UNKNOWN_END,
  unrecordedEnd,
  readRecord,
  writeRecord,
  type ProcessEnd,
  type ProcessRecord,
} from "./process-record.ts";
import type { CommandLine } from "./sandbox.ts";

const ADOPTED_POLL_MS = 500;
/** An adopted process gets a full check (zombie, reused pid) once in this many polls. */
const FULL_CHECK_POLLS = 20;

/** A process that was started; `end` is null while any part of it runs. */
interface Entry {
  readonly record: ProcessRecord;
  readonly ended: Promise<ProcessEnd>;
  readonly settle: (end: ProcessEnd) => void;
  /** The process has exited, and its leftover processes are being killed. */
  isEnding: boolean;
  end: ProcessEnd | null;
}

function entryOf(record: ProcessRecord): Entry {
  const { promise: ended, resolve } = Promise.withResolvers<ProcessEnd>();
  const entry: Entry = {
    record,
    ended,
    isEnding: false,
    end: null,
    settle(end) {
      entry.end = end;
      resolve(end);
    },
  };
  return entry;
}

export interface ProcessTableOptions {
  /** A private directory for records and exit statuses; created if missing. */
  readonly dir: string;
  /** Value of the environment variable (a "mark") that distinguishes this worker's processes from those of others. */
  readonly worker: string;
  /** Whether processes can leave their task's group, because no pid namespace holds them. */
  readonly mayEscape: boolean;
}

export interface ProcessTableModules extends Pick<BaseModules, "clock" | "log"> {
  readonly launcher: Launcher;
  readonly onEnded: (taskId: string) => void;
}

/**
 * The processes of all tasks. Each is started once, identified by pid and start time, and found again after a
 * restart of swarmd. The kernel reports the exit statuses of our children; for processes started by an earlier
 * swarmd, they are read from the file that the wrapper wrote.
 */
export class ProcessTable {
  readonly #options: ProcessTableOptions;
  readonly #clock: Clock;
  readonly #launcher: Launcher;
  readonly #onEnded: (taskId: string) => void;
  readonly #leftovers: Leftovers;
  readonly #boot = bootId();
  readonly #entries = new Map<string, Entry>();
  /** Tasks whose start was aborted by the launcher, and may have been half done. */
  readonly #uncertain = new Set<string>();
  readonly #adopted = new Set<Entry>();
  #stopPolling: Cancel | null = null;
  #polls = 0;
  #hasAdopted = false;

  constructor(options: ProcessTableOptions, modules: ProcessTableModules) {
    this.#options = options;
    this.#clock = modules.clock;
    this.#launcher = modules.launcher;
    this.#onEnded = modules.onEnded;
    this.#leftovers = new Leftovers(options.worker, modules);
    mkdirSync(join(options.dir, "exits"), { recursive: true, mode: 0o700 });
    mkdirSync(join(options.dir, "records"), { recursive: true, mode: 0o700 });
  }

  /**
   * Finds the processes of earlier runs. Adopts those of tasks in `known`, and kills the others, as well as commands
   * that users ran through the earlier run and leftovers of ended tasks. Returns the ids of the other tasks.
   */
  async adopt(known: ReadonlySet<string>): Promise<readonly string[]> {
    const others: string[] = [];
    // First kill the helpers of a dead swarmd, which have no task id, because one of them might start another task.
    await this.#leftovers.endAll(({ taskId }) => taskId === "");
    const marked = await findMarked(this.#options.worker);
    endLostCommands(marked);
    // Records come before marks: they also name processes that have ended since, and so give their exit status.
    for (const name of readdirSync(join(this.#options.dir, "records"))) {
      if (!name.endsWith(".json")) continue;
      const taskId = name.slice(0, -".json".length);
      if (this.#entries.has(taskId)) continue;
      const record = readRecord(join(this.#options.dir, "records", name));
      if (!known.has(taskId)) others.push(taskId);
      else if (record) this.#take(record);
    }
    for (const { pid, session, startTime, taskId, isCommand } of marked) {
      // If swarmd died between the start and the record, the session's leader is the wrapper.
      const isWrapper = pid === session && !isCommand;
      if (isWrapper && !this.#entries.has(taskId) && known.has(taskId))
        this.#take(this.#write(taskId, pid, startTime));
    }
    this.#hasAdopted = true;
    if (marked.length === 0) return others;
    // Processes that a running task has detached are left alone.
    await this.#leftovers.endAll(
      ({ taskId }) => !known.has(taskId) || this.#entries.get(taskId)?.end !== null,
    );
    return others;
  }

  /** Pid of the task's process group, or null if none runs. */
  pid(taskId: string): number | null {
    const entry = this.#entries.get(taskId);
    return entry?.end === null ? entry.record.pid : null;
  }

  /** The tasks that run; undefined until those of an earlier swarmd are adopted. */
  running(): readonly string[] | undefined {
    if (!this.#hasAdopted) return undefined;
    return [...this.#entries].filter(([, { end }]) => end === null).map(([taskId]) => taskId);
  }

  /** Whether {@link pid} is the task's process at this moment, and not one that has reused its number. */
  isAlive(taskId: string): boolean {
    const entry = this.#entries.get(taskId);
    return entry?.end === null && isAlive(entry.record.pid, entry.record.startTime);
  }

  /** How an ended task ended; null if it runs or was never started. */
  end(taskId: string): ProcessEnd | null {
    return this.#entries.get(taskId)?.end ?? null;
  }

  has(taskId: string): boolean {
    return this.#entries.has(taskId);
  }

  /**
   * Starts a task's process; does nothing if it was started before. Its output is appended to the files at the
   * paths in `output`. Resolves when its program runs or has failed to start.
   */
  async start(
    taskId: string,
    line: CommandLine,
    output: { readonly stdout: string; readonly stderr: string },
  ): Promise<void> {
    if (this.#entries.has(taskId)) return;
    if (this.#uncertain.delete(taskId) && (await this.#find(taskId))) return;
    const exit = this.#exitPath(taskId);
    const record = this.#recordPath(taskId);
    const request = { taskId, bootId: this.#boot, line, ...output, exit, record };
    let launched: Launched;
    try {
      launched = await this.#launcher.launch(request);
    } catch (error) {
      if (!isSwarmError(error, "aborted")) throw error;
      if (await this.#find(taskId)) return;
      // The process may have been forked already and become visible only later.
      this.#uncertain.add(taskId);
      throw error;
    }
    const entry = entryOf(launched.record);
    this.#entries.set(taskId, entry);
    let hasRun = false;
    void launched.started.then(() => (hasRun = true));
    void launched.ended.then((code) => {
      if (code === null) this.#adopt(entry);
      else this.#settle(entry, readEnd(this.#exitPath(taskId)) ?? unrecordedEnd(code, hasRun));
    });
    // If the launcher is lost, the process is treated like one that an earlier swarmd started.
    const lost = launched.ended.then((code) => (code === null ? undefined : entry.ended));
    await Promise.race([launched.started, lost, entry.ended]);
  }

  /** Adopts the process of a task whose start was not confirmed; returns false if there is none. */
  async #find(taskId: string): Promise<boolean> {
    const marked = await findMarked(this.#options.worker);
    const found = marked.find(
      ({ pid, session, taskId: id, isCommand }) => pid === session && id === taskId && !isCommand,
    );
    if (found) this.#take(this.#write(taskId, found.pid, found.startTime));
    return found !== undefined;
  }

  ended(taskId: string): Promise<ProcessEnd> {
    return this.#entries.get(taskId)?.ended ?? Promise.resolve(UNKNOWN_END);
  }

  /**
   * Signals the task if it runs: the program of a sandboxed task, as an engine does, otherwise the whole process
   * group. SIGKILL ends everything that belongs to the task. A process that has reused the task's pid is never
   * signalled.
   */
  signal(taskId: string, signal: NodeJS.Signals): void {
    const entry = this.#entries.get(taskId);
    if (!entry || entry.end !== null) return;
    const { pid, startTime } = entry.record;
    if (!isAlive(pid, startTime)) return;
    const program = programOf(pid);
    // The wrapper ends by itself once the kernel has killed everything in its namespace.
    const inside = signal === "SIGKILL" ? program?.init : program?.pid;
    if (inside) signalProcess(inside, signal);
    else if (program === null || signal === "SIGKILL") signalGroup(pid, signal);
  }

  /** Deletes the records of an ended task. */
  forget(taskId: string): void {
    this.#entries.delete(taskId);
    this.#uncertain.delete(taskId);
    rmSync(this.#exitPath(taskId), { force: true });
    rmSync(this.#recordPath(taskId), { force: true });
  }

  /** Stops watching processes; they keep running. */
  close(): void {
    this.#stopPolling?.();
    this.#stopPolling = null;
  }

  #take(record: ProcessRecord): void {
    const entry = entryOf(record);
    this.#entries.set(record.taskId, entry);
    // A pid alone identifies nothing: pids are reused within a boot, and start times recur after a reboot.
    // Only a process that matches in all three is adopted, and so ever signalled as this task.
    const alive = record.bootId === this.#boot && isAlive(record.pid, record.startTime);
    if (!alive || readEnd(this.#exitPath(record.taskId)) !== null) {
      // The task has ended, and keeps its entry, so that `start` never runs it a second time.
      entry.isEnding = true;
      entry.settle(readEnd(this.#exitPath(record.taskId)) ?? UNKNOWN_END);
      this.#onEnded(record.taskId);
      return;
    }
    this.#adopt(entry);
  }

  /** From now on, polls whether the process still runs. */
  #adopt(entry: Entry): void {
    this.#adopted.add(entry);
    this.#stopPolling ??= every(this.#clock, ADOPTED_POLL_MS, () => this.#poll());
  }

  #poll(): void {
    let turn = this.#polls++ % FULL_CHECK_POLLS;
    for (const entry of this.#adopted) {
      const { pid, startTime, taskId } = entry.record;
      const full = turn++ % FULL_CHECK_POLLS === 0;
      const gone = full ? !isAlive(pid, startTime) : !signalProcess(pid, 0);
      const written = statSync(this.#exitPath(taskId), { throwIfNoEntry: false })?.size ?? 0;
      const end = gone || written > 0 ? readEnd(this.#exitPath(taskId)) : null;
      if (gone || end) this.#settle(entry, end ?? UNKNOWN_END);
    }
    if (this.#adopted.size === 0) this.close();
  }

  /** The wrapper has ended: nothing else of its task may outlive it. */
  #settle(entry: Entry, end: ProcessEnd): void {
    if (entry.isEnding) return;
    entry.isEnding = true;
    this.#adopted.delete(entry);
    killGroup(entry.record);
    const { taskId } = entry.record;
    const done = (): void => {
      entry.settle(end);
      this.#onEnded(taskId);
    };
    if (!this.#options.mayEscape) done();
    else void this.#leftovers.end(taskId).then(done);
  }

  #write(taskId: string, pid: number, startTime: number): ProcessRecord {
    const record: ProcessRecord = { taskId, pid, startTime, bootId: this.#boot };
    writeRecord(this.#recordPath(taskId), record);
    return record;
  }

  #exitPath(taskId: string): string {
    return join(this.#options.dir, "exits", taskId);
  }

  #recordPath(taskId: string): string {
    return join(this.#options.dir, "records", `${taskId}.json`);
  }
}
