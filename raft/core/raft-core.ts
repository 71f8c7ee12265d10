import { assert } from "../../lib/assert.ts";
import { refuse } from "./boundary.ts";
import { encodeConfChange } from "./conf-change-codec.ts";
import type { Config } from "./config.ts";
import { startElection } from "./election.ts";
import { forgetLeader } from "./follower.ts";
import { peerUnreachable, snapshotReported } from "./leader.ts";
import { applyConfChange } from "./membership.ts";
import type { Message, Ready } from "./message.ts";
import { propose } from "./propose.ts";
import { askRead } from "./reads.ts";
import { ReadyMaker } from "./ready.ts";
import { sendFetched, type Draft } from "./replication.ts";
import { becomeFollower } from "./roles.ts";
import { RaftState } from "./state.ts";
import { stepMessage, tick } from "./step.ts";
import { startTransfer } from "./transfer.ts";
import type {
  Boot,
  ConfChange,
  ConfState,
  Entry,
  EntryFetch,
  Id,
  LogView,
  ProposeResult,
  Role,
  Status,
  StepResult,
} from "./types.ts";

/**
 * The Raft state machine of one member: synchronous and deterministic, without clock, randomness, disk or network.
 * Inputs change the state; {@link ready} returns the resulting work.
 *
 * Invalid input is answered with a typed result. A broken invariant throws InvariantError: the driver then stops
 * the node for good, because guessing would let replicas diverge silently.
 */
export class RaftCore {
  readonly #s: RaftState;
  readonly #ready: ReadyMaker;

  constructor(config: Config, log: LogView, boot: Boot) {
    this.#s = new RaftState(config, log, boot);
    becomeFollower(this.#s, this.#s.term, 0);
    this.#ready = new ReadyMaker(this.#s);
  }

  /** The current term. Like the getters below, it avoids the cost of {@link status}. */
  get term(): number {
    return this.#s.term;
  }

  get role(): Role {
    return this.#s.role;
  }

  /** The known leader; 0 = none. */
  get lead(): Id {
    return this.#s.lead;
  }

  get commit(): number {
    return this.#s.log.committed;
  }

  /** One tick of the driver's clock. `now`: monotonic ms, used for leases only. */
  tick(now: number): void {
    this.#s.lease.observe(now);
    tick(this.#s);
  }

  /** Takes a message from a peer or, in asynchronous mode, a storage worker's response. */
  step(message: Message): StepResult {
    const refusal = refuse(this.#s, message);
    return refusal ?? stepMessage(this.#s, message);
  }

  /**
   * Appends one entry per item of `data`, all or none, if this node leads. The proposal is confirmed when the entry
   * at (term, index) is applied. An entry of another term at that index means that the proposal was lost.
   */
  propose(data: readonly Uint8Array[]): ProposeResult {
    const drafts: Draft[] = [];
    for (const item of data) drafts.push({ type: "normal", data: item });
    assert(drafts.length > 0, "a proposal has entries");
    return propose(this.#s, drafts);
  }

  /** Proposes a configuration change. Only one may be in progress (Raft §4). */
  proposeConfChange(change: ConfChange): ProposeResult {
    return propose(this.#s, [{ type: "conf-change", data: encodeConfChange(change) }]);
  }

  /**
   * Applies a committed configuration change. The driver calls it for every committed entry of type "conf-change",
   * in order, at the time it applies the entry, and keeps the result, the configuration at that entry, for
   * snapshots. Entries that an installed snapshot covers are left out.
   * @throws InvariantError when the change does not fit the configuration
   */
  applyConfChange(change: ConfChange): ConfState {
    return applyConfChange(this.#s, change);
  }

  /**
   * Requests an index that is safe to read at. Works in every role. `id` is chosen by the caller (positive, never
   * reused); the answer comes in `Ready.reads` or `Ready.failedReads`. `now`: monotonic ms, used to check a lease.
   */
  readIndex(id: number, now: number): void {
    this.#s.lease.observe(now);
    askRead(this.#s, id);
  }

  /** Transfers leadership to voter `to`. Gives up after one election timeout. */
  transferLeader(to: Id): void {
    const s = this.#s;
    if (s.role === "leader") {
      startTransfer(s, to);
    } else if (s.role === "follower" && s.lead !== 0) {
      const request = s.message("MsgTransferLeader", s.lead);
      request.context = to;
      s.send(request);
    }
  }

  /**
   * Gives up leadership without a successor: for a leader that cannot work (a stalled disk) and could not transfer
   * leadership either. The others elect a leader after a timeout.
   */
  stepDown(): void {
    if (this.#s.role === "leader") becomeFollower(this.#s, this.#s.term, 0);
  }

  /** Makes a follower forget its leader, so that it grants votes at once. */
  forgetLeader(): void {
    forgetLeader(this.#s);
  }

  /** Starts an election now if this node may. */
  campaign(): void {
    startElection(this.#s);
  }

  /** The last message to `id` may be lost: probe before pipelining again. */
  reportUnreachable(id: Id): void {
    peerUnreachable(this.#s, id);
  }

  /** The snapshot that was being sent to `id` was installed, or failed. */
  reportSnapshot(id: Id, ok: boolean): void {
    snapshotReported(this.#s, id, ok);
  }

  /** Answers a fetch of `Ready.fetches`. Empty when the entries no longer exist (compacted). */
  entriesFetched(fetch: EntryFetch, entries: readonly Entry[]): void {
    if (fetch.to === this.#s.id) this.#ready.fetched(fetch, entries);
    else sendFetched(this.#s, fetch, entries);
  }

  /** Whether {@link ready} would return any work. */
  hasReady(): boolean {
    return this.#ready.hasReady();
  }

  /** Takes the accumulated work. It is returned only once. */
  ready(): Ready {
    return this.#ready.ready();
  }

  /** Only without asynchronous writes: `ready` is durable and applied, and its messages are sent. */
  advance(): void {
    assert(!this.#s.config.asyncStorageWrites, "asynchronous mode has no advance");
    this.#ready.advance();
  }

  /** Sets the current election timeout, in ticks, until the next one is drawn. */
  setElectionTimeout(ticks: number): void {
    this.#s.electionTimeout = ticks;
  }

  /** A consistent copy of what this member knows. */
  status(): Status {
    const s = this.#s;
    const leads = s.role === "leader";
    return {
      id: s.id,
      term: s.term,
      vote: s.vote,
      role: s.role,
      lead: s.lead,
      commit: s.log.committed,
      applied: s.log.applied,
      lastIndex: s.log.lastIndex(),
      config: s.tracker.config,
      progress: leads ? s.tracker.peers.map((peer) => ({ id: peer.id, view: peer.view() })) : [],
      transferee: s.transferee,
      leaseUntil: leads && s.config.readMode === "lease" ? s.lease.until : 0,
      uncommittedBytes: s.uncommittedBytes,
      pendingConfIndex: s.pendingConfIndex,
    };
  }
}
