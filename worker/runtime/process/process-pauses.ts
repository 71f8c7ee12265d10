/**
 * Pauses the processes of tasks for backups, with SIGSTOP: a task need not have a control group.
 *
 * A parent is stopped before its children and continued after them, so that it never sees a child as stopped. Before a process is
 * stopped, it is recorded on disk for the next swarmd, and passed to a watchdog that continues it if swarmd dies or hangs.
 */
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { abortable, cancelled, linked, onAbort, type Linked } from "../../../lib/abort.ts";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { sleep } from "../../../lib/clock.ts";
import { Condition } from "../../../lib/condition.ts";
import { replaceFileSync } from "../../../lib/durable-file.ts";
import { failedPrecondition, SwarmError, unavailable } from "../../../lib/errors.ts";
import { spawn } from "../../../lib/spawn.ts";
import type { FreezeWork } from "../../../proto/generated.ts";
import { notesIn, type Pause } from "../freezes.ts";
import { bootId, isAlive, isStopped, processesOf, signalProcess } from "../proc.ts";
import type { ProcessStat } from "../proc.ts";
import type { ProcessTable } from "./process-table.ts";

const STOPPED_POLL_MS = 2;
/** How much longer than the limit of a pause the watchdog leaves to swarmd. */
const PATIENCE_SECONDS = 0.4;
/** Reads pids until its input ends with swarmd or its time is up, and continues them in reverse order. */
const WATCHDOG = 'for pid in $(timeout "$1" cat); do all="$pid $all"; done; kill -CONT $all';

type Identity = Pick<ProcessStat, "pid" | "startTime">;

interface Note {
  readonly bootId: string;
  /** Parents first. */
  readonly processes: readonly Identity[];
}

interface VolumeUser {
  readonly serviceId: string;
  readonly volumes: () => readonly string[];
}

interface Held {
  readonly taskIds: readonly string[];
  readonly keepsTraffic: boolean;
  readonly link: Linked;
}

export interface ProcessPausesModules extends Pick<BaseModules, "clock" | "log"> {
  readonly table: Pick<ProcessTable, "pid" | "running">;
  /** Value of the environment variable that identifies this worker's processes. */
  readonly worker: string;
}

function continueAll(processes: readonly Identity[]): void {
  for (const { pid, startTime } of processes.toReversed())
    if (isAlive(pid, startTime)) signalProcess(pid, "SIGCONT");
}

function broken(cause: string): SwarmError {
  const text = `the pause has ended before the volumes were read, because ${cause}: try again`;
  return new SwarmError("aborted", text);
}

export class ProcessPauses {
  /** Notified when a pause begins or ends. */
  readonly changed: Condition = new Condition();
  readonly #dir: string;
  readonly #modules: ProcessPausesModules;
  readonly #bootId = bootId();
  readonly #users = new Map<string, VolumeUser>();
  readonly #held = new Set<Held>();
  readonly #exclusions = new Set<{ readonly taskId: string }>();
  /** By task: the monotonic time at which its last pause ended. */
  readonly #resumedAtMs = new Map<string, number>();

  /** Continues the processes that the notes in `dir` name. */
  constructor(dir: string, modules: ProcessPausesModules) {
    this.#dir = dir;
    this.#modules = modules;
    for (const [path, note] of notesIn<Note>(dir)) {
      if (note.bootId === this.#bootId) continueAll(note.processes);
      rmSync(path, { force: true });
    }
  }

  register(taskId: string, user: VolumeUser): void {
    this.#users.set(taskId, user);
  }

  forget(taskId: string): void {
    this.#users.delete(taskId);
    this.#resumedAtMs.delete(taskId);
  }

  /** The ID of a running task that mounts the volume. */
  userOf(volume: string): string | undefined {
    const { table } = this.#modules;
    const uses = ([id, { volumes }]: readonly [string, VolumeUser]): boolean =>
      table.pid(id) !== null && volumes().includes(volume);
    return [...this.#users].find(uses)?.[0];
  }

  /** Pauses the tasks of `work` until `signal` aborts. Throws if one of them is stopping, or is paused already. */
  async pause(work: FreezeWork, signal: AbortSignal): Promise<Pause> {
    signal.throwIfAborted();
    const taskIds = this.#tasksOf(work);
    if (taskIds.some((id) => this.#heldOf(id)))
      throw failedPrecondition("another backup has paused the task: try again afterwards");
    if ([...this.#exclusions].some(({ taskId }) => taskIds.includes(taskId)))
      throw failedPrecondition("the task cannot be paused while it stops: try again when it runs");
    const note = join(this.#dir, `${work.id}.json`);
    const seconds = String(work.limitNs / 1e9 + PATIENCE_SECONDS);
    const watchdog = spawn("/bin/sh", ["-c", WATCHDOG, "skep-pause-watchdog", seconds], {
      stdio: ["pipe", "ignore", "ignore"],
      cwd: "/",
      detached: true,
      env: { PATH: process.env["PATH"] },
    });
    const input = (watchdog.stdin as Socket).on("error", () => {});
    const stopped: Identity[] = [];
    const link = linked(signal);
    const held = { taskIds, keepsTraffic: work.keepsTraffic, link };
    this.#held.add(held);
    this.changed.notifyAll();
    watchdog.once("error", (error) => link.abort(error));
    watchdog.once("exit", () => link.abort(broken("its watchdog has exited")));
    onAbort(link.signal, () => {
      continueAll(stopped);
      watchdog.kill("SIGKILL");
      input.destroy();
      this.#release(held, note);
    });
    const record = async (processes: readonly Identity[]): Promise<void> => {
      stopped.push(...processes.map(({ pid, startTime }) => ({ pid, startTime })));
      const content: Note = { bootId: this.#bootId, processes: stopped };
      replaceFileSync(note, JSON.stringify(content), { flush: false });
      if (!input.write(processes.map(({ pid }) => `${pid}\n`).join("")))
        await abortable(once(input, "drain"), link.signal);
    };
    try {
      mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
      // A process may have forked just before it was stopped.
      for (let left; (left = await this.#unstopped(held)).length > 0;) {
        await record(left);
        await this.#stopAll(left, link.signal);
      }
    } catch (error) {
      link.abort(error);
      throw error;
    }
    const verify = async (): Promise<void> => {
      const hasRun = (await this.#unstopped(held)).length > 0;
      if (hasRun || !isDeepStrictEqual(this.#tasksOf(work), taskIds))
        link.abort(broken("a process was continued, has started or has exited"));
      link.signal.throwIfAborted();
    };
    return { signal: link.signal, verify, end: async () => link.abort() };
  }

  /** Ends the task's pause, and refuses new ones until the result is disposed. A paused task cannot handle signals. */
  exclude(taskId: string): Disposable {
    this.#heldOf(taskId)?.link.abort(broken("the task had to stop"));
    const exclusion = { taskId };
    this.#exclusions.add(exclusion);
    return { [Symbol.dispose]: () => void this.#exclusions.delete(exclusion) };
  }

  async untilResumed(taskId: string, signal: AbortSignal): Promise<void> {
    while (this.#heldOf(taskId)) await this.changed.wait(signal);
  }

  /** See `TaskController.wasFrozenSince`. */
  wasFrozenSince(taskId: string, sinceMs: number): boolean {
    const resumedAtMs = this.#resumedAtMs.get(taskId) ?? -Infinity;
    return this.#heldOf(taskId) !== undefined || resumedAtMs >= sinceMs;
  }

  /** Whether the task is paused, and other replicas are to take its traffic. */
  isWithdrawn(taskId: string): boolean {
    return this.#heldOf(taskId)?.keepsTraffic === false;
  }

  close(): void {
    for (const { link } of this.#held) link.abort(cancelled("swarmd stops"));
  }

  #heldOf(taskId: string): Held | undefined {
    return [...this.#held].find(({ taskIds }) => taskIds.includes(taskId));
  }

  /** The running tasks of the services that mount one of the volumes. */
  #tasksOf({ serviceId, otherServiceIds, volumes }: FreezeWork): readonly string[] {
    const running = this.#modules.table.running();
    if (!running?.every((id) => this.#users.has(id)))
      throw unavailable("swarmd has not adopted all tasks yet: try again");
    const services = [serviceId, ...otherServiceIds];
    return [...this.#users]
      .filter(([id, user]) => running.includes(id) && services.includes(user.serviceId))
      .filter(([, user]) => user.volumes().some((name) => volumes.includes(name)))
      .map(([id]) => id);
  }

  /** Parents first. A process that a user has stopped is not among them, and so is never continued. */
  async #unstopped({ taskIds, link }: Held): Promise<readonly ProcessStat[]> {
    const { table, worker } = this.#modules;
    const leaders = taskIds.flatMap((id) => table.pid(id) ?? []);
    const all = await processesOf(leaders, worker, taskIds);
    link.signal.throwIfAborted();
    return all.filter(({ pid }) => !isStopped(pid));
  }

  /** A parent in `vfork` stops only when its child has run on, so each generation is awaited before the next is signalled. */
  async #stopAll(processes: readonly ProcessStat[], signal: AbortSignal): Promise<void> {
    for (let left = processes; left.length > 0;) {
      signal.throwIfAborted();
      const pids = new Set(left.map(({ pid }) => pid));
      const generation = left.filter(({ parent }) => !pids.has(parent));
      left = left.filter(({ parent }) => pids.has(parent));
      const living = generation.filter(({ pid, startTime }) => isAlive(pid, startTime));
      for (const { pid } of living) signalProcess(pid, "SIGSTOP");
      for (const { pid } of living)
        while (!isStopped(pid)) await sleep(this.#modules.clock, STOPPED_POLL_MS, signal);
    }
  }

  #release(held: Held, note: string): void {
    const { clock, log } = this.#modules;
    held.link[Symbol.dispose]();
    this.#held.delete(held);
    for (const taskId of held.taskIds) this.#resumedAtMs.set(taskId, clock.monotonic());
    this.changed.notifyAll();
    try {
      rmSync(note, { force: true });
    } catch (error) {
      log.warn({ err: error }, "the note of a pause could not be removed");
    }
  }
}
