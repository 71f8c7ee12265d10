import type { Writable } from "node:stream";
import {
  Client,
  connectivityState,
  Metadata,
  status,
  type CallOptions,
  type ChannelCredentials,
  type ChannelOptions,
  type ClientDuplexStream,
  type ClientReadableStream,
  type ClientUnaryCall,
  type ClientWritableStream,
} from "@grpc/grpc-js";
import type { Call, Caller } from "./call.ts";
import { WINDOW_BYTES } from "./window.ts";
import type { Method, RpcService } from "./method.ts";
import { fromLeaderStatus, fromStatus } from "./rpc-error.ts";
import { onAbort } from "../lib/abort.ts";
import { messageOf, SwarmError } from "../lib/errors.ts";

/** Maximum duration of a unary call if the caller does not set a shorter limit. */
const UNARY_DEADLINE_MS = 30_000;

/** Metadata keys with which a manager names the original caller of a forwarded call. */
export const FORWARDED = {
  nodeId: "skep-forwarded-node",
  role: "skep-forwarded-role",
  clusterId: "skep-forwarded-cluster",
  addr: "skep-forwarded-addr",
} as const;

/** Metadata keys for the person behind a forwarded call. These values may contain any characters. */
export const FORWARDED_WORDS = {
  person: "skep-forwarded-person-bin",
  rank: "skep-forwarded-rank-bin",
  team: "skep-forwarded-team-bin",
  verb: "skep-forwarded-verb-bin",
  traceparent: "skep-forwarded-traceparent-bin",
} as const;

export interface ClientOptions {
  /** `host:port`, or `unix:///path` */
  readonly addr: string;
  readonly credentials: ChannelCredentials;
  /** The expected name in the server's certificate. @default "swarm-manager" */
  readonly serverName?: string;
  /** Whether to name the original caller to the server, which accepts that only from managers. @default false */
  readonly forward?: boolean;
  /** Maximum duration of a unary call, milliseconds. @default 30000 */
  readonly deadlineMs?: number;
  /** Interval of HTTP/2 pings, which detect a dead peer, milliseconds. 0 = no pings. @default 5000 */
  readonly keepaliveMs?: number;
  /** How long the answer to a ping may take, milliseconds. @default 3000 */
  readonly pingTimeoutMs?: number;
  /** When it aborts, calls in progress fail as they do when the connection breaks, also after `close`. */
  readonly lost?: AbortSignal;
  readonly now: () => number;
}

function channelOptions(options: ClientOptions): ChannelOptions {
  return {
    "grpc.ssl_target_name_override": options.serverName ?? "swarm-manager",
    "grpc.default_authority": options.serverName ?? "swarm-manager",
    "grpc.keepalive_time_ms": options.keepaliveMs ?? 5_000,
    "grpc.keepalive_timeout_ms": options.pingTimeoutMs ?? 3_000,
    "grpc.keepalive_permit_without_calls": 1,
    "grpc.initial_reconnect_backoff_ms": 100,
    "grpc.min_reconnect_backoff_ms": 100,
    "grpc.max_reconnect_backoff_ms": 2_000,
    "grpc.max_receive_message_length": 16 << 20,
    "grpc.max_send_message_length": 16 << 20,
    "grpc-node.flow_control_window": WINDOW_BYTES,
    // Each client has its own connection, with its own credentials.
    "grpc.use_local_subchannel_pool": 1,
    "grpc.enable_retries": 0,
    "grpc.enable_channelz": 0,
    // Nodes and plugins are connected to directly, whatever `https_proxy` says.
    "grpc.enable_http_proxy": 0,
  };
}

function metadataOf(caller: Caller, forward: boolean): Metadata {
  const metadata = new Metadata();
  if (forward) {
    metadata.set(FORWARDED.nodeId, caller.nodeId);
    metadata.set(FORWARDED.role, caller.role);
    metadata.set(FORWARDED.clusterId, caller.clusterId);
    metadata.set(FORWARDED.addr, caller.addr);
    for (const word of ["person", "rank", "team", "verb", "traceparent"] as const) {
      const value = caller[word];
      if (value) metadata.set(FORWARDED_WORDS[word], Buffer.from(value));
    }
  }
  return metadata;
}

/** Resolves when `stream` can take more data or has ended. */
export function writable(stream: Writable): Promise<void> {
  return new Promise((resolve) => {
    const events = ["drain", "close", "error"] as const;
    const done = (): void => {
      for (const event of events) stream.off(event, done);
      resolve();
    };
    for (const event of events) stream.on(event, done);
  });
}

/** Writes the requests to the call, respecting back-pressure, then half-closes it. */
async function feed(
  stream: ClientWritableStream<unknown> | ClientDuplexStream<unknown, unknown>,
  requests: AsyncIterable<unknown>,
): Promise<void> {
  for await (const request of requests) {
    if (stream.destroyed) return;
    if (!stream.write(request)) await writable(stream);
  }
  stream.end();
}

/** Yields the server's messages. Errors become SwarmErrors. Leaving the loop cancels the call. */
async function* drain(
  stream: ClientReadableStream<unknown> | ClientDuplexStream<unknown, unknown>,
  signal: AbortSignal,
  errorOf: typeof fromStatus,
): AsyncIterable<unknown> {
  const release = onAbort(signal, () => stream.cancel());
  try {
    for await (const message of stream) yield message;
  } catch (error) {
    signal.throwIfAborted();
    throw errorOf(error as Error);
  } finally {
    release();
    stream.cancel();
    stream.on("error", () => {});
  }
}

/**
 * The error of a call that had no connection: `details.sent` is "no", so the caller may try another manager without
 * the risk of doing something twice.
 */
function unsent(error: Error): SwarmError {
  const { code, message, details } = fromStatus(error);
  return new SwarmError(code, message, { details: { ...details, sent: "no" }, cause: error });
}

export class RpcConnection {
  readonly addr: string;
  readonly #client: Client;
  readonly #options: ClientOptions;
  readonly #errorOf: typeof fromStatus;

  constructor(options: ClientOptions) {
    this.addr = options.addr;
    this.#options = options;
    this.#errorOf = options.forward ? fromLeaderStatus : fromStatus;
    this.#client = new Client(options.addr, options.credentials, channelOptions(options));
  }

  api<Api>(service: RpcService<Api>): Api {
    const api: Record<string, unknown> = {};
    for (const [key, method] of Object.entries(service.methods)) api[key] = this.#bind(method);
    return api as Api;
  }

  /** Whether the TLS handshake is done, and the peer has answered all pings since. */
  get isConnected(): boolean {
    return this.#client.getChannel().getConnectivityState(false) === connectivityState.READY;
  }

  /** Refuses new calls. Those in progress go on. */
  close(): void {
    this.#client.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** The peer that grpc-js reports for a call until a connection has taken it. */
  get #target(): string {
    return this.#client.getChannel().getTarget();
  }

  #endWhenLost(call: ClientUnaryCall): void {
    const { lost } = this.#options;
    if (!lost) return;
    const end = (): void => call.call?.cancelWithStatus(status.UNAVAILABLE, messageOf(lost.reason));
    call.once("status", onAbort(lost, end));
  }

  #bind(method: Method): (request: unknown, call: Call) => unknown {
    if (method.responseStream) return (request, call) => this.#stream(method, request, call);
    return (request, call) => this.#single(method, request, call);
  }

  #single(method: Method, request: unknown, call: Call): Promise<unknown> {
    const { path, requestSerialize, responseDeserialize } = method;
    const metadata = metadataOf(call.caller, this.#options.forward ?? false);
    const limit = this.#options.deadlineMs ?? UNARY_DEADLINE_MS;
    const options: CallOptions = method.requestStream
      ? {}
      : { deadline: this.#options.now() + limit };
    return new Promise((resolve, reject) => {
      let release: () => void = () => {};
      const done = (error: Error | null, value?: unknown): void => {
        release();
        if (!error) resolve(value);
        else if (call.signal.aborted) reject(call.signal.reason);
        else reject(make.getPeer() === this.#target ? unsent(error) : this.#errorOf(error));
      };
      const make = method.requestStream
        ? this.#client.makeClientStreamRequest(
            path,
            requestSerialize,
            responseDeserialize,
            metadata,
            options,
            done,
          )
        : this.#client.makeUnaryRequest(
            path,
            requestSerialize,
            responseDeserialize,
            request,
            metadata,
            options,
            done,
          );
      release = onAbort(call.signal, () => make.cancel());
      this.#endWhenLost(make);
      if (method.requestStream) {
        const stream = make as ClientWritableStream<unknown>;
        feed(stream, request as AsyncIterable<unknown>).catch(() => stream.cancel());
      }
    });
  }

  #stream(method: Method, request: unknown, call: Call): AsyncIterable<unknown> {
    const { path, requestSerialize, responseDeserialize } = method;
    const metadata = metadataOf(call.caller, this.#options.forward ?? false);
    if (!method.requestStream) {
      const stream = this.#client.makeServerStreamRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        metadata,
      );
      this.#endWhenLost(stream);
      return drain(stream, call.signal, this.#errorOf);
    }
    const stream = this.#client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      metadata,
    );
    this.#endWhenLost(stream);
    feed(stream, request as AsyncIterable<unknown>).catch(() => stream.cancel());
    return drain(stream, call.signal, this.#errorOf);
  }
}
