import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import type { VersionRange } from "../api-version.ts";

export interface LocalCall {
  readonly method: string;
  /** Includes the query; the version is optional. */
  readonly path: string;
  /** Sent as JSON; a string is sent unchanged. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

export interface LocalReply {
  readonly status: number;
  /** The parsed body; undefined when there was none. */
  readonly body: unknown;
  /** The body as the engine sent it. */
  readonly text?: string;
}

/**
 * The local container engine. Requests that do not concern the swarm are passed to it unchanged; responses about
 * both are composed from its replies. Every call throws a `RequestError` with the next step while no engine
 * answers, or when it hangs.
 */
export interface Passthrough {
  /** The API versions that the engine supports; undefined until they are known. */
  readonly versions: VersionRange | undefined;
  /** The builder that the engine prefers, from its ping; undefined until it is known. */
  readonly builderVersion: string | undefined;
  /** Asks the engine for its version if it is not known yet. Never throws. */
  greet(signal: AbortSignal): Promise<void>;
  /** Answers one request of a client. `body` is the part already read, undefined if nothing was read. */
  request(
    request: IncomingMessage,
    response: ServerResponse,
    signal: AbortSignal,
    body?: string,
  ): Promise<void>;
  /** Takes over a connection that requested an upgrade (attach, exec, session). */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void;
  /** Calls the engine and reads the whole reply, JSON or nothing. */
  call(request: LocalCall, signal: AbortSignal): Promise<LocalReply>;
  /**
   * Reads the engine's part of a reply about the swarm, with a short timeout. Returns `none` if this swarmd has never
   * found an engine, and `silent` for any other failure.
   */
  glance(path: string, signal: AbortSignal): Promise<LocalReply | "silent" | "none">;
  /** Requests a stream from the engine. It ends when `signal` aborts. */
  stream(request: LocalCall, signal: AbortSignal): AsyncIterable<Buffer>;
}
