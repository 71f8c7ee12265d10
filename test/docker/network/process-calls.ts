import type { ChildProcess, SendHandle } from "node:child_process";
import type { EventEmitter } from "node:events";
import { isSwarmError, messageOf, SwarmError, type ErrorCode } from "../../../lib/errors.ts";

/** Functions that a process serves to another one, by name: each takes one plain value, and may take a socket. */
export type Calls = Readonly<Record<string, (input: never, handle?: never) => unknown>>;

/** One end of the channel between two processes: a child process with an `ipc` descriptor, or `process` in it. */
type Channel = ChildProcess | NodeJS.Process;

/** Maximum number of calls that wait for an answer. */
const WAITING_MAX = 10_000;

type Message =
  | { readonly kind: "call"; readonly id: number; readonly name: string; readonly input: unknown }
  | { readonly kind: "done"; readonly id: number; readonly output: unknown }
  | {
      readonly kind: "failed";
      readonly id: number;
      readonly code: ErrorCode;
      readonly message: string;
    };

interface Waiting {
  readonly resolve: (output: unknown) => void;
  readonly reject: (error: SwarmError) => void;
}

/**
 * Calls between two processes, in both directions, each answered independently. Messages arrive in the order in which
 * they were sent. `Theirs` are the calls of the other process.
 */
export class ProcessCalls<Theirs extends Calls> {
  readonly #channel: Channel;
  readonly #own: Calls;
  readonly #waiting = new Map<number, Waiting>();
  #lastId = 0;

  constructor(channel: Channel, own: Calls = {}) {
    this.#channel = channel;
    this.#own = own;
    const events: EventEmitter = channel;
    events.on("message", (message: Message, handle: unknown) => this.#take(message, handle));
  }

  /**
   * Throws what the called function throws, as a {@link SwarmError}; `unavailable` if the other process has ended.
   * @param handle a socket or server that the other process takes over
   */
  call<K extends keyof Theirs & string>(
    name: K,
    input: Parameters<Theirs[K]>[0],
    handle?: SendHandle,
  ): Promise<Awaited<ReturnType<Theirs[K]>>> {
    if (this.#waiting.size >= WAITING_MAX)
      return Promise.reject(new SwarmError("exhausted", "too many calls wait for a process"));
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, {
        resolve: (output) => resolve(output as Awaited<ReturnType<Theirs[K]>>),
        reject,
      });
      this.#send({ kind: "call", id, name, input }, handle);
    });
  }

  /** Fails all pending calls. Call it when the other process has ended. */
  end(reason: string): void {
    for (const { reject } of this.#waiting.values()) reject(new SwarmError("unavailable", reason));
    this.#waiting.clear();
  }

  #take(message: Message, handle: unknown): void {
    if (message.kind === "call") {
      void this.#serve(message, handle);
      return;
    }
    const waiting = this.#waiting.get(message.id);
    this.#waiting.delete(message.id);
    if (message.kind === "done") waiting?.resolve(message.output);
    else waiting?.reject(new SwarmError(message.code, message.message));
  }

  async #serve(
    { id, name, input }: Extract<Message, { kind: "call" }>,
    handle: unknown,
  ): Promise<void> {
    try {
      const output: unknown = await this.#own[name]?.(input as never, handle as never);
      this.#send({ kind: "done", id, output });
    } catch (error) {
      const code = isSwarmError(error) ? error.code : "internal";
      this.#send({ kind: "failed", id, code, message: messageOf(error) });
    }
  }

  #send(message: Message, handle?: SendHandle): void {
    // If the other process has ended, its `exit` or `disconnect` reports it.
    this.#channel.send?.(message, handle, {}, (error: Error | null) => {
      if (!error || message.kind !== "call") return;
      this.#waiting.get(message.id)?.reject(new SwarmError("unavailable", error.message));
      this.#waiting.delete(message.id);
    });
  }
}
