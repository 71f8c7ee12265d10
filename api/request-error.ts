import {
  ERROR_CODES,
  isSwarmError,
  type ErrorCode,
  type ErrorDetails,
  SwarmError,
} from "../lib/errors.ts";
import type { RouteKey } from "../contract/routes/table.ts";
import { DOCKER_TEXTS } from "../model/docker-texts.ts";
import { ERROR_HEADER } from "../contract/api/extensions.ts";

/**
 * A refusal by the HTTP layer itself. Its message is sent unchanged, while errors of the control API are formatted
 * like gRPC errors. Unlike a `SwarmError`, it has an HTTP status instead of a code: 413 and 502, for example, have none.
 */
export class RequestError extends Error {
  override readonly name = "RequestError";
  readonly status: number;
  readonly details: ErrorDetails;

  constructor(status: number, message: string, details: ErrorDetails = {}) {
    super(message);
    this.status = status;
    this.details = details;
  }
}

export function badRequest(message: string, details?: ErrorDetails): RequestError {
  return new RequestError(400, message, details);
}

export function forbidden(message: string, details?: ErrorDetails): RequestError {
  return new RequestError(403, message, details);
}

/** Refuses a request for now, before it has had any effect. The reply says when to repeat it. */
export function tooBusy(message: string): RequestError {
  return new RequestError(429, `${message}: try again later`, { reason: "overloaded" });
}

const RETRY_AFTER_S = 1;

/** The routes whose work continues after their time limit. */
const LATE_TEXTS: Readonly<Partial<Record<RouteKey, string>>> = {
  "POST /swarm/join":
    "Timeout was reached before node joined. The attempt to join the swarm will continue in the " +
    `background. Use the "docker info" command to see the current swarm status of your node.`,
  "POST /skep/v1/managers":
    "no manager of this node's swarm has answered there yet. The node keeps trying, and its tasks keep running.",
  "POST /skep/v1/addresses":
    "this node has not reached a manager from its new address yet. It keeps trying, and its tasks keep running. " +
    "If the managers have moved too: swarm rejoin HOST:PORT",
};

/** The error with which a request to the route `key` is aborted when its time limit expires. */
export function lateError(key: RouteKey): Error {
  const text = LATE_TEXTS[key];
  if (text === undefined) return new SwarmError("deadline", "context deadline exceeded");
  return new RequestError(503, text, { reason: "work-continues" });
}

/** Docker's names for the error codes of its control plane. Codes without a name get no prefix. */
const GRPC_NAMES: Readonly<Partial<Record<ErrorCode, string>>> = {
  invalid: "InvalidArgument",
  exists: "AlreadyExists",
  "out-of-sequence": "Unknown",
  "failed-precondition": "FailedPrecondition",
  denied: "PermissionDenied",
  "no-leader": "Unknown",
  deadline: "DeadlineExceeded",
  unimplemented: "Unimplemented",
};

/** Texts that clients recognise, used in place of our own messages. */
const KNOWN_TEXTS: Readonly<Partial<Record<ErrorCode, string>>> = {
  "out-of-sequence": DOCKER_TEXTS.outOfSequence,
  "no-leader": DOCKER_TEXTS.noLeader,
};

/** The beginning of a message that is formatted like a gRPC error. Errors in plain text lack it. */
export const GRPC_PREFIX = /^rpc error: code = \w+ desc = /;

/** The status and message that a client gets for `error`. Unknown errors show no detail. */
export function toHttpError(error: unknown): { readonly status: number; readonly message: string } {
  if (error instanceof RequestError) return { status: error.status, message: error.message };
  if (!isSwarmError(error))
    return { status: 500, message: "internal error; see the log of swarmd" };
  const text = KNOWN_TEXTS[error.code] ?? error.message;
  const name = GRPC_NAMES[error.code];
  return {
    status: ERROR_CODES[error.code].http,
    message: name ? `rpc error: code = ${name} desc = ${text}` : text,
  };
}

/** A longer value, such as a name from a request's body, is left out of the header. */
const DETAIL_CHARS_MAX = 256;

export function detailsOf(error: unknown): ErrorDetails {
  if (isSwarmError(error)) return { ...error.details, code: error.code };
  return error instanceof RequestError ? error.details : {};
}

/** The headers with the machine-readable form of `error`. Other details stay in swarmd. */
export function errorHeader(error: unknown): Readonly<Record<string, string>> {
  const details = detailsOf(error);
  const sent = new URLSearchParams();
  for (const key of ["code", "reason", "kind", "name", "field", "service", "other"])
    if (details[key] && details[key].length <= DETAIL_CHARS_MAX) sent.set(key, details[key]);
  if (sent.size === 0) return {};
  const retry = details.reason === "overloaded" && { "Retry-After": String(RETRY_AFTER_S) };
  return { [ERROR_HEADER]: sent.toString(), ...retry };
}

/** Converts an error of the local node rather than the cluster: same status, but not formatted like a gRPC error. */
export function nodeError(error: unknown): unknown {
  if (!isSwarmError(error)) return error;
  return new RequestError(ERROR_CODES[error.code].http, error.message, detailsOf(error));
}

export function throwNodeError(error: unknown): never {
  throw nodeError(error);
}
