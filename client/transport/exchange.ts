import http from "node:http";
import type { Duplex, Readable } from "node:stream";
import { onAbort } from "../../lib/abort.ts";
import { sleep, systemClock } from "../../lib/clock.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { pinOf } from "../../contract/token-text.ts";
import type { Certificates } from "./certificates.ts";
import type { Endpoint } from "./endpoint.ts";
import { refused, unreachable } from "./errors.ts";
import { ERROR_HEADER, LEADERLESS_HEADER, TEAM_HEADER } from "../../contract/api/extensions.ts";
import type { ServerVersion } from "../../contract/api/types.ts";
import { ReleaseCheck } from "./release-check.ts";
import type { Call, ApiStreams } from "../api.ts";

const ERROR_BYTES_MAX = 64 * 1024;

/** The longest time that a call spends in the pauses that a busy server asks for. */
const BUSY_WAIT_MAX_MS = 60_000;

/** Options for a connection that becomes a stream: each side can end its direction and keep reading. */
const OWN_CONNECTION = { agent: false, allowHalfOpen: true } as const;

export interface Target {
  readonly endpoint: Endpoint;
  readonly certificates: Certificates | undefined;
  /** Opens the connection for one request. @default connects to the endpoint */
  readonly connect?: () => Duplex;
  /** Keeps the connections of `connect` for further requests. @default each is used once */
  readonly agent?: http.Agent;
  /** Called when a manager that knows no leader answers a request. */
  readonly onLeaderless?: (() => void) | undefined;
}

/** The server's response: a body to read, or the connection itself when the request was an upgrade. */
type Exchange =
  | { readonly kind: "response"; readonly body: Readable }
  | { readonly kind: "upgrade"; readonly socket: Duplex };

/** Reads a whole body as text, and drops what exceeds `bytesMax`. */
export function textOf(body: Readable, bytesMax = Number.POSITIVE_INFINITY): Promise<string> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let size = 0;
    body.on("data", (chunk: Buffer) => {
      if (size < bytesMax) chunks.push(chunk);
      size += chunk.byteLength;
    });
    body.once("end", () => resolve(Buffer.concat(chunks).toString()));
    body.once("error", reject);
  });
}

function pathOf({ path, query = {} }: Call): string {
  const pairs = Object.entries(query).flatMap(([key, value]): [string, string][] =>
    value === undefined ? [] : [[key, String(value)]],
  );
  return pairs.length === 0 ? path : `${path}?${new URLSearchParams(pairs).toString()}`;
}

function optionsOf({ endpoint }: Target): http.RequestOptions {
  return endpoint.kind === "tcp"
    ? { host: endpoint.host, port: endpoint.port }
    : { socketPath: endpoint.path };
}

/** The HTTP client for this connection. The one for TLS is loaded only when it is needed. */
async function open(target: Target, options: http.RequestOptions): Promise<http.ClientRequest> {
  const { certificates, connect, agent } = target;
  if (agent && options.agent !== false) return http.request({ ...options, agent });
  if (connect) return http.request({ ...options, agent: undefined, createConnection: connect });
  const all = { ...optionsOf(target), ...options };
  if (!certificates) return http.request(all);
  const { default: https } = await import("node:https");
  const { token, ...files } = certificates;
  // A token may pin the swarm's CA by its fingerprint. The server is then verified even with
  // NODE_TLS_REJECT_UNAUTHORIZED=0, which CI jobs set for other programs.
  const strict = pinOf(token ?? "") !== "" && { rejectUnauthorized: true };
  const request = https.request({ ...all, ...files, ...strict });
  if (token !== undefined) request.setHeader("Authorization", `Bearer ${token}`);
  return request;
}

/**
 * Sends a request and resolves when the response begins. `isUpgrade` asks for the connection itself. `signal`
 * aborts the request, and the response body too. Rejects with a {@link SwarmError} for every unsuccessful response.
 */
async function exchange(
  target: Target,
  call: Call,
  signal: AbortSignal,
  onReply: (headers: http.IncomingHttpHeaders) => void,
  isUpgrade = false,
): Promise<Exchange> {
  signal.throwIfAborted();
  const { endpoint } = target;
  const body = call.body === undefined ? "" : JSON.stringify(call.body);
  const request = await open(target, {
    method: call.method,
    path: pathOf(call),
    headers: {
      // Without it, managers would refuse this client (api/unsupported-clients.ts).
      "User-Agent": "swarm",
      ...(body === "" ? {} : { "Content-Type": "application/json" }),
      ...(call.method === "GET" ? {} : { "Content-Length": String(Buffer.byteLength(body)) }),
      ...(endpoint.team && { [TEAM_HEADER]: encodeURIComponent(endpoint.team) }),
      ...call.headers,
      ...(isUpgrade ? { Connection: "Upgrade", Upgrade: "tcp" } : {}),
    },
    ...(isUpgrade ? OWN_CONNECTION : {}),
  });
  return new Promise((resolve, reject) => {
    const fail = (error: unknown): void => reject(signal.aborted ? signal.reason : error);
    const release = onAbort(signal, () => request.destroy());
    request.once("close", release);
    request.on("error", (error) => fail(unreachable(endpoint, error)));
    request.once("response", (response) => {
      onReply(response.headers);
      const status = response.statusCode ?? 0;
      const isSuccess = status >= 200 && status < 300;
      if (isSuccess && LEADERLESS_HEADER.toLowerCase() in response.headers) target.onLeaderless?.();
      if (isSuccess) return resolve({ kind: "response", body: response });
      const header = response.headers[ERROR_HEADER.toLowerCase()]?.toString();
      textOf(response, ERROR_BYTES_MAX).then((text) => fail(refused(status, text, header)), fail);
    });
    request.once("upgrade", (_response, socket, head) => {
      const stop = onAbort(signal, () => socket.destroy());
      socket.once("close", stop);
      if (head.length > 0) socket.unshift(head);
      resolve({ kind: "upgrade", socket });
    });
    request.end(body);
  });
}

function unexpected({ method, path }: Call): SwarmError {
  return new SwarmError("internal", `unexpected response from the server to ${method} ${path}`);
}

/** Sends calls to `target`. `signal` aborts them, and their streams too. */
export function streamsOf(
  target: Target,
  signal: AbortSignal,
): ApiStreams & { readonly release: ReleaseCheck } {
  const release = new ReleaseCheck(
    target.endpoint.url,
    async () =>
      JSON.parse(await textOf(await stream({ method: "GET", path: "/version" }))) as ServerVersion,
  );
  const checked = async (call: Call, isUpgrade = false): Promise<Exchange> => {
    await release.check(call.path);
    for (let waitedMs = 0; ;) {
      let retryAfter: string | undefined;
      const onReply = (headers: http.IncomingHttpHeaders): void => {
        release.noteReply(headers);
        retryAfter = headers["retry-after"];
      };
      try {
        return await exchange(target, call, signal, onReply, isUpgrade);
      } catch (error) {
        // The server's age may be why it has refused the request.
        await release.check(call.path);
        // Status 429 means that the call has had no effect. Without a number of seconds, the pause is NaN.
        const pauseMs = Math.max(1, Number(retryAfter)) * 1_000;
        waitedMs += pauseMs;
        if (!isSwarmError(error, "exhausted") || !(waitedMs <= BUSY_WAIT_MAX_MS)) throw error;
        await sleep(systemClock, pauseMs, signal);
      }
    }
  };
  const stream = async (call: Call): Promise<Readable> => {
    const answer = await checked(call);
    if (answer.kind === "response") return answer.body;
    answer.socket.destroy();
    throw unexpected(call);
  };
  return {
    release,
    stream,
    upgrade: async (call) => {
      const answer = await checked(call, true);
      if (answer.kind === "upgrade") return answer.socket;
      answer.body.destroy();
      throw unexpected(call);
    },
  };
}
