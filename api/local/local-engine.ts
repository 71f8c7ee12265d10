import http, { type IncomingMessage, type ServerResponse } from "node:http";
import { connect } from "node:net";
import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import { abortable, onAbort } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { isErrnoException } from "../../lib/errno.ts";
import type { Logger } from "../../lib/log.ts";
import { readWhole } from "../../lib/read-whole.ts";
import {
  API_VERSION_MIN,
  parseVersion,
  withVersion,
  type ApiVersion,
  type VersionRange,
} from "../api-version.ts";
import { RequestError } from "../request-error.ts";
import { refuseUpgrade } from "../respond.ts";
import { EngineWatch, SilentEngineError } from "./engine-watch.ts";
import { noEngine, NoEngineError } from "./local-paths.ts";
import type { LocalCall, LocalReply, Passthrough } from "./passthrough.ts";

/** Maximum size of a reply that is read whole; lists of containers and networks are far smaller. */
const REPLY_BYTES_MAX = 32 * 1024 * 1024;

/** How long a reply about the swarm waits for the engine's part. */
export const GLANCE_MS = 3_000;
/** The shorter wait after the previous one timed out. */
export const GLANCE_AGAIN_MS = 250;
/** Timeout of swarmd's own calls to an engine that answers pings. Measuring or pruning volumes takes minutes. */
const CALL_MS = 30 * 60_000;

/** How long an idle connection to the engine is kept for reuse, and how many are kept. */
const IDLE_MS = 5_000;
const IDLE_CONNECTIONS_MAX = 4;

const NEVER = new AbortController().signal;

/** Headers that apply to a single connection (RFC 9110 §7.6.1), or that Node has already handled. */
const HOP_HEADERS = new Set(["connection", "keep-alive", "transfer-encoding", "expect"]);

/**
 * Keeps the engine from closing the connection right after its answer: Node may still be sending the request, and
 * would report a broken pipe instead of the answer. We close the connection, or keep it.
 */
const KEEP_ALIVE = "keep-alive";

function forwardable(raw: readonly string[]): string[] {
  const kept: string[] = [];
  for (let i = 0; i + 1 < raw.length; i += 2)
    if (!HOP_HEADERS.has((raw[i] ?? "").toLowerCase())) kept.push(raw[i] ?? "", raw[i + 1] ?? "");
  return kept;
}

/** The container engine behind a unix socket. Only swarmd's own reads share connections, because they can be repeated. */
export class LocalEngine implements Passthrough {
  readonly #host: string;
  readonly #path: string;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #watch: EngineWatch;
  readonly #agent = new http.Agent({
    keepAlive: true,
    timeout: IDLE_MS,
    maxFreeSockets: IDLE_CONNECTIONS_MAX,
  });
  /** Whether the last {@link glance} got no answer in time. */
  #wasLate = false;
  #version: ApiVersion | undefined;
  #oldestVersion: ApiVersion = API_VERSION_MIN;
  #builderVersion: string | undefined;
  /** The engine version for which the result of {@link greet} is valid. */
  #greeted: ApiVersion | undefined;

  /** @param host `unix:///path` */
  constructor(host: string, { clock, log }: { readonly clock: Clock; readonly log: Logger }) {
    this.#host = host;
    this.#path = host.replace(/^unix:\/\//, "");
    this.#log = log;
    this.#clock = clock;
    const ping = async (signal: AbortSignal): Promise<unknown> =>
      (await this.#response(this.#open({ method: "HEAD", path: "/_ping" }), "", signal)).resume();
    this.#watch = new EngineWatch(ping, clock);
  }

  get versions(): VersionRange | undefined {
    if (this.#version === undefined) return undefined;
    return { min: Math.min(this.#oldestVersion, this.#version), max: this.#version };
  }

  get builderVersion(): string | undefined {
    return this.#builderVersion;
  }

  async greet(signal: AbortSignal): Promise<void> {
    if (this.#greeted !== undefined && this.#greeted === this.#version) return;
    try {
      const ping = await this.#exchange({ method: "HEAD", path: "/_ping" }, signal);
      ping.resume();
      this.#builderVersion = ping.headers["builder-version"]?.toString();
      const { body } = await this.call({ method: "GET", path: "/version" }, signal);
      const { MinAPIVersion = "" } = (body ?? {}) as { readonly MinAPIVersion?: string };
      this.#oldestVersion = parseVersion(MinAPIVersion) ?? API_VERSION_MIN;
      this.#greeted = this.#version;
    } catch (error) {
      this.#log.debug({ err: error, host: this.#host }, "no container engine answers");
    }
  }

  async call(request: LocalCall, signal: AbortSignal): Promise<LocalReply> {
    const late = new SilentEngineError("the result of the request is unknown", "outcome-unknown");
    using limit = deadline(this.#clock, CALL_MS, signal, late);
    using guard = this.#watch.guard(limit.signal);
    return await abortable(readReply(await this.#exchange(request, guard.signal)), guard.signal);
  }

  async glance(path: string, signal: AbortSignal): Promise<LocalReply | "silent" | "none"> {
    const waitMs = this.#wasLate ? GLANCE_AGAIN_MS : GLANCE_MS;
    using limit = deadline(this.#clock, waitMs, signal);
    try {
      return await abortable(this.#read(path), limit.signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#log.debug({ err: error, path }, "a reply lacks the container engine's part");
      return error instanceof NoEngineError && this.#version === undefined ? "none" : "silent";
    }
  }

  /**
   * Continues after a short {@link glance} has given up. If the engine is merely slow and answers after all, the next
   * glance waits the full time again.
   */
  async #read(path: string): Promise<LocalReply> {
    using limit = deadline(this.#clock, GLANCE_MS, NEVER);
    try {
      const response = await this.#send({ method: "GET", path }, (upstream) =>
        this.#response(upstream, path, limit.signal),
      );
      return await readReply(response);
    } finally {
      this.#wasLate = limit.signal.aborted;
    }
  }

  async *stream(request: LocalCall, signal: AbortSignal): AsyncGenerator<Buffer> {
    const response = await this.#exchange(request, signal);
    if (response.statusCode !== 200) throw refusalOf(await readReply(response));
    yield* response as AsyncIterable<Buffer>;
  }

  async request(
    request: IncomingMessage,
    response: ServerResponse,
    signal: AbortSignal,
    body?: string,
  ): Promise<void> {
    await this.greet(signal);
    await this.#watch.refuseHung(signal);
    const upstream = http.request({
      socketPath: this.#path,
      method: request.method ?? "GET",
      path: this.#target(request.url ?? "/"),
      headers: [...forwardable(request.rawHeaders), "Connection", KEEP_ALIVE],
      agent: false,
    });
    const answered = this.#watched(upstream, request.url ?? "/", signal);
    if (body === undefined) request.pipe(upstream);
    else upstream.end(body);
    const reply = await answered;
    const headers = forwardable(reply.rawHeaders);
    response.writeHead(reply.statusCode ?? 502, reply.statusMessage ?? "", headers);
    response.flushHeaders();
    try {
      await pipeline(reply, response);
    } catch (error) {
      // One side disconnected, and the connection to the other side has been closed.
      this.#log.debug(
        { err: error, path: request.url },
        "a request to the container engine was interrupted",
      );
    }
  }

  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const upstream = connect({ path: this.#path, allowHalfOpen: true });
    const end = (): void => {
      socket.destroy();
      upstream.destroy();
    };
    upstream.on("error", (error) => {
      if (upstream.connecting || upstream.bytesRead === 0)
        refuseUpgrade(socket, this.#refusal(error, request.url ?? "/"));
      else end();
    });
    socket.once("error", end);
    socket.once("close", () => upstream.destroy());
    // End the socket before destroying it, because a slow client may not have read everything yet.
    upstream.once("close", () => socket.end(() => socket.destroy()));
    const guard = this.#watch.guard(NEVER);
    onAbort(guard.signal, () => upstream.destroy(guard.signal.reason as Error));
    for (const event of ["data", "close"]) upstream.once(event, () => guard[Symbol.dispose]());
    upstream.once("connect", () => {
      const { method = "GET", url = "/", rawHeaders } = request;
      const lines = [`${method} ${this.#target(url)} HTTP/1.1`];
      for (let i = 0; i + 1 < rawHeaders.length; i += 2)
        lines.push(`${rawHeaders[i]}: ${rawHeaders[i + 1]}`);
      upstream.write(`${lines.join("\r\n")}\r\n\r\n`);
      upstream.pipe(socket);
      pipeline(framedBody(request), upstream, { end: false }).then(() => {
        upstream.write(head);
        socket.pipe(upstream);
      }, end);
    });
  }

  /**
   * The path with the engine's supported version that is nearest to the client's. Until the engine has reported its
   * versions, the path has none, which means the newest.
   */
  #target(url: string): string {
    return this.versions ? withVersion(url, this.versions) : url.replace(/^\/v[\d.]+(?=\/)/, "");
  }

  async #exchange(call: LocalCall, signal: AbortSignal): Promise<IncomingMessage> {
    await this.#watch.refuseHung(signal);
    return this.#send(call, (upstream) => this.#watched(upstream, call.path, signal));
  }

  async #send(
    call: LocalCall,
    response: (upstream: http.ClientRequest) => Promise<IncomingMessage>,
  ): Promise<IncomingMessage> {
    const upstream = this.#open(call, call.method === "GET" && this.#agent);
    try {
      return await response(upstream);
    } catch (error) {
      // The engine may have closed the idle connection just then.
      if (!upstream.reusedSocket || !isErrnoException(error, "ECONNRESET", "EPIPE")) throw error;
      return response(this.#open(call));
    }
  }

  #open(
    { method, path, body, headers }: LocalCall,
    agent: http.Agent | false = false,
  ): http.ClientRequest {
    const text = typeof body === "string" ? body : body && JSON.stringify(body);
    const type: http.OutgoingHttpHeaders = text ? { "Content-Type": "application/json" } : {};
    const upstream = http.request({
      socketPath: this.#path,
      method,
      path: this.#target(path),
      headers: { Host: "docker", Connection: KEEP_ALIVE, ...type, ...headers },
      agent,
    });
    return upstream.end(text);
  }

  /** Like {@link #response}, but gives up if the engine hangs before the response begins. */
  async #watched(
    upstream: http.ClientRequest,
    url: string,
    signal: AbortSignal,
  ): Promise<IncomingMessage> {
    using guard = this.#watch.guard(NEVER);
    onAbort(guard.signal, () => upstream.destroy(guard.signal.reason as Error));
    return await this.#response(upstream, url, signal);
  }

  /** The beginning of the response. `signal` ends the request, and the response's body too. */
  #response(
    upstream: http.ClientRequest,
    url: string,
    signal: AbortSignal,
  ): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      upstream.once("response", (response) => {
        // Every reply contains the version, and the engine may have been upgraded.
        const said = parseVersion(String(response.headers["api-version"] ?? ""));
        this.#version = said ?? this.#version;
        resolve(response);
      });
      upstream.on("error", (error) => reject(this.#refusal(error, url)));
      const release = onAbort(signal, () => upstream.destroy(signal.reason as Error));
      upstream.once("close", release);
    });
  }

  /** Explains a failed connection and the next step; returns other errors unchanged. */
  #refusal(error: Error, url: string): Error {
    if (!isErrnoException(error, "ENOENT", "ECONNREFUSED", "EACCES", "ENOTSOCK")) return error;
    const what = error.code === "EACCES" ? "swarmd may not open" : "nothing answers on";
    const path = url.replace(/^\/v[\d.]+(?=\/)|\?.*$/g, "");
    const steps = "Start Docker there, or start swarmd with --docker-host";
    return noEngine(path, `${what} the Docker Engine's socket ${this.#host}. ${steps}`);
  }
}

async function readReply(response: IncomingMessage): Promise<LocalReply> {
  const tooLarge = (): Error => new RequestError(502, "the local engine's reply is too long");
  const text = (await readWhole(response, REPLY_BYTES_MAX, tooLarge)).toString();
  const { statusCode: status = 502 } = response;
  try {
    return { status, body: text === "" ? undefined : JSON.parse(text), text };
  } catch {
    // The reply comes from a proxy in front of the engine.
    const message = `a proxy blocks the container engine: ${status} ${http.STATUS_CODES[status] ?? ""}`;
    return { status: status < 400 ? 502 : status, body: { message: message.trimEnd() } };
  }
}

export function refusalOf({ status, body }: LocalReply): RequestError {
  const message = (body as { readonly message?: unknown } | undefined)?.message;
  return new RequestError(status, typeof message === "string" ? message : "refused");
}

/** The body of `request` as its headers announce it. Node has removed the framing of its chunks. */
async function* framedBody(request: IncomingMessage): AsyncIterable<Buffer | string> {
  if (request.headers["transfer-encoding"] === undefined) return yield* request;
  for await (const chunk of request as AsyncIterable<Buffer>)
    yield* [`${chunk.length.toString(16)}\r\n`, chunk, "\r\n"];
  yield "0\r\n\r\n";
}
