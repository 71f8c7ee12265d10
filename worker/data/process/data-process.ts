/**
 * The data process is a child of swarmd that runs the jobs in jobs.ts, which take minutes of CPU time for a million
 * files. It has its own heap and I/O threads, and frees its memory when it exits. All jobs share one process, so that
 * neither many small volumes nor a paused replica wait for a start.
 */
import type { ChildProcess } from "node:child_process";
import { setTimeout as nodeSetTimeout } from "node:timers";
import { fileURLToPath } from "node:url";
import { SWARMD_NODE_FLAGS } from "../../../contract/node-flags.ts";
import { cancelled, onAbort } from "../../../lib/abort.ts";
import type { Clock } from "../../../lib/clock.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { nodeCommand } from "../../../lib/node-command.ts";
import { spawn } from "../../../lib/spawn.ts";
import { buildVersion } from "../../../lib/version.ts";
import type { AccessOutput } from "../../../proto/generated.ts";
import { activityOf } from "../activity.ts";
import type { ParentCalls } from "../trees/tree-store.ts";
import { machineMs, type ArgumentsOf, type JobName } from "./calls.ts";
import type { ProcessCalls, SwarmdCalls } from "./calls.ts";
import { Channel, type Message } from "./channel.ts";

/** How long an idle process stays. Stopping a replica between two passes of a backup usually takes less. */
const IDLE_MS = 30_000;
/** Read at the start, because an upgrade replaces the package's files while swarmd runs. */
const VERSION = buildVersion();

export interface JobModules {
  /** @default none */
  readonly input?: AsyncIterable<Uint8Array>;
  /** What the job can ask of swarmd. Only jobs on stored backups need it. */
  readonly parent?: ParentCalls;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

interface Job extends Pick<JobModules, "signal"> {
  readonly input: AsyncIterator<Uint8Array> | undefined;
  readonly parent: ParentCalls | undefined;
}

function startChild(): ChildProcess {
  const entry = import.meta.url.endsWith(".js") ? "./data-entry.js" : "./data-source.mjs";
  const path = fileURLToPath(new URL(entry, import.meta.url));
  const [node, ...args] = nodeCommand(...SWARMD_NODE_FLAGS, path);
  return spawn(node, args, {
    stdio: ["ignore", "ignore", "inherit", "ipc"],
    serialization: "advanced",
    // Its own process group, so that a signal to swarmd's group does not kill the jobs before swarmd has stopped them.
    detached: true,
  });
}

class DataProcess {
  readonly #child = startChild();
  readonly #channel: Channel<SwarmdCalls, ProcessCalls>;
  readonly #jobs = new Map<number, Job>();
  #lastId = 0;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor() {
    const child = this.#child;
    this.#channel = new Channel(this.#answers(), (message) => {
      // Ignore a failed send: `exit` or `error` follows, and fails the calls.
      if (this.isUsable) child.send(message, () => {});
    });
    child.on("message", (message: Message) => this.#channel.receive(message));
    child.on("error", (error) => this.#onEnd(error.message));
    child.on("exit", (code, signal) => this.#onEnd(signal ?? `exit code ${code}`));
  }

  get isUsable(): boolean {
    return this.#child.pid !== undefined && this.#child.connected;
  }

  async *run(
    name: JobName,
    args: readonly unknown[],
    { input, parent, clock, signal }: JobModules,
  ): AsyncIterable<AccessOutput> {
    const id = ++this.#lastId;
    clearTimeout(this.#idleTimer);
    this.#jobs.set(id, { input: input?.[Symbol.asyncIterator](), parent, signal });
    // The machine's clock is read first, so a delay between the two readings puts the job's clock ahead of swarmd's.
    // That is the safe side: scans then count fewer files as unchanged (`settledBeforeMs`).
    const originMs = machineMs() - clock.monotonic();
    const searchPath = process.env["PATH"];
    const started = this.#call("start", id, { version: VERSION, name, args, searchPath, originMs });
    let stopped: Promise<void> | undefined;
    const stop = (): Promise<void> => (stopped ??= this.#stop(id));
    // Stop the job from the signal, since the caller may never resume this generator after an abort.
    const release = onAbort(signal, () => void stop());
    try {
      await started;
      for (let output; (output = await this.#call("next", id));) yield output;
    } catch (error) {
      signal.throwIfAborted();
      throw error;
    } finally {
      release();
      await stop();
    }
  }

  /** Calls the data process. Its handles keep swarmd's event loop alive only while a call is pending. */
  async #call<K extends keyof ProcessCalls>(
    name: K,
    ...args: Parameters<ProcessCalls[K]>
  ): Promise<Awaited<ReturnType<ProcessCalls[K]>>> {
    const handles = [this.#child, this.#child.channel];
    for (const handle of handles) handle?.ref();
    try {
      return await this.#channel.call(name, ...args);
    } finally {
      if (!this.#channel.isWaiting) for (const handle of handles) handle?.unref();
    }
  }

  async #stop(id: number): Promise<void> {
    // Ignore errors of the cleanup: the job has its result already, and the next job removes any leftovers.
    await this.#call("stop", id).catch(() => {});
    this.#jobs.delete(id);
    if (this.#jobs.size > 0) return;
    const end = (): void => {
      if (this.isUsable) this.#child.disconnect();
    };
    this.#idleTimer = nodeSetTimeout(end, IDLE_MS).unref();
  }

  #answers(): SwarmdCalls {
    const parentOf = (id: number): ParentCalls => this.#jobOf(id).parent ?? gone();
    return {
      input: async (id) => {
        const next = await this.#jobOf(id).input?.next();
        return next?.done ? undefined : next?.value;
      },
      noteActivity: (id) => activityOf(this.#jobOf(id).signal)?.step(),
      mustHaveRoom: (id, bytes, count) => parentOf(id).mustHaveRoom(bytes, count),
      marks: (id, method, dir, text) => parentOf(id).marks[method](dir, text),
    };
  }

  #jobOf(id: number): Job {
    return this.#jobs.get(id) ?? gone();
  }

  #onEnd(cause: string): void {
    const text = `the process that works on its volumes and backups has ended (${cause}): check the node's free memory and the log of swarmd, and try again`;
    this.#channel.close(new SwarmError("aborted", text));
  }
}

function gone(): never {
  throw cancelled("the job has ended");
}

let current: DataProcess | undefined;

/**
 * Runs a job as if it were a generator of this process: it advances only while its next output is awaited.
 * @throws SwarmError `aborted` if the data process ends meanwhile. The next job starts another
 */
export async function* inDataProcess<K extends JobName>(
  name: K,
  args: ArgumentsOf<K>,
  modules: JobModules,
): AsyncGenerator<AccessOutput, undefined> {
  modules.signal.throwIfAborted();
  if (!current?.isUsable) current = new DataProcess();
  yield* current.run(name, args, modules);
}
