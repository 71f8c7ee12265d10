import { Metadata, status, type ServiceError, type StatusObject } from "@grpc/grpc-js";
import {
  ERROR_CODES,
  failedPrecondition,
  isSwarmError,
  messageOf,
  SwarmError,
  unavailable,
  type ErrorCode,
  type ErrorDetails,
} from "../lib/errors.ts";

const CODE_KEY = "skep-code";
const DETAILS_KEY = "skep-details-bin";

/** The code for each gRPC status when the peer sent none of our codes. */
const FROM_STATUS: Readonly<Partial<Record<status, ErrorCode>>> = {
  [status.CANCELLED]: "cancelled",
  [status.INVALID_ARGUMENT]: "invalid",
  [status.DEADLINE_EXCEEDED]: "deadline",
  [status.NOT_FOUND]: "not-found",
  [status.ALREADY_EXISTS]: "exists",
  [status.PERMISSION_DENIED]: "denied",
  [status.UNAUTHENTICATED]: "unauthenticated",
  [status.RESOURCE_EXHAUSTED]: "exhausted",
  [status.FAILED_PRECONDITION]: "failed-precondition",
  [status.ABORTED]: "aborted",
  [status.OUT_OF_RANGE]: "invalid",
  [status.UNIMPLEMENTED]: "unimplemented",
  [status.UNAVAILABLE]: "unavailable",
};

/** Messages of grpc-js which mean that the peer was not reached. */
const UNREACHED =
  /^No connection established\. Last error: (?:Error: )?(.*)\. Resolution note: .*$/s;
const UNRESOLVED = /^Name resolution failed for target (?:dns:)?(\S+)$/;

/** The transport's message, without details that help only its developers. */
function plainly(text: string): string {
  const [, reason] = UNREACHED.exec(text) ?? [];
  if (reason !== undefined) return `no connection: ${reason === "null" ? "no answer" : reason}`;
  const [, addr] = UNRESOLVED.exec(text) ?? [];
  return addr === undefined ? text : `no connection: the name in ${addr} cannot be resolved`;
}

/** The gRPC status for `error`. Errors other than SwarmError are reported only as `internal`. */
export function toStatus(error: unknown): StatusObject {
  const metadata = new Metadata();
  if (!isSwarmError(error)) {
    metadata.set(CODE_KEY, "internal");
    return { code: status.INTERNAL, details: "internal error; see the manager's log", metadata };
  }
  metadata.set(CODE_KEY, error.code);
  metadata.set(DETAILS_KEY, Buffer.from(JSON.stringify(error.details)));
  return { code: ERROR_CODES[error.code].grpc, details: error.message, metadata };
}

/** The code that the peer sent; `internal` if it is unknown here. */
export function asErrorCode(name: string): ErrorCode {
  return name in ERROR_CODES ? (name as ErrorCode) : "internal";
}

/** Converts the error of a failed call to the SwarmError of the peer. */
export function fromStatus(error: Partial<ServiceError>): SwarmError {
  const named = error.metadata?.get(CODE_KEY)[0];
  const code: ErrorCode =
    typeof named === "string" && named in ERROR_CODES
      ? asErrorCode(named)
      : (FROM_STATUS[error.code ?? status.UNKNOWN] ?? "internal");
  const packed = error.metadata?.get(DETAILS_KEY)[0];
  const details: ErrorDetails = Buffer.isBuffer(packed) ? JSON.parse(packed.toString()) : {};
  // A message from the peer itself needs no explanation by the transport.
  const cause = typeof named === "string" ? {} : { cause: error };
  const message = plainly(error.details || messageOf(error));
  return new SwarmError(code, message, { details, ...cause });
}

/** Like {@link fromStatus}, for a user's request that was sent on to the leader. */
export function fromLeaderStatus(error: Partial<ServiceError>): SwarmError {
  const found = fromStatus(error);
  // Only errors of the transport have a cause. So here gRPC itself says that the leader lacks the method.
  if (found.code === "unimplemented" && found.cause)
    return failedPrecondition(
      "the leader runs an older version of swarmd, which cannot do this, so nothing was changed. Next: swarm upgrade",
      { details: { reason: "not-storable-yet" } },
    );
  if (found.code !== "unavailable" || !found.cause || found.message !== error.details) return found;
  const text =
    `the connection to the leader was lost (${found.message}). The request may or may not have taken effect, ` +
    "and a command in a task may still be running. Next: check the result, and repeat it if needed";
  return unavailable(text, { cause: error, details: { reason: "outcome-unknown" } });
}

/** Why a server could not bind its address. grpc-js passes on the errno only in its message. */
export function bindErrno(error: Error): "EADDRINUSE" | "EADDRNOTAVAIL" | undefined {
  return (["EADDRNOTAVAIL", "EADDRINUSE"] as const).find((errno) => error.message.includes(errno));
}
