import type { Clock } from "../../lib/clock.ts";

/**
 * Maximum bytes per second from one task's log to one reader. Every line costs CPU time on the leader, so one task must
 * not use all of it. The limit is well above 10 MB/s, which must pass without delay.
 */
export const TASK_BYTES_PER_SECOND_MAX = 16 << 20;
/** Unused rate is saved up for at most this long. */
const UNUSED_SECONDS_MAX = 1;
/** Minimum wait: timers are not more precise, and waiting after each line would cost more than the line. */
const WAIT_MS_MIN = 10;

/** A token bucket that passes {@link TASK_BYTES_PER_SECOND_MAX}. */
export class LineRate {
  readonly #clock: Clock;
  /** Bytes that may pass now; negative after more have passed. */
  #allowance = TASK_BYTES_PER_SECOND_MAX * UNUSED_SECONDS_MAX;
  #filledAt: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#filledAt = clock.monotonic();
  }

  /** Counts `bytes`; returns how many milliseconds to wait before the next ones. */
  pass(bytes: number): number {
    this.#fill();
    this.#allowance -= bytes;
    if (this.#allowance >= 0) return 0;
    return Math.max(WAIT_MS_MIN, (-this.#allowance * 1000) / TASK_BYTES_PER_SECOND_MAX);
  }

  /** Fills the bucket by the time that has passed, so that a late timer loses nothing. */
  #fill(): void {
    const now = this.#clock.monotonic();
    const filled = ((now - this.#filledAt) * TASK_BYTES_PER_SECOND_MAX) / 1000;
    const most = TASK_BYTES_PER_SECOND_MAX * UNUSED_SECONDS_MAX;
    this.#allowance = Math.min(most, this.#allowance + filled);
    this.#filledAt = now;
  }
}
