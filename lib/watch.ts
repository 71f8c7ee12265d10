import { onAbort } from "./abort.ts";
import { SwarmError } from "./errors.ts";

/** Maximum number of items that a subscriber may lag behind before it is disconnected. */
const WATCH_BUFFER_MAX = 65_536;

/** Items buffered from now on. A subscriber that may stop before reading them must dispose it (`using`). */
export interface Watch<T> extends AsyncIterable<T>, Disposable {}

class Subscription<T> implements AsyncIterableIterator<T>, Watch<T> {
  #buffer: T[] = [];
  #head = 0;
  #wake: (() => void) | undefined;
  #ended: { readonly error: unknown } | undefined;
  readonly #limit: number;
  readonly #close: () => void;

  constructor(limit: number, close: () => void) {
    this.#limit = limit;
    this.#close = close;
  }

  push(item: T): void {
    if (this.#ended) return;
    if (this.#buffer.length - this.#head >= this.#limit) {
      this.#buffer = [];
      this.#head = 0;
      this.end(new SwarmError("lagged", `watcher fell ${this.#limit} items behind`));
      return;
    }
    this.#buffer.push(item);
    this.#wake?.();
  }

  end(error: unknown): void {
    this.#ended ??= { error };
    this.#close();
    this.#wake?.();
  }

  async next(): Promise<IteratorResult<T>> {
    for (;;) {
      if (this.#head < this.#buffer.length) {
        const value = this.#buffer[this.#head++] as T;
        if (this.#head === this.#buffer.length) {
          this.#buffer = [];
          this.#head = 0;
        }
        return { done: false, value };
      }
      if (this.#ended) throw this.#ended.error;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = undefined;
    }
  }

  return(): Promise<IteratorResult<T>> {
    this.#close();
    return Promise.resolve({ done: true, value: undefined });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  [Symbol.dispose](): void {
    this.#close();
  }
}

/**
 * In-process publish/subscribe. Every subscriber gets all items published after it subscribed, in order. A
 * subscriber that falls too far behind gets a `lagged` error instead of silently losing items.
 */
export class Fanout<T> {
  readonly #subscriptions = new Set<Subscription<T>>();

  get size(): number {
    return this.#subscriptions.size;
  }

  /** Passes `item` to every subscriber; never blocks. */
  publish(item: T): void {
    for (const subscription of this.#subscriptions) subscription.push(item);
  }

  /** Ends every subscription with `error`, after the items already published. */
  end(error: unknown): void {
    for (const subscription of this.#subscriptions) subscription.end(error);
  }

  /**
   * Subscribes: buffering starts now, and iterating reads the items. When `signal` aborts, the iterator throws its
   * reason. Leaving the loop ends the subscription without an error.
   */
  subscribe(signal: AbortSignal, limit = WATCH_BUFFER_MAX): AsyncIterableIterator<T> & Watch<T> {
    let release: () => void = () => {};
    const subscription = new Subscription<T>(limit, () => {
      release();
      this.#subscriptions.delete(subscription);
    });
    this.#subscriptions.add(subscription);
    release = onAbort(signal, () => subscription.end(signal.reason));
    return subscription;
  }
}
