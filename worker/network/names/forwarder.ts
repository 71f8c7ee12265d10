import { createSocket } from "node:dgram";
import { isIPv6 } from "node:net";
import { onAbort } from "../../../lib/abort.ts";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { deadline } from "../../../lib/deadline.ts";
import { localSockets, type Sockets } from "../../sockets.ts";
import {
  emptyResponse,
  isTruncated,
  Rcode,
  rcodeOf,
  withId,
  type Question,
  isResponseTo,
  TCP_BYTES_MAX,
} from "./core/message.ts";
import { Quota } from "./quota.ts";
import { messagesFrom, withLength } from "./tcp-framing.ts";

/** Total timeout across all resolvers; less than the five seconds that most clients wait. */
const ANSWER_WITHIN_MS = 4_500;
/** Maximum resolvers tried, as in other DNS clients. */
const RESOLVERS_MAX = 3;
/** Queries that may wait for resolvers: in total, and for each task. Further ones fail at once. */
const WAITING_MAX = { all: 1_000, each: 100 };
/** Response codes after which the next resolver is tried. */
const NO_HELP: ReadonlySet<number> = new Set([
  Rcode.SERVER_FAILURE,
  Rcode.NOT_IMPLEMENTED,
  Rcode.REFUSED,
]);

export interface ForwardedQuery {
  readonly query: Buffer;
  readonly question: Question;
  /** Address of the task that asks. */
  readonly client: string;
  /** The query came by TCP, so the response may have any length. */
  readonly isStream: boolean;
}

export class Forwarder {
  readonly #modules: BaseModules;
  readonly #quota = new Quota(WAITING_MAX);

  constructor(modules: BaseModules) {
    this.#modules = modules;
  }

  /**
   * Returns the first useful response of a resolver, unchanged; otherwise the last response, or SERVFAIL if no
   * resolver answers. Throws only the signal's reason.
   */
  async forward(
    forwarded: ForwardedQuery,
    resolvers: readonly Resolver[],
    ask: AskResolver,
    signal: AbortSignal,
  ): Promise<Buffer> {
    const { query, question, client } = forwarded;
    let response = emptyResponse(query, Rcode.SERVER_FAILURE, question);
    if (!this.#quota.take(client)) {
      this.#modules.log.debug({ client }, "too many queries wait for resolvers");
      return response;
    }
    try {
      const tried = resolvers.slice(0, RESOLVERS_MAX);
      for (const resolver of tried) {
        const withinMs = ANSWER_WITHIN_MS / tried.length;
        const answer = await this.#ask(forwarded, { resolver, ask, withinMs }, signal);
        if (answer) response = answer;
        if (answer && !NO_HELP.has(rcodeOf(answer))) break;
      }
      return withId(response, query.readUInt16BE(0));
    } finally {
      this.#quota.release(client);
    }
  }

  /** The response of one resolver; undefined if it does not answer in time, or cannot be reached. */
  async #ask(
    { query, isStream }: ForwardedQuery,
    { resolver, ask, withinMs }: { resolver: Resolver; ask: AskResolver; withinMs: number },
    signal: AbortSignal,
  ): Promise<Buffer | undefined> {
    const { clock, random, log } = this.#modules;
    using limit = deadline(clock, withinMs, signal);
    const sent = withId(query, random.int(2 ** 16));
    try {
      const response = await ask(sent, resolver, false, limit.signal);
      // A UDP client cannot accept a longer response either, and will retry over TCP.
      if (!isStream || !isTruncated(response)) return response;
      return await ask(sent, resolver, true, limit.signal);
    } catch (error) {
      signal.throwIfAborted();
      log.debug({ resolver: resolver.address, err: error }, "a resolver does not answer");
      return undefined;
    }
  }
}

export interface Resolver {
  readonly address: string;
  readonly port: number;
}

/** Sends a query to a resolver, by TCP or UDP, and returns its response. Throws if there is none. */
export type AskResolver = (
  query: Buffer,
  resolver: Resolver,
  isStream: boolean,
  signal: AbortSignal,
) => Promise<Buffer>;

export const askDirectly: AskResolver = (query, resolver, isStream, signal) =>
  isStream ? askByTcp(query, resolver, localSockets, signal) : askByUdp(query, resolver, signal);

/**
 * Queries a resolver by UDP from a random port. Messages that do not answer the query are ignored. Throws if the
 * resolver cannot be reached, or the signal's reason.
 */
function askByUdp(
  query: Buffer,
  { address, port }: Resolver,
  signal: AbortSignal,
): Promise<Buffer> {
  const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
  let release = (): void => {};
  const response = new Promise<Buffer>((resolve, reject) => {
    release = onAbort(signal, () => reject(signal.reason));
    socket.on("error", reject);
    socket.on("message", (message) => {
      if (isResponseTo(message, query)) resolve(message);
    });
    // A connected socket receives only from that address and port, and reports a closed port as an error.
    socket.on("connect", () => {
      if (!signal.aborted) socket.send(query, (error) => error && reject(error));
    });
    socket.connect(port, address);
  });
  return response.finally(() => {
    release();
    socket.close();
  });
}

/** Queries a resolver by TCP. Throws if the connection breaks, or ends without a response. */
export async function askByTcp(
  query: Buffer,
  { address, port }: Resolver,
  sockets: Sockets,
  signal: AbortSignal,
): Promise<Buffer> {
  const socket = await sockets.connect({ host: address, port }, signal);
  const release = onAbort(signal, () => socket.destroy());
  try {
    socket.write(withLength(query));
    for await (const message of messagesFrom(socket, TCP_BYTES_MAX))
      if (isResponseTo(message, query)) return message;
    throw new Error("the resolver closed the connection");
  } finally {
    release();
    socket.destroy();
  }
}
