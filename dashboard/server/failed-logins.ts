import type { Clock } from "../../lib/clock.ts";

/** Failures from one address within {@link FAILURE_WINDOW_MS}, after which it is limited. */
export const FAILURES_MAX = 10;
export const FAILURE_WINDOW_MS = 5 * 60_000;

/** Maximum number of addresses that are tracked. While that many are, every other address counts as limited. */
export const ADDRESSES_MAX = 4_096;

export class FailedLogins {
  readonly #clock: Pick<Clock, "monotonic">;
  /** Oldest first. */
  readonly #counts = new Map<string, { failures: number; readonly untilMs: number }>();

  constructor(clock: Pick<Clock, "monotonic">) {
    this.#clock = clock;
  }

  /**
   * Counts an attempt as failed in advance, so that concurrent ones cannot exceed the limit. Returns the function to
   * call if it did not fail, or undefined if the address is limited.
   */
  attempt(address: string): (() => void) | undefined {
    const nowMs = this.#clock.monotonic();
    for (const [old, { untilMs }] of this.#counts) {
      if (untilMs > nowMs) break;
      this.#counts.delete(old);
    }
    if (!this.#counts.has(address) && this.#counts.size >= ADDRESSES_MAX) return undefined;
    const count = this.#counts.get(address) ?? { failures: 0, untilMs: nowMs + FAILURE_WINDOW_MS };
    if (count.failures >= FAILURES_MAX) return undefined;
    count.failures++;
    this.#counts.set(address, count);
    return () => {
      count.failures--;
    };
  }
}
