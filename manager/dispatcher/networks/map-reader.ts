import type { NetworkMapMessage, OverlayUpdate } from "../../../proto/generated.ts";
import type { Listener, Progress } from "./revision-tracker.ts";
import type { OverlayMapLog } from "./overlay-map-log.ts";

const NOTHING: readonly NetworkMapMessage[] = [];

interface Subscription {
  readonly mapLog: OverlayMapLog;
  readonly progress: Progress;
  /** The revision that the node was sent; undefined if it has none. */
  sent: number | undefined;
}

/**
 * Tracks what one node was sent in one stream, and creates the messages that bring it up to date. A change passes
 * through the readers of up to a thousand nodes, so the usual path neither looks anything up by id nor allocates.
 */
export class MapReader {
  readonly #nodeId: string;
  readonly #nextNumber: () => number;
  #subscriptions: readonly Subscription[] = [];
  /** Ids of the networks that the node was sent. */
  readonly #held = new Set<string>();
  /** Whether the node may hold networks that it no longer uses. */
  #hasDropped = false;
  /** Number of the last message, until the node has applied it. */
  #awaited: number | undefined;
  #isFirst = true;

  constructor(nodeId: string, nextNumber: () => number) {
    this.#nodeId = nodeId;
    this.#nextNumber = nextNumber;
  }

  /** Whether the node has yet to acknowledge the last messages. It gets no further messages until then. */
  get isWaiting(): boolean {
    return this.#awaited !== undefined;
  }

  /** Whether {@link next} may return messages. */
  get hasNews(): boolean {
    if (this.isWaiting) return false;
    return this.#isFirst || this.#hasDropped || this.#subscriptions.some(isNew);
  }

  /** Sets the maps of the overlays that the node uses, and who is notified of their changes. */
  subscribe(mapLogs: readonly OverlayMapLog[], listener?: Listener): void {
    const before = new Map(this.#subscriptions.map((one) => [one.mapLog, one]));
    this.#subscriptions = mapLogs.map((mapLog) => ({
      mapLog,
      progress: mapLog.tracker.expect(this.#nodeId, listener),
      sent: before.get(mapLog)?.sent,
    }));
    for (const mapLog of mapLogs) before.delete(mapLog);
    for (const { tracker } of before.keys()) tracker.leave(this.#nodeId);
    this.#hasDropped ||= before.size > 0;
    // Report the node's revisions again: a tracker that had dropped the node no longer knows them.
    if (!this.isWaiting) this.#report();
  }

  /**
   * The messages with everything new to the node, which applies them together. There are none at the beginning while
   * one of its maps is still being built.
   */
  next(): readonly NetworkMapMessage[] {
    if (!this.hasNews) return NOTHING;
    const messages = this.#shared() ?? this.#own();
    this.#awaited = messages.at(-1)?.number;
    return messages;
  }

  /** The node has applied message `number`. */
  acknowledge(number: number): void {
    if (number !== this.#awaited) return;
    this.#awaited = undefined;
    this.#report();
  }

  /** The node is lost: waits no longer include it. */
  leave(): void {
    this.subscribe([]);
  }

  /** Tells the trackers that the node has applied all that it was sent. */
  #report(): void {
    for (const { mapLog, progress, sent } of this.#subscriptions)
      if (sent !== undefined && sent !== progress.revision)
        mapLog.tracker.reach(progress, sent, mapLog.revision);
  }

  /**
   * The usual case: only one map has changes, so the node gets the same message object as all other nodes at its
   * revision. Undefined in any other case.
   */
  #shared(): readonly NetworkMapMessage[] | undefined {
    if (this.#isFirst || this.#hasDropped) return undefined;
    let only: Subscription | undefined;
    for (const subscription of this.#subscriptions) {
      if (!isNew(subscription)) continue;
      if (only) return undefined;
      only = subscription;
    }
    if (only?.sent === undefined) return undefined;
    const messages = only.mapLog.messagesSince(only.sent);
    if (messages) only.sent = only.mapLog.revision;
    return messages;
  }

  #own(): readonly NetworkMapMessage[] {
    const complete = this.#isFirst;
    // The node removes every network that is not in the first message, so that message must be complete.
    if (complete && !this.#subscriptions.every(({ mapLog }) => mapLog.isWhole)) return NOTHING;
    const news = this.#subscriptions.filter(isNew);
    const updates = news.flatMap(({ mapLog, sent }) => mapLog.since(sent));
    for (const subscription of news) {
      subscription.sent = subscription.mapLog.revision;
      this.#held.add(subscription.mapLog.network.id);
    }
    const removed = this.#forget();
    if (!complete && updates.length + removed.length === 0) return NOTHING;
    this.#isFirst = false;
    const last = { number: this.#nextNumber(), complete, updates: [], removed, more: false };
    return [...updates.map(partOf), last];
  }

  /** Forgets the networks that the node no longer uses. Returns their ids. */
  #forget(): readonly string[] {
    const used = new Set(this.#subscriptions.map(({ mapLog }) => mapLog.network.id));
    const gone = [...this.#held].filter((id) => !used.has(id));
    for (const id of gone) this.#held.delete(id);
    this.#hasDropped = false;
    return gone;
  }
}

/** Whether the map has changes that the node was not sent. */
function isNew({ mapLog, sent }: Subscription): boolean {
  return mapLog.isWhole && sent !== mapLog.revision;
}

const PARTS = new WeakMap<OverlayUpdate, NetworkMapMessage>();

/** A message with more to follow, shared by all nodes that are sent the same update. */
function partOf(update: OverlayUpdate): NetworkMapMessage {
  let part = PARTS.get(update);
  if (!part) {
    part = { number: 0, complete: false, updates: [update], removed: [], more: true };
    PARTS.set(update, part);
  }
  return part;
}
