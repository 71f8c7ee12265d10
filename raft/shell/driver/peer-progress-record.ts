import type { Message } from "../../core/message.ts";
import type { RaftCore } from "../../core/raft-core.ts";
import type { Id, Status } from "../../core/types.ts";
import type { LogStore } from "../log/log-store.ts";

/**
 * A term and a committed index that a member had on its disk. Neither ever falls, unless that disk is rolled back, as
 * to a snapshot.
 */
export interface Mark {
  readonly term: number;
  readonly index: number;
}

export type SavedMarks = readonly (readonly [Id, Mark])[];

/** Keeps the marks of the peers over a restart. Losing them does no harm, except that less is noticed. */
export interface MarkStore {
  load(): Map<Id, Mark>;
  save(marks: SavedMarks): void;
}

/** Minimum time between two writes of the marks, milliseconds. */
const SAVE_AGAIN_MS = 1_000;

/**
 * Remembers how far each peer has come, and tells the peer so in every connection's handshake. Raft assumes that no
 * disk loses what it has acknowledged. From these marks a member learns that its own disk has, whoever leads by then.
 */
export class PeerProgressRecord {
  readonly #core: RaftCore;
  readonly #store: LogStore;
  readonly #file: MarkStore;
  readonly #marks: Map<Id, Mark>;
  readonly #atStart: Mark;
  /**
   * Peers that this process has heard from. Their mark of this member may be newer than this member's state at its
   * start.
   */
  readonly #heardFrom = new Set<Id>();
  /** Whether this member may have helped a leader into office in this run. */
  #hasElected = false;
  #isSaved = true;
  #saveNext = 0;

  constructor(core: RaftCore, store: LogStore, file: MarkStore) {
    this.#core = core;
    this.#store = store;
    this.#file = file;
    this.#marks = file.load();
    this.#atStart = { term: store.hardState.term, index: store.lastIndex };
  }

  markOf(id: Id): Mark {
    return this.#marks.get(id) ?? { term: 0, index: 0 };
  }

  /** Adds this leader's mark to a heartbeat, in a field that the core does not use there. */
  stamp(message: Message): Message {
    if (message.type !== "MsgHeartbeat") return message;
    this.#hasElected = true;
    return { ...message, index: Math.min(this.#store.lastIndex, this.#core.commit) };
  }

  /** Notes what a peer's message proves. These types are sent only in a term that is durable. */
  note({ type, from, term, index }: Message): void {
    this.#heardFrom.add(from);
    if (type === "MsgVote") this.#hasElected = true;
    if (type === "MsgHeartbeat") this.#raise(from, term, index);
    if (type === "MsgVoteResp" || type === "MsgAppResp") this.#raise(from, term, 0);
  }

  /** Notes what the followers have acknowledged to this leader, and saves the marks if they have changed. */
  tick(
    { id: self, progress, commit }: Status,
    group: { isRemoved(id: Id): boolean },
    now: number,
  ): void {
    for (const { id, view } of progress)
      if (id !== self) this.#raise(id, 0, Math.min(view.match, commit));
    if (this.#isSaved || now < this.#saveNext) return;
    this.#saveNext = now + SAVE_AGAIN_MS;
    this.#isSaved = true;
    this.#file.save([...this.#marks].filter(([id]) => !group.isRemoved(id)));
  }

  /**
   * Whether this member has fallen behind the mark that peer `from` has of it. A leader may have refilled the log before
   * that peer connects, so the state at the start counts.
   */
  isBehind(from: Id, mark: Mark): boolean {
    // This member may already have helped to elect the current leader, so it is too late to withdraw. The peer will
    // withdraw if it has entries that the leader lacks, and without both of them there would be no quorum.
    if (this.#hasElected && this.#core.lead !== 0) return false;
    const now = { term: this.#core.term, index: this.#core.status().lastIndex };
    const own = this.#hasElected || this.#heardFrom.has(from) ? now : this.#atStart;
    return own.term < mark.term || own.index < mark.index;
  }

  #raise(id: Id, term: number, index: number): void {
    const old = this.markOf(id);
    if (term <= old.term && index <= old.index) return;
    this.#marks.set(id, { term: Math.max(term, old.term), index: Math.max(index, old.index) });
    this.#isSaved = false;
  }
}
