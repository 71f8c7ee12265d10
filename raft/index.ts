/**
 * The public interface of consensus: all that the manager sees. Entries are opaque bytes, which nothing here
 * interprets.
 */
import type { HistogramCounts } from "../lib/histogram.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import type { LogPoint } from "./core/types.ts";

/** A voting or learning member of the configuration. */
export interface RaftMember {
  /** Random, below 2^53, never reused. */
  readonly id: number;
  /** The swarm node that runs the member. */
  readonly nodeId: string;
  /** `host:port` of its Raft port, for its peers. */
  readonly addr: string;
  /** `host:port` of its control port; clients get this address when the member leads. */
  readonly controlAddr: string;
  /** Receives the log but does not count in quorums. */
  readonly learner: boolean;
}

export interface RaftMemberStatus extends RaftMember {
  /** Whether the last contact succeeded; always true for this node itself. */
  readonly reachable: boolean;
}

export type RaftRole = "follower" | "pre-candidate" | "candidate" | "leader";

/** A consistent view of the node. */
export interface RaftStatus {
  readonly id: number;
  readonly term: number;
  readonly role: RaftRole;
  /** 0 when no leader is known. */
  readonly leaderId: number;
  readonly commit: number;
  readonly applied: number;
  /**
   * The term in which this node leads *and* has applied an entry of that term, so that its state machine holds
   * everything ever committed; 0 otherwise.
   */
  readonly leading: number;
  /** Sorted by id. */
  readonly members: readonly RaftMemberStatus[];
  /** Whether this node was removed from the configuration and must stop. */
  readonly removed: boolean;
  /**
   * Whether its log lacks entries that it has acknowledged, because its disk was rolled back, as to a snapshot. It then
   * neither votes nor answers, and has to be replaced by a new member.
   * @default false
   */
  readonly hasLostEntries?: boolean;
  /**
   * Whether it has committed entries that the leader lacks, because another disk went back in time. It then takes no part
   * either, but keeps its state, which may be the only copy of those entries. @default false
   */
  readonly hasOtherEntries?: boolean;
  /**
   * Whether it is still applying the entries that were committed when it started, or the first ones of a new member. Its
   * state machine then has a state of the past. @default false
   */
  readonly isReplaying?: boolean;
}

/** A committed entry, delivered exactly once per run, in index order, without gaps. */
export interface CommittedEntry extends LogPoint {
  readonly data: Uint8Array;
}

/** The replicated state. All methods are called from one loop, never concurrently. */
export interface StateMachine {
  /** Applies a batch in order. Must be deterministic, and throws only on a broken invariant. */
  apply(entries: readonly CommittedEntry[]): void;
  /**
   * Returns the state after the last applied entry as a stream of chunks. The state is captured before the call
   * returns; later entries may be applied while it is being encoded.
   */
  snapshot(): AsyncIterable<Uint8Array>;
  /** Replaces the whole state by a snapshot that was taken at `index`. */
  restore(index: number, chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

/** The last durable entry. */
export interface LogEnd extends LogPoint {
  /** Where the log begins. Earlier entries are only in the snapshot. */
  readonly firstIndex: number;
  readonly commit: number;
}

/** How long a member's work has taken since it was opened. */
export interface RaftLatencies {
  /** From a proposal of this node until it is applied here. */
  readonly commit: HistogramCounts;
  /** A write to the log, until it is durable. */
  readonly logWrite: HistogramCounts;
  /** Taking a snapshot, until it is durable. */
  readonly snapshot: HistogramCounts;
}

/** The position of a proposal in the log. */
export type Proposed = LogPoint;

export interface RaftNode {
  readonly id: number;
  /** `host:port` for the peers: the advertised host with the bound port. */
  readonly addr: string;
  /**
   * Appends `data` if this node leads. Resolves after the local state machine has applied it, in index order across
   * calls.
   * @param isUrgent whether it is accepted while the disk is nearly full
   * @throws SwarmError `not-leader` (certainly not applied; `details.leader` = control address),
   *   `exhausted` (uncommitted limit, full disk), `aborted` (leadership was lost: the outcome is unknown)
   */
  propose(data: Uint8Array, signal?: AbortSignal, isUrgent?: boolean): Promise<Proposed>;
  /**
   * Resolves once this node has applied everything that was committed anywhere in the cluster at the time of the
   * call (linearizable read, Raft §6.4). Works on leaders and followers.
   * @throws SwarmError `no-leader`, `aborted`
   */
  readBarrier(signal: AbortSignal): Promise<number>;
  status(): RaftStatus;
  /** The end of this member's log. Works without a leader. */
  logEnd(signal: AbortSignal): Promise<LogEnd>;
  latencies(signal: AbortSignal): Promise<RaftLatencies>;
  /**
   * Yields the current status immediately, then after every change of role, term, leader, `leading`, members or
   * reachability. Intermediate states may be skipped.
   */
  watchStatus(signal: AbortSignal): AsyncIterable<RaftStatus>;
  /**
   * Adds a member (as a learner, promoted once it has caught up), or updates the addresses of the one with the same
   * `nodeId`. Only on the leader.
   * @returns the member's id and all members, for the joining node to start with
   */
  addMember(
    member: { readonly nodeId: string; readonly addr: string; readonly controlAddr: string },
    signal: AbortSignal,
  ): Promise<{ readonly id: number; readonly members: readonly RaftMember[] }>;
  /**
   * Removes a member; only on the leader. A leader that is to remove itself transfers leadership and rejects with
   * `not-leader`: the next leader removes it.
   * @throws SwarmError `failed-precondition` when the remaining reachable voters are no quorum
   */
  removeMember(id: number, signal: AbortSignal): Promise<void>;
  /** Transfers leadership to the most up-to-date reachable voter, or to `to`. */
  transferLeadership(signal: AbortSignal, to?: number): Promise<void>;
  /** Replaces the certificates of the peer port and of outgoing connections. */
  updateTls(tls: TlsMaterial): void;
  /**
   * Locks the state directory with a 32-byte key-encryption key, which is needed to open it from then on
   * (autolock). Null removes the lock. The change is durable when the promise resolves. Locking also replaces the
   * data key, because the old one was stored in clear.
   */
  setLock(kek: Uint8Array | null): void;
  /**
   * Sets the number of entries after which a snapshot is taken, and the number of entries kept before it for slow
   * members; undefined = as when the member was opened.
   */
  setSnapshots(settings: {
    readonly intervalEntries: number | undefined;
    readonly keepEntries: number | undefined;
  }): void;
  /** Stops the member; a leader transfers leadership first. Everything acknowledged is durable. */
  stop(): Promise<void>;
  /**
   * Resolves when the member has stopped. Rejects with the error that ended it (a failed disk, a broken invariant).
   * The process must then end: the member cannot be started again in it.
   */
  closed(): Promise<void>;
}
