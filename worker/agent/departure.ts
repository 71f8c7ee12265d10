import { sleep, type Clock } from "../../lib/clock.ts";
import { Departure, type SessionMessage } from "../../proto/generated.ts";

/** How long the leader may take to confirm an announcement. One of version 0.2.0 never does. */
const CONFIRMATION_MAX_MS = 4_000;

/** How long a machine holds its shutdown back for its tasks. swarmd.service allows that and the stop after it. */
const VACATING_MAX_MS = 90_000;

/** How long it does so without a leader, which alone can move them. */
const LEADERLESS_MAX_MS = 10_000;

/** Interval between two checks, milliseconds. */
const CHECK_MS = 10;

/** Tells the leader that swarmd is about to end, and why. The node's description carries that. */
export class Announcement {
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  #departure: Departure = Departure.NONE;
  #confirmed: Departure = Departure.NONE;
  /** Since when the node has had no session, monotonic; undefined while it has one. */
  #aloneSinceMs: number | undefined = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get departure(): Departure {
    return this.#departure;
  }

  /** Calls `listener` when the description has to be sent again; returns the unsubscriber. */
  onNews(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Takes a message of the leader. */
  observe({ node }: SessionMessage): void {
    this.#aloneSinceMs = undefined;
    this.#confirmed = node?.description?.departure ?? Departure.NONE;
  }

  sessionEnded(): void {
    this.#aloneSinceMs ??= this.#clock.monotonic();
  }

  /** Returns whether the leader has confirmed the departure. Only a shutdown is worth waiting for a new leader. */
  announce(departure: Departure, signal: AbortSignal): Promise<boolean> {
    this.#departure = departure;
    for (const listener of this.#listeners) listener();
    const aloneMaxMs = departure === Departure.SHUTDOWN ? LEADERLESS_MAX_MS : 0;
    const limits = { maxMs: CONFIRMATION_MAX_MS + aloneMaxMs, aloneMaxMs };
    return this.#until(() => this.#confirmed === departure, limits, signal);
  }

  /** Waits while the leader moves and stops the node's tasks. Returns whether `isEmpty` holds in time. */
  untilVacated(isEmpty: () => boolean, signal: AbortSignal): Promise<boolean> {
    return this.#until(isEmpty, { maxMs: VACATING_MAX_MS, aloneMaxMs: LEADERLESS_MAX_MS }, signal);
  }

  async #until(
    holds: () => boolean,
    { maxMs, aloneMaxMs }: { readonly maxMs: number; readonly aloneMaxMs: number },
    signal: AbortSignal,
  ): Promise<boolean> {
    const endMs = this.#clock.monotonic() + maxMs;
    while (!holds()) {
      const now = this.#clock.monotonic();
      if (now >= Math.min(endMs, (this.#aloneSinceMs ?? Infinity) + aloneMaxMs)) return false;
      await sleep(this.#clock, CHECK_MS, signal);
    }
    return true;
  }
}
