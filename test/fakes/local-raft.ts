import { onAbort } from "../../lib/abort.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { CommittedEntry, Proposed, RaftStatus, StateMachine } from "../../raft/index.ts";
import type { Proposer } from "../../manager/store/store.ts";

/**
 * Consensus with one member: every proposal is committed, in order, in the next microtask. `hold()` delays
 * proposals, to test what happens between proposing and applying.
 */
export class LocalRaft implements Proposer {
  readonly #machines: StateMachine[];
  readonly #queue: { readonly data: Uint8Array; readonly done: (at: Proposed) => void }[] = [];
  #index = 0;
  #held = false;
  term = 1;
  leading = true;
  /** Makes all proposals fail. */
  isFull = false;
  /** Makes proposals fail that are not urgent, as a full disk does. */
  isNearlyFull = false;
  /** The members in the status. */
  members: RaftStatus["members"] = [];

  /** Every machine applies every entry, like the managers of one cluster. */
  constructor(...machines: StateMachine[]) {
    this.#machines = machines;
  }

  propose(data: Uint8Array, signal?: AbortSignal, isUrgent = false): Promise<Proposed> {
    if (signal?.aborted) return Promise.reject(signal.reason as Error);
    if (!this.leading)
      return Promise.reject(new SwarmError("not-leader", "this manager is not the leader"));
    if (this.isFull || (this.isNearlyFull && !isUrgent))
      return Promise.reject(new SwarmError("exhausted", "the disk is nearly full"));
    return new Promise((done) => {
      this.#queue.push({ data, done });
      if (!this.#held) queueMicrotask(() => this.#drain());
    });
  }

  /** Proposals that are held. */
  get waiting(): number {
    return this.#queue.length;
  }

  /** Holds proposals until {@link release}. */
  hold(): void {
    this.#held = true;
  }

  /** Commits the held proposals. */
  release(): void {
    this.#held = false;
    this.#drain();
  }

  status(): RaftStatus {
    return {
      id: 1,
      term: this.term,
      role: this.leading ? "leader" : "follower",
      leaderId: this.leading ? 1 : 0,
      commit: this.#index,
      applied: this.#index,
      leading: this.leading ? this.term : 0,
      members: this.members,
      removed: false,
    };
  }

  async *watchStatus(signal: AbortSignal): AsyncIterable<RaftStatus> {
    yield this.status();
    await new Promise<void>((resolve) => onAbort(signal, resolve));
  }

  #drain(): void {
    for (const { data, done } of this.#queue.splice(0)) {
      const entry: CommittedEntry = { index: ++this.#index, term: this.term, data };
      for (const machine of this.#machines) machine.apply([entry]);
      done({ index: entry.index, term: entry.term });
    }
  }
}
