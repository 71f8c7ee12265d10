import type { ErrorReason } from "./error-reasons.ts";

export type { ErrorReason };

/** gRPC status codes (https://grpc.io/docs/guides/status-codes/), defined here to avoid importing grpc. */
const GRPC = {
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  UNAUTHENTICATED: 16,
} as const;

interface Row {
  /** gRPC status that represents the code between nodes. */
  readonly grpc: number;
  /** HTTP status of the engine's answer, the same as Docker's. */
  readonly http: number;
  /** Exit status of the command line. */
  readonly exit: number;
  /** Whether the same call may succeed later without any change by the caller. */
  readonly retry: boolean;
}

/** The table of all error codes: code → gRPC status → HTTP status → exit status. */
export const ERROR_CODES = {
  /** The request is malformed or breaks a validation rule. */
  invalid: { grpc: GRPC.INVALID_ARGUMENT, http: 400, exit: 1, retry: false },
  /** A named object does not exist. */
  "not-found": { grpc: GRPC.NOT_FOUND, http: 404, exit: 1, retry: false },
  /** A unique name, lease or member is taken. */
  exists: { grpc: GRPC.ALREADY_EXISTS, http: 409, exit: 1, retry: false },
  /** The object changed since the version the caller read. Docker answers 500 with this text. */
  "out-of-sequence": { grpc: GRPC.UNKNOWN, http: 500, exit: 1, retry: false },
  /** The cluster's state forbids the operation now. */
  "failed-precondition": { grpc: GRPC.FAILED_PRECONDITION, http: 400, exit: 1, retry: false },
  /** The caller's certificate lacks the role, or the token is wrong. */
  denied: { grpc: GRPC.PERMISSION_DENIED, http: 403, exit: 1, retry: false },
  /** The caller presented no usable identity. */
  unauthenticated: { grpc: GRPC.UNAUTHENTICATED, http: 401, exit: 1, retry: false },
  /** This manager does not lead; `details.leader` holds the leader's address when known. */
  "not-leader": { grpc: GRPC.UNAVAILABLE, http: 503, exit: 1, retry: true },
  /** No leader can be elected; Docker answers 500 with its text. */
  "no-leader": { grpc: GRPC.UNKNOWN, http: 500, exit: 1, retry: true },
  /** A peer or a component cannot be reached at the moment. */
  unavailable: { grpc: GRPC.UNAVAILABLE, http: 503, exit: 1, retry: true },
  /** The outcome is unknown or the work was aborted. Retry only idempotent calls. */
  aborted: { grpc: GRPC.ABORTED, http: 500, exit: 1, retry: true },
  /** A limit was reached: queue, message size, rate. */
  exhausted: { grpc: GRPC.RESOURCE_EXHAUSTED, http: 503, exit: 1, retry: true },
  /** A watcher fell behind its buffer and must start from a new snapshot. */
  lagged: { grpc: GRPC.OUT_OF_RANGE, http: 500, exit: 1, retry: true },
  /** The deadline passed before the work was done. */
  deadline: { grpc: GRPC.DEADLINE_EXCEEDED, http: 504, exit: 1, retry: true },
  /** The caller cancelled the call. */
  cancelled: { grpc: GRPC.CANCELLED, http: 499, exit: 130, retry: false },
  /** The API has this feature, but swarmd does not support it. */
  unimplemented: { grpc: GRPC.UNIMPLEMENTED, http: 501, exit: 1, retry: false },
  /** A bug or damaged state. */
  internal: { grpc: GRPC.INTERNAL, http: 500, exit: 1, retry: false },
} as const satisfies Record<string, Row>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** Additional data of an error; strings only, so that they can be passed between processes unchanged. */
export type ErrorDetails = Readonly<Record<string, string>> & { readonly reason?: ErrorReason };

interface SwarmErrorOptions {
  readonly details?: ErrorDetails;
  readonly cause?: unknown;
}

/**
 * The error for every expected failure. `message` is a sentence for people: the cause, then the next step if there
 * is one. Programs must use `code` and `details`, never the text.
 */
export class SwarmError extends Error {
  override readonly name = "SwarmError";
  readonly code: ErrorCode;
  readonly details: ErrorDetails;

  constructor(code: ErrorCode, message: string, options: SwarmErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.details = options.details ?? {};
  }
}

/** Whether `error` is a {@link SwarmError}, with one of `codes` if any are given. */
export function isSwarmError(error: unknown, ...codes: ErrorCode[]): error is SwarmError {
  return error instanceof SwarmError && (codes.length === 0 || codes.includes(error.code));
}

/** A handler for `catch` that returns `fallback` if {@link isSwarmError} holds, and rethrows other errors. */
export function onCode<const T>(fallback: T, ...codes: ErrorCode[]): (error: unknown) => T {
  return (error) => {
    if (isSwarmError(error, ...codes)) return fallback;
    throw error;
  };
}

export function hasReason(error: unknown, ...reasons: ErrorReason[]): error is SwarmError {
  return isSwarmError(error) && reasons.some((reason) => reason === error.details.reason);
}

/** Runs `check`. A refusal that names no field gets `field` in its details, and `value` for an entry of a list. */
export function inField<T>(field: string, check: () => T, value?: string): T {
  try {
    return check();
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw new SwarmError(error.code, error.message, {
      details: { field, ...(value && { value }), ...error.details },
      cause: error.cause,
    });
  }
}

/** The error for input that is malformed or breaks a rule. */
export function invalid(message: string, options?: SwarmErrorOptions): SwarmError {
  return new SwarmError("invalid", message, options);
}

/** The error for an operation that the present state does not allow. */
export function failedPrecondition(message: string, options?: SwarmErrorOptions): SwarmError {
  return new SwarmError("failed-precondition", message, options);
}

/** The error for a peer or component that cannot be reached now. Callers may retry. */
export function unavailable(message: string, options?: SwarmErrorOptions): SwarmError {
  return new SwarmError("unavailable", message, options);
}

/** The error for an object that does not exist, in Docker's words. */
export function noSuchObject(kind: string, name: string): SwarmError {
  const details = { reason: "no-such-object", kind, name } as const;
  return new SwarmError("not-found", `${kind} ${name} not found`, { details });
}

/** Whether the same call may succeed later. Unknown errors are not retried. */
export function isRetryable(error: unknown): boolean {
  return error instanceof SwarmError && ERROR_CODES[error.code].retry;
}

export function exitStatus(error: unknown): number {
  return error instanceof SwarmError ? ERROR_CODES[error.code].exit : 1;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
