import { assert } from "../../lib/assert.ts";
import type { Config } from "./config.ts";
import { Lease } from "./lease.ts";
import { RaftLog } from "./log.ts";
import { newMessage, type Message, type MessageType, type MutableMessage } from "./message.ts";
import { ReadQueue } from "./read-queue.ts";
import { Tracker } from "./tracker.ts";
import type {
  Boot,
  ConfState,
  EntryFetch,
  HardState,
  Id,
  LogView,
  ReadFailure,
  ReadState,
  Role,
  SoftState,
} from "./types.ts";

/** A read that a follower forwarded to its leader, and the tick in which it did. */
export interface ForwardedRead {
  readonly id: number;
  readonly tick: number;
}

/**
 * The complete state of one member. The functions of the neighbouring files change it; this class makes no
 * decisions. `term`, `vote` and `log.committed` are the hard state.
 */
export class RaftState {
  readonly config: Config;
  readonly id: Id;
  readonly log: RaftLog;
  readonly tracker: Tracker;
  readonly lease: Lease;
  readonly reads: ReadQueue;

  term: number;
  vote: Id;
  role: Role = "follower";
  lead: Id = 0;

  /** Ticks since the start; the clock for forwarded reads. */
  ticks = 0;
  /** Ticks since the leader's last message or the start of an election; on a leader, since its last CheckQuorum. */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  /** Drawn from [T, 2T) whenever a role starts. */
  electionTimeout = 0;
  /** Ticks since the last message from a leader, in any role; see `promisedToLeader`. */
  contactElapsed: number;

  /** Target of a leadership transfer, on a leader; 0 = none. */
  transferee: Id = 0;
  /** On a leader that was removed, a commit index that covers the change; 0 = it is not leaving. */
  resigning = 0;
  /** The term of a TimeoutNow that arrived while a configuration change was not applied yet; 0 = none. */
  campaignOnceApplied = 0;
  /** On a leader, no configuration change may be proposed until this index is applied. */
  pendingConfIndex = 0;
  /** Payload bytes proposed during this leadership and not applied yet. */
  uncommittedBytes = 0;

  /** The configuration at `applied` while a snapshot with a newer one is being installed. */
  outdatedConfig: ConfState | null = null;

  /** Whether appends to the peers are due when the next Ready is taken; see `coalesceAppends`. */
  broadcastDue = false;
  /** Messages that may be sent immediately. */
  messages: Message[] = [];
  /** Messages that may be sent once everything appended and decided so far is durable. */
  messagesAfterAppend: Message[] = [];
  readStates: ReadState[] = [];
  failedReads: ReadFailure[] = [];
  forwardedReads: ForwardedRead[] = [];
  fetches: EntryFetch[] = [];

  constructor(config: Config, view: LogView, boot: Boot) {
    const { hardState, confState, applied } = boot;
    this.config = config;
    this.id = config.id;
    this.log = new RaftLog(view, config.maxApplyingBytes);
    this.tracker = new Tracker(config);
    this.lease = new Lease(config, this.tracker);
    this.reads = new ReadQueue(config.id, this.tracker);
    this.term = hardState.term;
    this.vote = hardState.vote;
    // Before its restart, the member may have promised not to elect others. It no longer knows until when.
    this.contactElapsed = hardState.term === 0 ? config.electionTicks : 0;
    this.log.commitTo(Math.max(hardState.commit, applied));
    this.log.appliedTo(Math.max(applied, this.log.applied), 0);
    this.tracker.adopt(confState, this.log.lastIndex());
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  get softState(): SoftState {
    return { lead: this.lead, role: this.role };
  }

  /** Makes a message of this member in its current term. */
  message(type: MessageType, to: Id): MutableMessage {
    return newMessage(type, this.id, to, this.term);
  }

  /** Sends immediately. Never used for messages to this member itself. */
  send(message: Message): void {
    assert(message.to !== this.id, `${message.type} is not sent to oneself`);
    this.messages.push(message);
  }

  /** Sends once everything decided so far is durable. Messages to this member itself always go this way. */
  sendAfterAppend(message: Message): void {
    this.messagesAfterAppend.push(message);
  }

  /** Whether this member may campaign: it is a voter in its own configuration and is not installing a snapshot. */
  get promotable(): boolean {
    const self = this.tracker.progress(this.id);
    return self !== undefined && !self.isLearner && this.log.unstable.snapshot === null;
  }

  /**
   * Whether this member still owes its leader a promise not to elect another one (Raft §6). With leases, the promise
   * lasts for a full timeout after the last contact, whatever happens here in between: the leader may be serving reads
   * that rely on it.
   */
  get promisedToLeader(): boolean {
    const { checkQuorum, electionTicks, readMode } = this.config;
    if (!checkQuorum) return false;
    if (readMode === "lease" && this.contactElapsed < electionTicks) return true;
    return this.lead !== 0 && this.electionElapsed < electionTicks;
  }

  /** Whether anything was committed in the current term. Only then is `committed` up to date. */
  get committedInTerm(): boolean {
    return this.log.term(this.log.committed) === this.term;
  }
}
