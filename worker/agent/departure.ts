import { sleep, type Clock } from "../../lib/clock.ts";
import { Departure, type SessionMessage } from "../../proto/generated.ts";

/** Timeout for the leader to confirm an announcement. */
const CONFIRMATION_MAX_MS = 4_000;

/** Maximum time a shutdown waits for the leader to move and stop the node's tasks. */
const VACATING_MAX_MS = 90_000;

/** Further time for tasks that are stopping by then. swarmd.service allows for both, plus the stop of swarmd. */
const STOPPING_MAX_MS = 600_000;

/** Maximum time it waits without a leader, since only the leader can move tasks. */
const LEADERLESS_MAX_MS = 10_000;

const CHECK_MS = 10;

/** Tells the leader, through the node description, that swarmd is about to exit and why. */
export class Announcement {
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  #departure: Departure = Departure.NONE;
  #confirmed: Departure = Departure.NONE;
  /** Monotonic time at which the node lost its session; undefined while it has one. */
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

  /** Waits while the leader moves and stops the node's tasks. Returns whether `isEmpty` became true in time. */
  untilVacated(isEmpty: () => boolean, signal: AbortSignal): Promise<boolean> {
    return this.#until(isEmpty, { maxMs: VACATING_MAX_MS, aloneMaxMs: LEADERLESS_MAX_MS }, signal);
  }

  /**
   * Waits for stops that are under way. The engine would otherwise signal their containers again, and stop sidecars
   * together with the main container. Returns whether `isEmpty` became true in time.
   */
  async untilStopped(
    isStopping: () => boolean,
    isEmpty: () => boolean,
    signal: AbortSignal,
  ): Promise<boolean> {
    await this.#until(() => !isStopping(), { maxMs: STOPPING_MAX_MS }, signal);
    // Wait until the leader has heard that the tasks have ended.
    return this.#until(isEmpty, { maxMs: CONFIRMATION_MAX_MS, aloneMaxMs: 0 }, signal);
  }

  async #until(
    holds: () => boolean,
    { maxMs, aloneMaxMs }: { readonly maxMs: number; readonly aloneMaxMs?: number },
    signal: AbortSignal,
  ): Promise<boolean> {
    const endMs = this.#clock.monotonic() + maxMs;
    while (!holds()) {
      const now = this.#clock.monotonic();
      const aloneMs = now - (this.#aloneSinceMs ?? Infinity);
      if (now >= endMs || (aloneMaxMs !== undefined && aloneMs >= aloneMaxMs)) return false;
      await sleep(this.#clock, CHECK_MS, signal);
    }
    return true;
  }
}
