import type { Acknowledgements } from "./quorum.ts";
import type { Tracker } from "./tracker.ts";
import type { Id } from "./types.ts";

/** Maximum number of waiting reads: all of them on a leader, the forwarded ones on a follower. */
export const READS_MAX = 100_000;

/** A read that is not confirmed yet. */
export interface PendingRead {
  /** The requester's id of the read. */
  readonly id: number;
  /** The requester: this node or a follower. */
  readonly from: Id;
  /** The commit index when the read arrived. */
  readonly index: number;
  /** The first heartbeat round whose answers prove that this node was still leader after the read arrived. */
  readonly round: number;
}

/**
 * Reads during one leadership (Raft §6.4). Heartbeat broadcasts are numbered. A read is confirmed when a quorum has
 * answered a broadcast that was sent after the read arrived. Requesters' ids play no part in this, so duplicate and
 * late answers cannot confirm a newer read, and one broadcast confirms all reads before it.
 */
export class ReadQueue implements Acknowledgements {
  readonly #self: Id;
  readonly #tracker: Tracker;
  #round = 0;
  #pending: PendingRead[] = [];
  /** Reads that arrived before anything was committed in this term, in order. */
  #early: { readonly id: number; readonly from: Id }[] = [];

  constructor(self: Id, tracker: Tracker) {
    this.#self = self;
    this.#tracker = tracker;
  }

  /** The newest broadcast's number. */
  get round(): number {
    return this.#round;
  }

  /** Numbers the next broadcast. */
  nextRound(): number {
    this.#round++;
    return this.#round;
  }

  /** Whether a read waits for a broadcast that has not been sent yet. */
  get needsBroadcast(): boolean {
    return (this.#pending.at(-1)?.round ?? 0) > this.#round;
  }

  /** Whether no further read is accepted. */
  get full(): boolean {
    return this.#pending.length + this.#early.length >= READS_MAX;
  }

  add(id: number, from: Id, index: number): void {
    this.#pending.push({ id, from, index, round: this.#round + 1 });
  }

  /** Postpones a read until the leader has committed an entry of its term. */
  postpone(id: number, from: Id): void {
    this.#early.push({ id, from });
  }

  takePostponed(): readonly { readonly id: number; readonly from: Id }[] {
    if (this.#early.length === 0) return this.#early;
    const early = this.#early;
    this.#early = [];
    return early;
  }

  acked(id: Id): number {
    if (id === this.#self) return Infinity;
    return this.#tracker.progress(id)?.ackedRound ?? 0;
  }

  /** Takes the reads that a quorum has confirmed, oldest first. */
  takeConfirmed(): readonly PendingRead[] {
    if (this.#pending.length === 0) return [];
    const reached = this.#tracker.reached(this);
    let count = 0;
    while (count < this.#pending.length && this.#pending[count]!.round <= reached) count++;
    return count === 0 ? [] : this.#pending.splice(0, count);
  }

  /** Drops all reads when the leadership ends. Returns the ids of this node's own. */
  reset(): readonly number[] {
    const own: number[] = [];
    for (const { id, from } of this.#early) if (from === this.#self) own.push(id);
    for (const { id, from } of this.#pending) if (from === this.#self) own.push(id);
    this.#early = [];
    this.#pending = [];
    this.#round = 0;
    return own;
  }
}
