import { Agent } from "node:http";
import { inspect } from "node:util";
import type Docker from "dockerode";
import { abortable } from "../../../lib/abort.ts";
import {
  isSwarmError,
  messageOf,
  SwarmError,
  unavailable,
  onCode,
  type ErrorCode,
} from "../../../lib/errors.ts";

/** The client reads this variable before its options, and related ones only if this one is set. */
const CLIENT_VARIABLE = "DOCKER_HOST";

/**
 * Opens a client of the engine at `dockerHost`, `unix:///path` or `tcp://host:port`. `DOCKER_HOST` and related
 * variables are ignored: they are meant for the commands of the user who started swarmd.
 */
export async function openEngineClient(dockerHost: string): Promise<Docker> {
  // Loaded on demand, as it is by far the largest dependency.
  const { Client } = await import("./dockerode.ts");
  const url = new URL(dockerHost);
  // Engine 20.10 answers on kept connections while it shuts down, so the containers that it stops would seem to fail.
  // The requests still ask for keep-alive: after `Connection: close`, an engine does not notice that a pull is cancelled.
  const http = { agent: new Agent({ keepAlive: true }) };
  http.agent.keepSocketAlive = (): boolean => false;
  // The client formats every request for its debug log, even if that is off. That must not include all open sockets.
  Object.assign(http.agent, { [inspect.custom]: (): string => "Agent" });
  const previous = process.env[CLIENT_VARIABLE];
  delete process.env[CLIENT_VARIABLE];
  try {
    if (url.protocol === "unix:") return new Client({ socketPath: url.pathname, ...http });
    return new Client({ protocol: "http", host: url.hostname, port: url.port || "2375", ...http });
  } finally {
    if (previous !== undefined) process.env[CLIENT_VARIABLE] = previous;
  }
}

/** Error codes by the engine's HTTP status. The engine uses 500 for most failures. */
const CODES: Readonly<Record<number, ErrorCode>> = {
  // Not modified: the container was already started or stopped.
  304: "failed-precondition",
  400: "invalid",
  401: "denied",
  403: "denied",
  404: "not-found",
  408: "unavailable",
  409: "exists",
  429: "exhausted",
  501: "unimplemented",
  // Sent by a proxy in front of the engine; the engine itself uses 503.
  502: "unavailable",
  503: "unavailable",
  504: "unavailable",
};

/**
 * Codes of system errors (`ECONNREFUSED`, `EMFILE`) and of truncated answers (`HPE_…`), which mean that the engine
 * could not be reached. Node's own `ERR_…` codes report errors of the caller.
 */
const UNREACHABLE = /^(?:E(?!RR_)|HPE_)/;

/** Messages of an engine that is temporarily short of resources, whatever the request was. The same words in a path do not count. */
const SHORTAGE =
  /(?:^|: )(?:too many open files|resource temporarily unavailable|cannot allocate memory|no buffer space available)/i;

/** Prefix that the client adds to the engine's message if the answer contains nothing else. */
const CLIENT_PREFIX = /^\(HTTP code \d+\) [\w ]+ - /;

/** The fields that are used from dockerode's errors. */
interface EngineFailure {
  readonly code?: unknown;
  readonly statusCode?: number;
  readonly json?: { readonly message?: string };
}

/**
 * Converts an error of the engine's client, with the engine's own message if there is one. An engine that cannot be
 * reached is `unavailable`, which is retried: it may be restarting.
 */
export function fromEngine(error: unknown): SwarmError {
  if (error instanceof SwarmError) return error;
  const { statusCode, json, code: cause } = error as EngineFailure;
  if (statusCode === undefined && typeof cause === "string" && UNREACHABLE.test(cause))
    return unavailable(`the Docker Engine cannot be reached: ${messageOf(error)}`, {
      cause: error,
    });
  const code = CODES[statusCode ?? 500] ?? "internal";
  const message = json?.message ?? messageOf(error).replace(CLIENT_PREFIX, "").trim();
  const unexplained = `the Docker Engine failed with status ${statusCode ?? "unknown"}, and gave no reason. See its log`;
  return new SwarmError(code, message || unexplained, { cause: error });
}

/** Whether a client error is a response from the engine. After any other, the request may have been carried out. */
export function isEngineAnswer(error: unknown): boolean {
  return ((error as EngineFailure).statusCode ?? 0) >= 400;
}

/** Whether the engine failed because it is short of resources, and may succeed in a moment. */
export function isShortage(error: unknown): boolean {
  return isSwarmError(error, "internal") && SHORTAGE.test(error.message);
}

/**
 * Calls the engine and converts its errors to SwarmErrors. When `signal` aborts, rejects at once with its reason;
 * the engine may still carry out the request.
 */
export async function engineCall<T>(call: () => Promise<T>, signal: AbortSignal): Promise<T> {
  signal.throwIfAborted();
  try {
    return await abortable(call(), signal);
  } catch (error) {
    signal.throwIfAborted();
    throw fromEngine(error);
  }
}

/** Like {@link engineCall}, but resolves to undefined if the object does not exist. */
export function engineCallIfFound<T>(
  call: () => Promise<T>,
  signal: AbortSignal,
): Promise<T | undefined> {
  return engineCall(call, signal).catch(onCode(undefined, "not-found"));
}

/** The version of an engine, which determines what it supports. */
export interface EngineApi {
  /** The engine's own version, for messages. */
  readonly version: string;
  /** Minor version of the newest API version 1 that it supports; every call uses that version. */
  readonly minor: number;
}

export async function askApi(docker: Docker, signal: AbortSignal): Promise<EngineApi> {
  const { ApiVersion, Version: version } = await engineCall(() => docker.version(), signal);
  const [major = 0, minor = 0] = ApiVersion.split(".").map(Number);
  return { version, minor: major > 1 ? Infinity : minor };
}
