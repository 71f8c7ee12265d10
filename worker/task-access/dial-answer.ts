import type { Duplex } from "node:stream";
import { finished } from "node:stream/promises";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { write } from "../../lib/stream-write.ts";
import type { AccessInput, AccessOutput } from "../../proto/generated.ts";
import type { TaskAccess } from "../runtime/task-access.ts";
import type { Answer } from "./answer.ts";

/** One TCP connection to a port of a task; each direction can be closed separately. */
export class DialAnswer implements Answer {
  readonly #port: number;
  readonly #taskAccess: () => TaskAccess;
  readonly #signal: AbortSignal;
  readonly #socket = Promise.withResolvers<Duplex | null>();
  #begun = false;

  /** @param taskAccess finds the task; throws if it is not on this node */
  constructor(port: number, taskAccess: () => TaskAccess, signal: AbortSignal) {
    this.#port = port;
    this.#taskAccess = taskAccess;
    this.#signal = signal;
  }

  async *outputs(): AsyncIterable<AccessOutput> {
    const socket = await this.#connect();
    yield { kind: "started", started: true };
    try {
      // The default iterator would destroy the socket at the end, and with it the other direction.
      const chunks = socket.iterator({ destroyOnReturn: false });
      for await (const data of chunks) yield { kind: "stdout", stdout: data as Uint8Array };
      yield { kind: "end", end: true };
      await finished(socket, { signal: this.#signal });
    } catch (cause) {
      this.#signal.throwIfAborted();
      throw new SwarmError("aborted", "the connection to the task broke", { cause });
    }
  }

  async take(input: AccessInput): Promise<void> {
    const socket = await this.#socket.promise;
    if (!socket) return;
    if (input.kind === "data") await write(socket, input.data, this.#signal);
    else if (input.kind === "end") socket.end();
    else throw invalid("a connection takes data only");
  }

  async close(): Promise<void> {
    if (!this.#begun) this.#socket.resolve(null);
    (await this.#socket.promise)?.destroy();
  }

  async #connect(): Promise<Duplex> {
    this.#begun = true;
    try {
      const socket = await this.#taskAccess().dial(this.#port, this.#signal);
      // Reads and writes report the error.
      socket.on("error", () => {});
      this.#socket.resolve(socket);
      return socket;
    } catch (error) {
      this.#socket.resolve(null);
      throw error;
    }
  }
}
