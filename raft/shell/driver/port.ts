import { messageOf, SwarmError, type ErrorCode, type ErrorDetails } from "../../../lib/errors.ts";
import type { HistogramCounts } from "../../../lib/histogram.ts";
import type { TlsMaterial } from "../../../proto/node-tls.ts";
import type { CommittedEntry, LogEnd, RaftMember, RaftStatus } from "../../index.ts";
import type { DataKey } from "../keys/data-cipher.ts";
import type { SnapshotContent, SnapshotKey } from "../snapshots/snapshot-store.ts";
import { withSourceLines } from "../../../lib/source-lines.ts";

/** A SwarmError as plain data, which survives structured cloning. */
export interface PortError {
  readonly code: ErrorCode;
  readonly message: string;
  readonly details: ErrorDetails;
  /** Where an unexpected error was thrown. */
  readonly stack?: string;
}

export function toPortError(error: unknown): PortError {
  if (!(error instanceof SwarmError)) {
    const stack = error instanceof Error ? withSourceLines(error.stack ?? "") : undefined;
    return { ...portError("internal", messageOf(error)), ...(stack && { stack }) };
  }
  const { code, message, details } = error;
  return { code, message, details };
}

export function fromPortError({ code, message, details, stack }: PortError): SwarmError {
  const error = new SwarmError(code, message, { details });
  if (stack) error.stack = stack;
  return error;
}

export function portError(code: ErrorCode, message: string): PortError {
  return { code, message, details: {} };
}

export type GroupCall =
  | {
      readonly method: "add-member";
      readonly member: Omit<RaftMember, "id" | "learner">;
    }
  | { readonly method: "remove-member"; readonly id: number }
  /** `to` 0 = the most up-to-date follower. */
  | { readonly method: "transfer"; readonly to: number };

/** The result of "add-member"; the other calls return null. */
export interface MemberAdded {
  readonly id: number;
  readonly members: readonly RaftMember[];
}

/** Messages from the host, which runs the state machine, to the driver. */
export type ToDriver =
  | {
      readonly kind: "propose";
      readonly id: number;
      readonly data: Uint8Array;
      readonly isUrgent?: boolean;
    }
  | { readonly kind: "read"; readonly id: number }
  | { readonly kind: "log-end"; readonly id: number }
  | { readonly kind: "log-writes"; readonly id: number }
  /** The state machine has applied everything up to `through`. */
  | { readonly kind: "applied"; readonly through: number }
  /** The state after `key.index` was captured and is being written to disk. */
  | { readonly kind: "captured"; readonly key: SnapshotKey }
  | { readonly kind: "saved"; readonly key: SnapshotKey; readonly content: SnapshotContent }
  /** There was no disk space for the last captured snapshot. */
  | { readonly kind: "not-saved"; readonly reason: string }
  | { readonly kind: "restored"; readonly key: SnapshotKey }
  | { readonly kind: "call"; readonly id: number; readonly call: GroupCall }
  | { readonly kind: "tls"; readonly tls: TlsMaterial }
  /** Changes when snapshots are taken; undefined restores the initial value. */
  | {
      readonly kind: "snapshots";
      readonly intervalEntries: number | undefined;
      readonly keepEntries: number | undefined;
    }
  /** Further writes are encrypted with the newest of these keys. */
  | { readonly kind: "keys"; readonly keys: readonly DataKey[] }
  /** Take a snapshot now, however little was applied since the last one. */
  | { readonly kind: "snapshot" }
  /** Shows that the host's event loop is alive. */
  | { readonly kind: "ping" }
  | { readonly kind: "stop" }
  /** End at once, as in a crash: without a transfer of leadership and without further writes. */
  | { readonly kind: "halt" };

/** Messages from the driver to the host, in order. */
export type FromDriver =
  | {
      readonly kind: "apply";
      readonly entries: readonly CommittedEntry[];
      /** For each entry, the id of the proposal that it confirms; 0 = a proposal of another node. */
      readonly proposals: readonly number[];
      /** Index and term of the last entry, including entries that do not go to the state machine. */
      readonly through: SnapshotKey;
      /** Whether the acknowledgement must be sent without delay. */
      readonly prompt: boolean;
    }
  | { readonly kind: "restore"; readonly key: SnapshotKey; readonly content: SnapshotContent }
  | { readonly kind: "take-snapshot" }
  | { readonly kind: "refused"; readonly ids: readonly number[]; readonly error: PortError }
  | { readonly kind: "readable"; readonly ids: readonly number[]; readonly index: number }
  | { readonly kind: "unreadable"; readonly ids: readonly number[]; readonly error: PortError }
  | { readonly kind: "status"; readonly status: RaftStatus }
  | { readonly kind: "log-end"; readonly id: number; readonly end: LogEnd }
  /** How long writes to the log have taken. */
  | { readonly kind: "log-writes"; readonly id: number; readonly times: HistogramCounts }
  | {
      readonly kind: "called";
      readonly id: number;
      readonly result: MemberAdded | null;
      readonly error: PortError | null;
    }
  /** The member has failed and must not be used any more. */
  | { readonly kind: "failed"; readonly error: PortError }
  | { readonly kind: "stopped" };

/** One end of the connection between host and driver: ordered, lossless, and delivered in a later turn. */
export interface Port<In, Out> {
  post(message: Out): void;
  /** Sends everything posted in this turn immediately. */
  flush(): void;
  /** Sets the listener, which is called with all messages that arrived in one turn. */
  onMessages(listener: (messages: readonly In[]) => void): void;
}

export type DriverPort = Port<ToDriver, FromDriver>;
export type HostPort = Port<FromDriver, ToDriver>;

/** Runs a task in a later turn of the event loop. */
export type Defer = (task: () => void) => void;
