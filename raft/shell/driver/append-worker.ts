import type { Clock } from "../../../lib/clock.ts";
import { Histogram, SHORT_SECONDS, type HistogramCounts } from "../../../lib/histogram.ts";
import { awakeTime } from "../../../lib/stalls.ts";
import type { Message } from "../../core/message.ts";
import type { Entry, HardState, SnapshotMeta } from "../../core/types.ts";
import type { LogStore, SnapshotPoint } from "../log/log-store.ts";
import type { Defer } from "./port.ts";

export interface AppendModules {
  readonly store: LogStore;
  readonly clock: Pick<Clock, "monotonic" | "stalls">;
  readonly defer: Defer;
}

export interface AppendHooks {
  /** Delivers, in order, the responses whose writes are durable. */
  deliver(messages: readonly Message[]): void;
  /** Returns the description of a received snapshot, to be stored with the log. */
  describe(snapshot: SnapshotMeta): SnapshotPoint;
  /** Loads a durable snapshot into the state machine. */
  install(snapshot: SnapshotMeta): Promise<void>;
  /** Called when the store has failed for good. */
  fail(error: unknown): void;
}

export interface MergedAppend {
  readonly entries: readonly Entry[];
  readonly hardState: HardState | null;
  readonly snapshot: SnapshotMeta | null;
  readonly responses: readonly Message[];
  readonly count: number;
}

/**
 * Merges the messages at the head of the queue. A later append replaces the entries of an earlier one from its
 * first index on. A snapshot is always a write of its own.
 */
export function mergeAppends(queue: readonly Message[]): MergedAppend {
  const entries: Entry[] = [];
  const responses: Message[] = [];
  let hardState: HardState | null = null;
  let count = 0;
  for (const message of queue) {
    if (message.snapshot && count > 0) break;
    const { term, vote, commit } = message;
    if (term !== 0 || vote !== 0 || commit !== 0) hardState = { term, vote, commit };
    const first = message.entries[0];
    const kept = entries[0];
    if (first && kept)
      entries.length = Math.max(0, Math.min(entries.length, first.index - kept.index));
    for (const entry of message.entries) entries.push(entry);
    for (const response of message.responses) responses.push(response);
    count++;
    if (message.snapshot) break;
  }
  return { entries, hardState, snapshot: queue[0]?.snapshot ?? null, responses, count };
}

/**
 * The append thread of the asynchronous storage mode: takes MsgStorageAppend in order, makes it durable, then
 * releases its responses. Messages that are queued during a write are merged into the next one.
 */
export class AppendWorker {
  readonly #store: LogStore;
  readonly #clock: Pick<Clock, "monotonic" | "stalls">;
  readonly #defer: Defer;
  readonly #hooks: AppendHooks;
  /** Messages, interleaved with callbacks that wait until the messages before them are durable. */
  #queue: (Message | (() => void))[] = [];
  /** A commit index that needs no sync by itself; it is stored with the next write. */
  #pendingHardState: HardState | null = null;
  #running = false;
  #installing = false;
  #busySince: number | undefined;
  readonly #times = new Histogram(SHORT_SECONDS);

  constructor({ store, clock, defer }: AppendModules, hooks: AppendHooks) {
    this.#store = store;
    this.#clock = clock;
    this.#defer = defer;
    this.#hooks = hooks;
  }

  /** How long writes to the log have taken. */
  get times(): HistogramCounts {
    return this.#times.read();
  }

  /** Whether a write has been in progress since `since` (awake time) or longer. */
  stalledSince(since: number): boolean {
    return this.#busySince !== undefined && this.#busySince <= since;
  }

  /**
   * Queues a message. With `yielding`, an idle worker starts one turn later, so that messages given to the
   * transport are sent first and the peers write to their disks at the same time as this node.
   */
  push(message: Message, yielding: boolean): void {
    this.#queue.push(message);
    if (yielding && !this.#running) this.#startLater();
    else this.#start();
  }

  /**
   * Resolves when everything queued is durable, including the commit index. A configuration must not take effect
   * before the index that commits it is durable: after a restart, the node could otherwise elect a leader under an
   * older configuration.
   */
  flush(): Promise<void> {
    if (this.#installing) return Promise.resolve();
    return new Promise((resolve) => {
      this.#queue.push(resolve);
      this.#start();
    });
  }

  #start(): void {
    if (this.#running) return;
    this.#running = true;
    this.#begin();
  }

  #startLater(): void {
    this.#running = true;
    this.#defer(() => this.#begin());
  }

  #begin(): void {
    this.#run().catch((error: unknown) => this.#hooks.fail(error));
  }

  async #run(): Promise<void> {
    while (this.#queue.length > 0) {
      const flush = this.#queue.findIndex((item) => typeof item === "function");
      const messages = flush < 0 ? this.#queue : this.#queue.slice(0, flush);
      if (messages.length > 0) await this.#append(mergeAppends(messages as Message[]));
      else await this.#flush(this.#queue[0] as () => void);
    }
    this.#running = false;
  }

  async #append(merged: MergedAppend): Promise<void> {
    this.#queue = this.#queue.slice(merged.count);
    this.#pendingHardState = merged.hardState ?? this.#pendingHardState;
    if (this.#mustWrite(merged)) await this.#write(merged);
    if (merged.snapshot) await this.#install(merged.snapshot);
    this.#hooks.deliver(merged.responses);
  }

  /**
   * Installs a durable snapshot. It covers every commit index that callers of {@link flush} wait for, because
   * nothing after the snapshot is handed out before it is installed. The installation itself waits for earlier
   * entries to be handed out, so those callers are released first; otherwise the two would wait for each other.
   */
  async #install(snapshot: SnapshotMeta): Promise<void> {
    this.#installing = true;
    const waiting = this.#queue.filter((item) => typeof item === "function");
    this.#queue = this.#queue.filter((item) => typeof item !== "function");
    for (const resolve of waiting) resolve();
    await this.#hooks.install(snapshot);
    this.#installing = false;
  }

  async #flush(resolve: () => void): Promise<void> {
    this.#queue = this.#queue.slice(1);
    if (this.#pendingHardState) await this.#write({ entries: [], snapshot: null });
    resolve();
  }

  /** A commit index alone may be lost in a crash: the member learns it again. */
  #mustWrite({ entries, snapshot }: MergedAppend): boolean {
    const saved = this.#store.hardState;
    const next = this.#pendingHardState;
    const voted = next !== null && (next.term !== saved.term || next.vote !== saved.vote);
    return entries.length > 0 || snapshot !== null || voted;
  }

  async #write({ entries, snapshot }: Pick<MergedAppend, "entries" | "snapshot">): Promise<void> {
    const hardState = this.#pendingHardState;
    this.#pendingHardState = null;
    const began = this.#clock.monotonic();
    this.#busySince = awakeTime(this.#clock);
    await this.#store.write({
      entries,
      hardState,
      snapshot: snapshot && this.#hooks.describe(snapshot),
    });
    this.#busySince = undefined;
    this.#times.observe((this.#clock.monotonic() - began) / 1000);
  }
}
