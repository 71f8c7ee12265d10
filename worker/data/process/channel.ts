/** Calls between two processes, in both directions. Arguments and results are copied. */
import { isSwarmError, messageOf, SwarmError } from "../../../lib/errors.ts";
import type { ErrorCode, ErrorDetails } from "../../../lib/errors.ts";

/**
 * An error as it is sent. A copied `Error` would lose its class and code, by which callers tell a full disk from a
 * damaged backup.
 */
interface Failure {
  readonly message: string;
  readonly stack: string | undefined;
  readonly swarm?: { readonly code: ErrorCode; readonly details: ErrorDetails };
  /** Such as the `code` and `errno` of an error of the operating system. */
  readonly fields?: object;
}

export type Message = { readonly id: number } & (
  | { readonly kind: "call"; readonly name: string; readonly args: readonly unknown[] }
  | { readonly kind: "result"; readonly result: unknown }
  | { readonly kind: "failure"; readonly failure: Failure }
);

type Calls<T> = Record<keyof T, (...args: never[]) => unknown>;

function failureOf(error: unknown): Failure {
  const text = { message: messageOf(error), stack: (error as Error | undefined)?.stack };
  if (isSwarmError(error)) return { ...text, swarm: { code: error.code, details: error.details } };
  const fields = Object.entries(error ?? {}).filter(([key]) => key === "code" || key === "errno");
  return { ...text, fields: Object.fromEntries(fields) };
}

function errorOf({ message, stack, swarm, fields }: Failure): Error {
  const error = swarm ? new SwarmError(swarm.code, message, swarm) : new Error(message);
  return Object.assign(error, fields, { stack });
}

export class Channel<Own extends Calls<Own>, Other extends Calls<Other>> {
  readonly #own: Own;
  readonly #send: (message: Message) => void;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;
  #closedBy: Error | undefined;

  /** @param own the functions that the other process can call */
  constructor(own: Own, send: (message: Message) => void) {
    this.#own = own;
    this.#send = send;
  }

  /** Whether a call of this process waits for its result. */
  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  async call<K extends keyof Other & string>(
    name: K,
    ...args: Parameters<Other[K]>
  ): Promise<Awaited<ReturnType<Other[K]>>> {
    if (this.#closedBy) throw this.#closedBy;
    const [id, reply] = [++this.#lastId, Promise.withResolvers<unknown>()];
    this.#send({ id, kind: "call", name, args });
    this.#waiting.set(id, reply);
    return (await reply.promise) as Awaited<ReturnType<Other[K]>>;
  }

  receive(message: Message): void {
    const { id } = message;
    if (message.kind === "call") {
      Promise.try(() => Reflect.apply(this.#own[message.name as keyof Own], null, message.args))
        .then((result: unknown) => this.#send({ id, kind: "result", result }))
        .catch((error: unknown) => this.#send({ id, kind: "failure", failure: failureOf(error) }));
      return;
    }
    if (message.kind === "result") this.#waiting.get(id)?.resolve(message.result);
    else this.#waiting.get(id)?.reject(errorOf(message.failure));
    this.#waiting.delete(id);
  }

  /** Rejects all present and later calls. */
  close(reason: Error): void {
    this.#closedBy ??= reason;
    for (const { reject } of this.#waiting.values()) reject(reason);
    this.#waiting.clear();
  }
}
