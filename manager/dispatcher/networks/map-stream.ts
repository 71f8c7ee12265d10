import type { Clock } from "../../../lib/clock.ts";
import type { NetworkMapMessage } from "../../../proto/generated.ts";
import type { MapReader } from "./map-reader.ts";
import type { OverlayMapLog } from "./overlay-map-log.ts";

/** After a message with more changes than this, other work gets a turn. */
const LARGE_CHANGES = 100;

export interface MapStreamOptions {
  readonly reader: MapReader;
  /** Looks up the maps that the node follows. A map lists the nodes, tasks and services of one overlay network. */
  readonly findMapLogs: () => readonly OverlayMapLog[];
  readonly clock: Clock;
  /** Called when the node gets no more messages. */
  readonly onEnd: () => void;
}

type Result = IteratorResult<NetworkMapMessage, undefined>;

const NOTHING: readonly NetworkMapMessage[] = [];
const OVER: Result = { done: true, value: undefined };

/**
 * The stream of messages to one node. It is an iterator and not a generator because a change wakes every node of its
 * overlay, and a generator allocates several times as much for each message.
 */
export class MapStream implements AsyncIterator<NetworkMapMessage, undefined> {
  readonly #options: MapStreamOptions;
  readonly #reader: MapReader;
  /** Whether the maps that the node follows have to be looked up again. */
  #isStale = true;
  /** Messages that are ready, and how many of them were taken. */
  #messages = NOTHING;
  #taken = 0;
  /** Whether the message that was taken last is a large one. */
  #isLarge = false;
  /** Answers the caller that waits for the next message. */
  #taker: ((result: Result | Promise<Result>) => void) | undefined;
  #isOver = false;
  #failure: { readonly reason: unknown } | undefined;
  /** Allocated once, not for each message. */
  readonly #take = (resolve: (result: Result | Promise<Result>) => void): void => {
    this.#taker = resolve;
    this.wake();
  };

  constructor(options: MapStreamOptions) {
    this.#options = options;
    this.#reader = options.reader;
  }

  next(): Promise<Result> {
    if (!this.#isLarge) return new Promise(this.#take);
    return this.#options.clock.turn().then(() => new Promise(this.#take));
  }

  return(): Promise<Result> {
    this.end();
    this.#options.onEnd();
    return Promise.resolve(OVER);
  }

  /** Passes on the next message if there is any and the caller waits for it. */
  wake(): void {
    const taker = this.#taker;
    if (!taker) return;
    try {
      const result = this.#look();
      if (!result) return;
      this.#taker = undefined;
      taker(result);
      if (result.done) this.#options.onEnd();
    } catch (error) {
      this.#taker = undefined;
      taker(Promise.reject(error));
      this.#options.onEnd();
    }
  }

  /** The node may use other overlays than before. */
  forgetMapLogs(): void {
    this.#isStale = true;
  }

  /** The node has applied message `number`. */
  acknowledge(number: number): void {
    const reader = this.#reader;
    reader.acknowledge(number);
    if (this.#isStale || reader.hasNews) this.wake();
  }

  end(): void {
    this.#isOver = true;
    this.wake();
  }

  /** Makes the stream fail, unless it has ended. */
  fail(reason: unknown): void {
    this.#failure = { reason };
    this.wake();
  }

  #look(): Result | undefined {
    if (this.#isOver) return OVER;
    if (this.#failure) throw this.#failure.reason;
    const reader = this.#reader;
    if (this.#isStale && !reader.isWaiting) {
      reader.subscribe(this.#options.findMapLogs(), this);
      this.#isStale = false;
    }
    if (this.#messages === NOTHING) this.#messages = reader.next();
    const value = this.#messages[this.#taken++];
    // A whole map is not kept for longer than it takes to send it.
    if (this.#taken >= this.#messages.length) {
      this.#messages = NOTHING;
      this.#taken = 0;
    }
    if (!value) return undefined;
    this.#isLarge = sizeOf(value) > LARGE_CHANGES;
    return { done: false, value };
  }
}

const sizeOf = ({ updates }: NetworkMapMessage): number => updates[0]?.changes.length ?? 0;
