/**
 * The vocabulary of the Raft core: plain data, no behaviour.
 *
 * Terms, indexes and ids are JavaScript numbers that hold safe integers (0 … 2^53 − 1). Code that reads them from
 * the network or a disk must check that. Term 0, index 0 and id 0 mean "none".
 */

/** A member's id: random, above 0, never reused. 0 = none. */
export type Id = number;

export interface LogPoint {
  readonly index: number;
  readonly term: number;
}

/**
 * The meaning of an entry's data: bytes for the state machine, or an encoded {@link ConfChange}. An empty "normal"
 * entry marks the start of a leadership; state machines skip it.
 */
export type EntryType = "normal" | "conf-change";

/** One entry of the replicated log. Immutable; its `data` is shared, never copied. */
export interface Entry extends LogPoint {
  readonly type: EntryType;
  readonly data: Uint8Array;
}

/** The state that must survive a crash besides the entries. Saved as one atomic record. */
export interface HardState {
  readonly term: number;
  /** The member that got this node's vote in `term`; 0 = none. */
  readonly vote: Id;
  readonly commit: number;
}

/** A configuration as stored in snapshots. Every list is sorted ascending. */
export interface ConfState {
  readonly voters: readonly Id[];
  /** The old half of a joint configuration; empty when not joint. */
  readonly votersOutgoing: readonly Id[];
  readonly learners: readonly Id[];
  /** Voters of the old half that become learners when it is left. */
  readonly learnersNext: readonly Id[];
  /** Whether the leader leaves the joint configuration by itself once it is applied. */
  readonly autoLeave: boolean;
}

/** Identity of a snapshot. Its contents are transferred outside the core. */
export interface SnapshotMeta extends LogPoint {
  /** The configuration at `index`, not a later one. */
  readonly confState: ConfState;
}

/** How a change of several voters passes through a joint configuration (Raft §4.3). */
export type ConfTransition =
  /** Simple if at most one voter changes; otherwise joint and left automatically. */
  | "auto"
  /** Always joint, left automatically. */
  | "implicit"
  /** Always joint; left by an empty change that the operator proposes. */
  | "explicit";

export interface ConfChangeStep {
  readonly type: "add-voter" | "add-learner" | "remove" | "update";
  /** With 0 the step does nothing. */
  readonly id: Id;
}

/** A configuration change. Without steps and with "auto", it leaves the joint configuration. */
export interface ConfChange {
  readonly transition: ConfTransition;
  readonly steps: readonly ConfChangeStep[];
  /** Opaque to the core; for example, the members' addresses. */
  readonly context: Uint8Array;
}

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

/** The volatile part of the state: reported but not saved. */
export interface SoftState {
  /** 0 when no leader is known. */
  readonly lead: Id;
  readonly role: Role;
}

/** Why a proposal was refused. In each case it is certainly not in the log. */
export type DropReason =
  | "no-leader"
  /** Another node leads; see `ProposeResult.lead`. */
  | "not-leader"
  | "transferring"
  | "uncommitted-limit"
  /** This leader is no longer a member. */
  | "removed"
  /** An earlier configuration change has not been applied yet. */
  | "conf-pending"
  /** The change leaves a configuration that is not joint, or changes one that is. */
  | "joint-mismatch"
  /** The change could not be applied; for example, it removes all voters. */
  | "conf-invalid"
  /** One entry is larger than `Config.maxEntryBytes`. */
  | "too-large";

/** Where a proposal was appended: `index` and `term` of its last entry. Otherwise, why it was refused. */
export type ProposeResult =
  | { readonly ok: true; readonly term: number; readonly index: number }
  /** Both are 0 when it was forwarded to the leader: the outcome is not reported (only with `forwardProposals`). */
  | { readonly ok: true; readonly term: 0; readonly index: 0 }
  | { readonly ok: false; readonly reason: DropReason; readonly lead: Id };

/** The result of handling a message. Any result but "ok" means that nothing changed. */
export type StepResult =
  | "ok"
  /** A response from an id without a progress here, usually a removed member. */
  | "peer-not-found"
  /** A type that only this node itself may send. */
  | "local-message"
  /** Wrong addressee, or a number that is not a safe integer. */
  | "malformed"
  /** A forwarded proposal that this node refused. */
  | DropReason;

/** Permission to serve a read once the state machine has applied `index`. */
export interface ReadState {
  /** The id given to `readIndex`. */
  readonly id: number;
  /** The leader's commit index when the read arrived. */
  readonly index: number;
}

/** A read that failed; it may be requested again. */
export interface ReadFailure {
  readonly id: number;
  readonly reason:
    | "no-leader"
    | "leader-changed"
    /** Forwarded to the leader, which did not answer within an election timeout. */
    | "timeout"
    /** Too many reads are waiting already (`READS_MAX`). */
    | "overloaded";
}

/**
 * Entries that the log view does not have in memory. The driver reads [lo, hi) (at least one entry, at most
 * `maxBytes`) and passes them with this same object to `RaftCore.entriesFetched`. A newer fetch with the same `to`
 * replaces an older one.
 */
export interface EntryFetch {
  /** The follower that needs the entries; this node's own id when they are to be applied. */
  readonly to: Id;
  readonly lo: number;
  readonly hi: number;
  readonly maxBytes: number;
}

/** How a leader replicates to one peer. */
export type ProgressState =
  /** It is unknown where the logs agree: one append at a time. */
  | "probe"
  /** Appends are pipelined within the window. */
  | "replicate"
  /** The peer is being sent a snapshot; apart from heartbeats nothing else is sent. */
  | "snapshot";

/** What the leader knows of one peer. */
export interface ProgressView {
  readonly state: ProgressState;
  /** The highest index known to be durable on the peer. */
  readonly match: number;
  /** The next index to send; always above `match`. */
  readonly next: number;
  readonly isLearner: boolean;
  /** Whether no append may be sent now. */
  readonly paused: boolean;
  /** Index of the snapshot under way; 0 = none. */
  readonly pendingSnapshot: number;
  /** Whether the peer answered since the last CheckQuorum round. */
  readonly recentActive: boolean;
  /** Number of appends sent and not acknowledged. */
  readonly inflight: number;
  readonly inflightBytes: number;
  readonly inflightFull: boolean;
}

/** A copy of the whole state, made on request; not for the hot path. */
export interface Status extends HardState, SoftState {
  readonly id: Id;
  readonly applied: number;
  readonly lastIndex: number;
  /** The configuration in force, which is the applied one. */
  readonly config: ConfState;
  /** Ascending by id; empty unless this node leads. */
  readonly progress: readonly { readonly id: Id; readonly view: ProgressView }[];
  /** Target of a transfer in progress; 0 = none. */
  readonly transferee: Id;
  /** Monotonic ms until which a lease read may be served; 0 = no lease. */
  readonly leaseUntil: number;
  /** Bytes of entries proposed here and not yet applied. */
  readonly uncommittedBytes: number;
  /** On a leader: no configuration change is in progress above this index. */
  readonly pendingConfIndex: number;
}

/**
 * The stable log as the core reads it: everything that the storage worker has confirmed, including the base of a
 * snapshot. Calls are synchronous and cheap. The terms of all retained entries are always known; older entries may
 * have to be fetched.
 */
export interface LogView {
  /** Index of the first retained entry; one above the snapshot or compaction point. */
  firstIndex(): number;
  /** Index of the last entry; `firstIndex() - 1` when there is none. */
  lastIndex(): number;
  /** Term of entry `index`, for `firstIndex() - 1 <= index <= lastIndex()`. */
  term(index: number): number;
  /**
   * Entries [lo, hi), `firstIndex() <= lo < hi <= lastIndex() + 1`: at least one, and as many as fit in `maxBytes`
   * by `entryBytes` of entry-size.ts. Null when they are not in memory; the core will then request a fetch.
   */
  entries(lo: number, hi: number, maxBytes: number): readonly Entry[] | null;
  /**
   * The newest snapshot that can be sent, at or above `firstIndex() - 1`; null when there is none at the moment:
   * the core asks again later.
   */
  snapshot(): SnapshotMeta | null;
}

/** The state that a node starts with, read from disk; `confState` is the one at `applied`. */
export interface Boot {
  readonly hardState: HardState;
  readonly confState: ConfState;
  /** The last index that the state machine has applied. Entries up to it are not handed out again. */
  readonly applied: number;
}
