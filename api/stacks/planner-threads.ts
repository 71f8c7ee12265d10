import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { ProblemsError, type Problem } from "../../compose/problems.ts";
import { SPLIT_ADVICE } from "../../contract/api/stack-record-types.ts";
import { abortable } from "../../lib/abort.ts";
import { deadline } from "../../lib/deadline.ts";
import type { Cancel, Clock } from "../../lib/clock.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { tooBusy } from "../request-error.ts";
import type { PARSER } from "./parsing-calls.ts";
import type { PLANNER } from "./planner-calls.ts";

/** Calls that a manager runs at once, and those that wait for their turn. */
const THREADS_MAX = 4;
const WAITING_MAX = 252;
/** The bodies and parsed projects of all the requests that run or wait. */
const HELD_MIB_MAX = 256;
/** The heap of one thread. */
const HEAP_MIB_MAX = 512;
/** The time of one call. The limits of `compose/` and of a transaction keep it to seconds. */
const CALL_MS_MAX = 120_000;
/** How long a thread waits for another call. Starting one takes longer than planning a small stack. */
const IDLE_MS = 30_000;

type Calls = typeof PLANNER & typeof PARSER;

export interface Planner {
  /** Runs a function of the planner, and throws its refusal. */
  call<K extends keyof Calls>(
    name: K,
    args: Parameters<Calls[K]>,
    signal: AbortSignal,
  ): Promise<ReturnType<Calls[K]>>;
  /**
   * Counts memory that a request keeps between calls, until the result is disposed.
   * @throws RequestError 429 if the requests together would keep too much
   */
  hold(bytes: number): Disposable;
}

export interface PlannerCall {
  readonly name: keyof Calls;
  readonly args: readonly unknown[];
}

export interface PlannerReply {
  readonly result?: unknown;
  readonly problems?: readonly Problem[];
  readonly refusal?: Pick<SwarmError, "code" | "message" | "details">;
}

function startThread(): Worker {
  const entry = import.meta.url.endsWith(".js") ? "./planner-entry.js" : "./planner-source.mjs";
  const resourceLimits = { maxOldGenerationSizeMb: HEAP_MIB_MAX };
  // A thread may still fail after its call was cancelled, and nobody waits for that error.
  return new Worker(new URL(entry, import.meta.url), { execArgv: [], resourceLimits }).on(
    "error",
    () => {},
  );
}

/**
 * Runs the planner in worker threads. Even in linear time, reading and comparing the largest files takes seconds, in
 * which the main thread would answer nothing.
 */
export class PlannerThreads implements Planner {
  readonly #clock: Clock;
  readonly #limit = new Limit(THREADS_MAX);
  /** The threads without a call, each with the timer that ends it. */
  readonly #idle = new Map<Worker, Cancel>();
  #calls = 0;
  #heldBytes = 0;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @throws RequestError 429 if too many calls wait */
  async call<K extends keyof Calls>(
    name: K,
    args: Parameters<Calls[K]>,
    signal: AbortSignal,
  ): Promise<ReturnType<Calls[K]>> {
    if (this.#calls >= THREADS_MAX + WAITING_MAX)
      throw tooBusy(
        `this manager is busy with ${this.#calls} other requests to plan or deploy stacks`,
      );
    this.#calls++;
    const { result, problems, refusal } = await this.#limit
      .run(() => this.#inThread({ name, args }, signal), signal)
      .finally(() => this.#calls--);
    if (problems) throw new ProblemsError(problems);
    if (refusal) throw new SwarmError(refusal.code, refusal.message, refusal);
    return result as ReturnType<Calls[K]>;
  }

  hold(bytes: number): Disposable {
    if (this.#heldBytes + bytes > HELD_MIB_MAX << 20)
      throw tooBusy(
        `this manager is busy with other requests to plan or deploy stacks, and keeps at most ${HELD_MIB_MAX} MiB of projects at once`,
      );
    this.#heldBytes += bytes;
    return { [Symbol.dispose]: () => void (this.#heldBytes -= bytes) };
  }

  close(): void {
    this.#isClosed = true;
    for (const thread of this.#idle.keys()) this.#end(thread);
  }

  async #inThread(call: PlannerCall, signal: AbortSignal): Promise<PlannerReply> {
    const [thread = startThread()] = this.#idle.keys();
    this.#claim(thread);
    const late = invalid(`planning took more than ${CALL_MS_MAX / 1000} s: ${SPLIT_ADVICE}`);
    using limit = deadline(this.#clock, CALL_MS_MAX, signal, late);
    try {
      thread.postMessage(call);
      const [reply] = await abortable(once(thread, "message"), limit.signal);
      if (this.#isClosed) this.#end(thread);
      else
        this.#idle.set(
          thread,
          this.#clock.after(IDLE_MS, () => this.#end(thread)),
        );
      return reply as PlannerReply;
    } catch (error) {
      this.#end(thread);
      if ((error as NodeJS.ErrnoException).code !== "ERR_WORKER_OUT_OF_MEMORY") throw error;
      throw invalid(`the stack needs more than ${HEAP_MIB_MAX} MiB of memory: ${SPLIT_ADVICE}`);
    }
  }

  #claim(thread: Worker): void {
    this.#idle.get(thread)?.();
    this.#idle.delete(thread);
  }

  #end(thread: Worker): void {
    this.#claim(thread);
    void thread.terminate();
  }
}
