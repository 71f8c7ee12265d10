import type { BaseModules } from "../../lib/base-modules.ts";
import { abortable, cancelled } from "../../lib/abort.ts";
import { assert } from "../../lib/assert.ts";
import type { Clock } from "../../lib/clock.ts";
import { isSwarmError, SwarmError, unavailable } from "../../lib/errors.ts";
import { Fanout, type Watch } from "../../lib/watch.ts";
import { BASELINE_FIELDS, type FieldKey } from "../../proto/baseline-fields.ts";
import { NodeRole, type StateDigest } from "../../proto/generated.ts";
import type { CommittedEntry, RaftNode, RaftStatus, StateMachine } from "../../raft/index.ts";
import { askerOf, signalOf, teamOf, type Occasion } from "./asker.ts";
import type { Refusal } from "./claims.ts";
import { type Commit, CommitHistory } from "./history.ts";
import { keepLeftBehind } from "./left-behind.ts";
import type { Kind, Objects } from "./schema.ts";
import { guardedKeysOf } from "./service-guards.ts";
import { decodeSnapshot, diffEvents, encodeSnapshot } from "./snapshot.ts";
import { checkStackClaim } from "./stack-claim.ts";
import { digestsOf } from "./state-digest.ts";
import { runSlice, type Steps } from "./steps.ts";
import { Tables, type StoreEvent, type StoreView } from "./tables.ts";
import {
  decodeProposal,
  encodeEntry,
  originOf,
  toTransaction,
  Transaction,
  type Proposal,
} from "./transaction.ts";
import { unstorableFields, storablePart, type Unstorable } from "./unstorable.ts";
import { endsService, keepsTrack, WIND_DOWN_MS, windsDown } from "./urgent.ts";

/** Maximum number of times that `update` calls its callback when other transactions conflict. */
const UPDATE_ATTEMPTS_MAX = 8;

/** Managers can compare their state if one is at most this many commits ahead of the other. */
const DIGESTS_MAX = 128;

/** Larger transactions are refused, because they would delay all others. */
export const TRANSACTION_BYTES_MAX = 4 << 20;

export interface Recorder {
  /**
   * Hash of the last line in the record of changes, the managers' audit trail. It covers everything recorded so far.
   */
  readonly hash: string;
  /** Records a commit while it is applied. After a restart, the commits since the last snapshot are passed again. */
  note(commit: Commit): void;
  /** Called when a snapshot of `version` has replaced the state. Its record of changes ends with `hash`. */
  restored(version: number, hash: string): void;
}

export interface StoreModules extends Pick<BaseModules, "clock" | "random"> {
  /** @default nothing is recorded */
  readonly recorder?: Recorder;
  /** The fields that every manager can store. @default BASELINE_FIELDS */
  readonly baseline?: ReadonlySet<FieldKey>;
}

export type Proposer = Pick<RaftNode, "propose" | "status">;

interface Pending {
  /**
   * Undefined if fields that some manager cannot store were left out of the entry. The entry is then decoded as on the
   * other managers.
   */
  readonly proposal: Proposal | undefined;
  outcome: "open" | "done" | Refusal;
}

/** A transaction that is ready to be proposed. */
interface Entry extends Pick<Pending, "proposal"> {
  readonly proposer: Proposer;
  readonly sequence: number;
  readonly data: Uint8Array;
}

/**
 * The replicated state of the cluster. Reads are synchronous and local. Writes go through Raft and are validated
 * when they are applied, with the same result on every manager, so any number of them may be in flight.
 */
export class Store implements StateMachine {
  /** The fields that every manager can store, whatever its version. */
  readonly baseline: ReadonlySet<FieldKey>;
  readonly #clock: Clock;
  readonly #origin: number;
  readonly #recorder: Recorder | undefined;
  readonly #pending = new Map<number, Pending>();
  /**
   * By their {@link guardedKeysOf}, promises that resolve when the proposals in flight have ended. A transaction with
   * one of these keys waits, and is then built again.
   */
  readonly #guarded = new Map<string, Promise<void>>();
  readonly #listeners = new Set<(commit: Commit) => void>();
  readonly #fanout = new Fanout<Commit>();
  readonly #history = new CommitHistory();
  #tables = new Tables();
  #version = 0;
  #sequence = 0;
  #proposer: Proposer | undefined;
  /** Resolves when the transaction that is being built in slices lets other writes go on. */
  #building: Promise<void> | undefined;
  /** The members of the Raft group for which `#unstorable` was computed. */
  #members: RaftStatus["members"] | undefined;
  #unstorable: Unstorable = new Map();
  /**
   * The end of {@link WIND_DOWN_MS}, monotonic: until then, the manager's own writes are accepted although its disk is
   * nearly full. Every manager tracks it, because any may become leader next.
   */
  #windDownEnd = -Infinity;

  constructor({ clock, random, recorder, baseline = BASELINE_FIELDS }: StoreModules) {
    this.baseline = baseline;
    this.#clock = clock;
    this.#recorder = recorder;
    this.#origin = random.int(Number.MAX_SAFE_INTEGER);
  }

  /** Connects the store to its Raft node, which is opened with this store as its state machine. */
  attach(proposer: Proposer): void {
    this.#proposer = proposer;
  }

  /** The committed state, as applied on this manager. Valid until the next `await`, see {@link StoreView}. */
  get view(): StoreView {
    return this.#tables.view;
  }

  /**
   * Every object of `kind`, for loops that await between two objects. Each is as stored when its turn comes; objects
   * created or removed in the meantime may or may not be among them.
   */
  scan<K extends Kind>(kind: K): Iterable<Objects[K]> {
    return this.#tables.view[kind].all() as Iterable<Objects[K]>;
  }

  /** Raft index of the last entry applied here. */
  get version(): number {
    return this.#version;
  }

  /** Checksums of the state at the latest versions, newest first. */
  digests(): readonly StateDigest[] {
    return digestsOf(this.#tables.digest, this.#version, this.#history.latest(DIGESTS_MAX));
  }

  /**
   * Builds a transaction with `build`, replicates it and resolves when it is applied here. If another transaction
   * interferes, `build` runs again on the new state. Errors that it throws are final. A transaction without changes
   * is not replicated. One that concerns the same database or site as a proposal in flight is built again after that.
   * @param occasion ends the wait, and names the caller. Once it has aborted, nothing is proposed.
   * @param isAsked whether a user asked for it: fields that some manager cannot store yet are refused, not left out
   * @returns the result of `build`
   * @throws SwarmError `not-leader`, `aborted` (leadership lost, outcome unknown), `exhausted`, or
   *   the refusal of the state machine (`exists`, `out-of-sequence`, `failed-precondition` …)
   */
  update<T>(build: (tx: Transaction) => T, occasion?: Occasion, isAsked = false): Promise<T> {
    // oxlint-disable-next-line require-yield
    const inOneStep = function* (tx: Transaction): Steps<T> {
      return build(tx);
    };
    return this.#update(inOneStep, () => this.view, occasion, isAsked);
  }

  /**
   * Like {@link update}, with `isAsked`, for a transaction that may take long to build. The event loop turns between slices of its
   * steps. Other writes wait until it is proposed, so all steps see one state, and `tx.view` stays valid throughout.
   */
  updateInSteps<T>(build: (tx: Transaction) => Steps<T>, occasion?: Occasion): Promise<T> {
    // Tests make `this.view` expire at the next `await`. The steps may keep a view for longer, so they bypass it.
    return this.#update(build, () => this.#tables.view, occasion, true);
  }

  /**
   * A dry run of {@link updateInSteps}: throws what that would throw before proposing the transaction. No write waits for it, so
   * each step sees the state of its own moment.
   */
  async check<T>(build: (tx: Transaction) => Steps<T>, occasion?: Occasion): Promise<T> {
    const tx = new Transaction(this.#tables.view);
    const steps = build(tx);
    let step: IteratorResult<void, T>;
    while (!(step = runSlice(steps, this.#clock)).done) {
      await this.#clock.turn();
      signalOf(occasion)?.throwIfAborted();
    }
    keepLeftBehind(tx);
    this.#encode(tx, true, occasion);
    return step.value;
  }

  /**
   * Calls `listener` for every commit, synchronously while it is applied. The listener may only record what has
   * changed. Returns a function that unsubscribes it.
   */
  onCommit(listener: (commit: Commit) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Commits after version `after` (default: from now on), for readers outside the process.
   * @throws SwarmError `lagged` if `after` is older than the history, or the reader falls behind
   */
  watch(signal: AbortSignal, after?: number): Watch<Commit> {
    const past = after === undefined ? [] : this.#history.since(after, this.#version);
    const live = this.#fanout.subscribe(signal);
    const commits = (async function* () {
      yield* past;
      yield* live;
    })();
    return Object.assign(commits, { [Symbol.dispose]: () => live[Symbol.dispose]() });
  }

  apply(entries: readonly CommittedEntry[]): void {
    for (const entry of entries) {
      assert(entry.index > this.#version, "entries are applied in order, once");
      this.#version = entry.index;
      if (entry.data.length > 0) this.#applyEntry(entry);
    }
  }

  snapshot(): AsyncIterable<Uint8Array> {
    const changeHash = this.#recorder?.hash ?? "";
    return encodeSnapshot(this.view, { index: this.#version, changeHash }, this.#clock);
  }

  async restore(index: number, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const tables = await decodeSnapshot(chunks, this.#clock);
    const events = diffEvents(this.view, tables.view);
    this.#tables = tables;
    this.#version = index;
    this.#history.clear();
    this.#recorder?.restored(index, tables.changeHash);
    if (events.length > 0) this.#publish({ version: index, events, timeMs: 0, askedBy: null });
  }

  /**
   * The fields that are not written yet, because some manager's version cannot store them. An operation whose stored
   * form needs one of them must not begin.
   */
  unstorableFields(): Unstorable {
    return this.#proposer ? this.#unstorableNow(this.#proposer.status()) : new Map();
  }

  close(): void {
    this.#fanout.end(cancelled("the store was closed"));
    this.#listeners.clear();
  }

  async #update<T>(
    build: (tx: Transaction) => Steps<T>,
    viewOf: () => StoreView,
    occasion: Occasion | undefined,
    isAsked: boolean,
  ): Promise<T> {
    const signal = signalOf(occasion);
    const wait = (end: Promise<void>): Promise<void> => (signal ? abortable(end, signal) : end);
    /** Set while other writes wait for this one. */
    let pause: PromiseWithResolvers<void> | undefined;
    const resume = (): void => {
      if (!pause) return;
      pause.resolve();
      pause = this.#building = undefined;
    };
    try {
      for (let attempt = 1; ;) {
        if (!pause) while (this.#building) await wait(this.#building);
        const version = this.#version;
        const tx = new Transaction(viewOf());
        const steps = build(tx);
        let step = runSlice(steps, this.#clock);
        while (!step.done) {
          this.#building = (pause ??= Promise.withResolvers()).promise;
          // A timer instead of `clock.turn()`, which takes turns with all other sliced work: the writes that are
          // blocked meanwhile would wait for that work too.
          await wait(new Promise((resolve) => this.#clock.after(0, resolve)));
          if (this.#version !== version) break;
          step = runSlice(steps, this.#clock);
        }
        // A proposal in flight was applied, so the transaction must be built again. On the leader that cannot recur for
        // ever, since new writes wait for this one. On another manager it could.
        if (!step.done) {
          if (this.#proposer?.status().leading) continue;
          throw new SwarmError("not-leader", "this manager is not the leader");
        }
        if (tx.size === 0) return step.value;
        keepLeftBehind(tx);
        const keys = guardedKeysOf(tx);
        const earlier = keys.map((key) => this.#guarded.get(key)).find(Boolean);
        // The waiting writes continue in later microtasks, so they are proposed after this one.
        resume();
        if (earlier) {
          await wait(earlier);
          continue;
        }
        const refusal = await (keys.length === 0
          ? this.#commit(tx, isAsked, occasion, signal)
          : this.#commitGuarded(tx, keys, isAsked, occasion));
        if (!refusal) return step.value;
        const raced = refusal.code === "out-of-sequence" || refusal.code === "not-found";
        if (!raced || attempt++ >= UPDATE_ATTEMPTS_MAX)
          throw new SwarmError(refusal.code, refusal.message, refusal);
      }
    } finally {
      resume();
    }
  }

  /**
   * Commits `tx`, and blocks other transactions with one of `keys` meanwhile. A proposal may be applied after its
   * caller has given up, so the keys are held until the proposal itself has ended.
   */
  #commitGuarded(
    tx: Transaction,
    keys: readonly string[],
    isAsked: boolean,
    occasion?: Occasion,
  ): Promise<Refusal | undefined> {
    const signal = signalOf(occasion);
    signal?.throwIfAborted();
    const outcome = this.#commit(tx, isAsked, occasion);
    const release = (): void => keys.forEach((key) => this.#guarded.delete(key));
    const end = outcome.then(release, release);
    for (const key of keys) this.#guarded.set(key, end);
    return signal ? abortable(outcome, signal) : outcome;
  }

  /**
   * The entry for `tx`; undefined if nothing of it can be stored. Throws if it is too large, or if `isAsked` and it has
   * a field that some manager cannot store yet.
   */
  #encode(tx: Transaction, isAsked: boolean, occasion?: Occasion): Entry | undefined {
    const proposer = this.#proposer;
    if (!proposer) throw unavailable("this manager has not started yet");
    const status = proposer.status();
    const { leading: leaderTerm } = status;
    const proposal: Proposal = {
      changes: tx.changes,
      leaderTerm,
      timeMs: this.#clock.now(),
      askedBy: askerOf(occasion),
      team: teamOf(occasion),
    };
    const whole = toTransaction(proposal, tx.view);
    const missing = this.#unstorableNow(status);
    const part = missing.size === 0 ? whole : storablePart(whole, missing, tx.view, isAsked);
    if (part.changes.length === 0) return undefined;
    const sequence = ++this.#sequence;
    const data = encodeEntry({ origin: this.#origin, sequence }, part);
    if (data.length > TRANSACTION_BYTES_MAX) {
      const text = `transaction of ${data.length} bytes exceeds the limit of ${TRANSACTION_BYTES_MAX}`;
      throw new SwarmError("exhausted", text, { details: { reason: "too-large" } });
    }
    return { proposer, sequence, data, proposal: part === whole ? proposal : undefined };
  }

  async #commit(
    tx: Transaction,
    isAsked: boolean,
    occasion?: Occasion,
    signal?: AbortSignal,
  ): Promise<Refusal | undefined> {
    const entry = this.#encode(tx, isAsked, occasion);
    if (!entry) return undefined;
    const { proposer, sequence, data, proposal } = entry;
    const pending: Pending = { proposal, outcome: "open" };
    this.#pending.set(sequence, pending);
    try {
      await proposer.propose(data, signal, this.#isUrgent(tx, isAsked));
    } finally {
      this.#pending.delete(sequence);
    }
    const { outcome } = pending;
    assert(outcome !== "open", "a resolved proposal has been applied");
    return outcome === "done" ? undefined : outcome;
  }

  #isUrgent({ changes, view }: Transaction, isAsked: boolean): boolean {
    if (windsDown(changes, view)) return true;
    if (isAsked) return false;
    return this.#clock.monotonic() < this.#windDownEnd || changes.every(keepsTrack);
  }

  /**
   * The fields and kinds that are not written yet because some managers cannot store them, with the names of those
   * managers. Controllers' changes are written without such fields, so each of them has a meaning when it is
   * missing. Users' requests with them are refused.
   */
  #unstorableNow(status: RaftStatus): Unstorable {
    if (status.members !== this.#members) {
      this.#unstorable = unstorableFields(status, this.view, this.baseline);
      this.#members = status.members;
    }
    return this.#unstorable;
  }

  #applyEntry(entry: CommittedEntry): void {
    const { origin, sequence } = originOf(entry.data);
    const pending = origin === this.#origin ? this.#pending.get(sequence) : undefined;
    const proposal = pending?.proposal ?? decodeProposal(entry.data, this.view);
    const result = this.#decide(entry, proposal);
    if ("code" in result) {
      if (pending) pending.outcome = result;
      return;
    }
    if (pending) pending.outcome = "done";
    const { timeMs, askedBy } = proposal;
    const commit: Commit = { version: entry.index, events: result, timeMs, askedBy };
    this.#recorder?.note(commit);
    this.#publish(commit);
  }

  #decide(entry: CommittedEntry, proposal: Proposal): readonly StoreEvent[] | Refusal {
    // A proposal made under one leadership must not take effect under another (decision 1).
    if (proposal.leaderTerm !== 0 && proposal.leaderTerm !== entry.term)
      return { code: "aborted", message: "leadership changed before the change was appended" };
    return (
      checkStackClaim(proposal, this.#tables.view) ??
      this.#tables.apply(proposal.changes, { index: entry.index, timeMs: proposal.timeMs })
    );
  }

  #publish(commit: Commit): void {
    if (commit.events.some(isManagerNews)) this.#members = undefined;
    if (commit.events.some(endsService)) this.#windDownEnd = this.#clock.monotonic() + WIND_DOWN_MS;
    this.#history.push(commit);
    for (const listener of this.#listeners) listener(commit);
    this.#fanout.publish(commit);
  }
}

/** Whether a manager has a new description, which may change what it can store. */
function isManagerNews(event: StoreEvent): boolean {
  if (event.kind !== "node" || event.object.role !== NodeRole.MANAGER) return false;
  return event.object.description !== event.old?.description;
}

/** Whether `error` means that this manager may no longer write. */
export function isLeadershipLoss(error: unknown): boolean {
  return isSwarmError(error, "not-leader", "aborted", "no-leader");
}
