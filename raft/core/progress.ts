import type { Config } from "./config.ts";
import { Inflights } from "./inflights.ts";
import type { EntryFetch, Id, ProgressState, ProgressView } from "./types.ts";

/** Limits of what may be in flight to one peer. */
export type WindowLimits = Pick<Config, "maxInflightMessages" | "maxInflightBytes">;

/**
 * What a leader knows of one peer's log, and what it may send next (Raft §5.3).
 *
 * Invariant: `match < next`. In probe state one append is in flight and `next` does not move; in replicate state
 * `next` advances with each send; in snapshot state no appends are sent.
 */
export class Progress {
  readonly id: Id;
  readonly inflights: Inflights;
  state: ProgressState = "probe";
  match = 0;
  next: number;
  isLearner: boolean;
  /** Whether the peer answered since the last CheckQuorum round. New peers count as active. */
  recentActive = true;
  /** Index of the snapshot under way; 0 = none. */
  pendingSnapshot = 0;
  /** No append is sent until an answer or a heartbeat response arrives. */
  flowPaused = false;
  /** The highest commit index sent to the peer; may fall when appends are lost. */
  sentCommit = 0;
  /** The commit index that the peer last reported; see `tellCommit`. */
  saidCommit = 0;
  /** The pending read of entries for the peer; no append is sent until it completes. */
  fetch: EntryFetch | null = null;
  /** The newest heartbeat round the peer answered, see read-queue.ts. */
  ackedRound = 0;
  /** When that round was sent, monotonic ms; −Infinity = never. */
  leaseStart = -Infinity;

  constructor(id: Id, next: number, isLearner: boolean, limits: WindowLimits) {
    this.id = id;
    this.next = next;
    this.isLearner = isLearner;
    this.inflights = new Inflights(limits.maxInflightMessages, limits.maxInflightBytes);
  }

  /** Resets everything known about the peer when a leadership begins. */
  restart(next: number): void {
    this.#enter("probe");
    this.match = 0;
    this.next = next;
    this.recentActive = false;
    this.sentCommit = 0;
    this.saidCommit = 0;
    this.ackedRound = 0;
    this.leaseStart = -Infinity;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.flowPaused = false;
    this.pendingSnapshot = 0;
    this.fetch = null;
    this.inflights.reset();
  }

  becomeProbe(): void {
    // After a delivered snapshot, probing continues after its index, whatever was known before.
    const next = this.state === "snapshot" ? this.pendingSnapshot + 1 : 0;
    this.#enter("probe");
    this.next = Math.max(this.match + 1, next);
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.sentCommit = index;
  }

  /** Whether no append may be sent now. */
  get paused(): boolean {
    return this.flowPaused || this.state === "snapshot" || this.fetch !== null;
  }

  /** Records an append of `count` entries that starts at `next`. */
  sentEntries(count: number, bytes: number): void {
    if (this.state === "replicate") {
      if (count > 0) {
        this.next += count;
        this.inflights.add(this.next - 1, bytes);
      }
      this.flowPaused = this.inflights.full;
    } else if (count > 0) {
      this.flowPaused = true;
    }
  }

  /** Whether sending `commit` could raise the peer's own commit index. */
  canRaiseCommit(commit: number): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  /** The peer reported `index` as committed. Answers may arrive out of order. */
  hasCommitted(index: number): void {
    this.saidCommit = Math.max(this.saidCommit, index);
  }

  /** The peer holds everything up to `index`. Returns whether that is new. */
  acknowledged(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.flowPaused = false;
    return true;
  }

  /**
   * The peer rejected the append that follows `rejected`; its log may agree up to `hint`. Returns false when the
   * rejection is stale. Never moves `next` to `match` or below.
   */
  rejected(rejected: number, hint: number): boolean {
    if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
    } else {
      if (this.next - 1 !== rejected) return false;
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
      this.flowPaused = false;
    }
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    return true;
  }

  view(): ProgressView {
    return {
      state: this.state,
      match: this.match,
      next: this.next,
      isLearner: this.isLearner,
      paused: this.paused,
      pendingSnapshot: this.pendingSnapshot,
      recentActive: this.recentActive,
      inflight: this.inflights.count,
      inflightBytes: this.inflights.bytes,
      inflightFull: this.inflights.full,
    };
  }
}
