/** A smaller change of the wall clock is not a step. */
const STEP_MS_MIN = 1_000;

/** Maximum number of remembered steps. */
const STEPS_MAX = 64;

/** One reading of both clocks, milliseconds. */
export interface Reading {
  readonly nowMs: number;
  readonly monotonicMs: number;
}

/** A period in which the wall clock made no step. Its limits are monotonic times. */
interface Period {
  /** Wall clock minus monotonic clock. */
  readonly offsetMs: number;
  readonly fromMs: number;
  toMs: number;
}

/**
 * The wall-clock steps that a loop has seen since it began. With them, the age of a stored time can still be computed.
 * All results are times on the wall clock as it is set now.
 */
export class Timeline {
  readonly #beganMs: number;
  /** The latest first. */
  #periods: readonly [Period, ...Period[]];

  constructor({ nowMs, monotonicMs }: Reading) {
    this.#beganMs = monotonicMs;
    this.#periods = [{ offsetMs: nowMs - monotonicMs, fromMs: monotonicMs, toMs: monotonicMs }];
  }

  /** Records the time. Call it before the other methods, whenever time may have passed. */
  observe({ nowMs, monotonicMs }: Reading): void {
    const [latest] = this.#periods;
    const next = { offsetMs: nowMs - monotonicMs, fromMs: latest.toMs, toMs: monotonicMs };
    // A step came at some moment between the two readings, so both periods include that time.
    latest.toMs = monotonicMs;
    if (Math.abs(next.offsetMs - latest.offsetMs) >= STEP_MS_MIN)
      this.#periods = [next, ...this.#periods.slice(0, STEPS_MAX)];
  }

  /**
   * When the clock showed `storedMs`; the later moment, if it did so twice. A time that it has not reached yet comes
   * from another clock, and counts as the start of this timeline.
   */
  at(storedMs: number): number {
    const [latest] = this.#periods;
    let shiftMs = 0;
    let earliest = latest;
    for (earliest of this.#periods) {
      const monotonicMs = storedMs - earliest.offsetMs;
      shiftMs = Math.round(latest.offsetMs - earliest.offsetMs);
      if (monotonicMs > earliest.fromMs - STEP_MS_MIN && monotonicMs < earliest.toMs + STEP_MS_MIN)
        return storedMs + shiftMs;
    }
    return Math.min(storedMs + shiftMs, this.#wallTime(earliest.fromMs));
  }

  /** The time from one stored time to a later one. */
  between(firstMs: number, secondMs: number): number {
    // `at` maps all times from a clock that was ahead to the timeline's start. Their own difference is then used
    // instead.
    return this.at(secondMs) - this.at(firstMs) || secondMs - firstMs;
  }

  /**
   * The deadline of something that began at `storedMs` and may take `limitMs`. Time before this timeline began does not
   * count: it may be only the difference between two clocks.
   */
  deadline(storedMs: number, limitMs: number): number {
    return Math.max(this.at(storedMs), this.#wallTime(this.#beganMs)) + limitMs;
  }

  #wallTime(monotonicMs: number): number {
    return Math.round(monotonicMs + this.#periods[0].offsetMs);
  }
}

/**
 * A timestamp that also serves as an id, such as the start time of an update: `nowMs`, or `beforeMs + 1` if the
 * previous id is equal or slightly ahead. The two always differ, but the new id does not inherit the error of a clock
 * that was far ahead.
 */
export function timeAsId(beforeMs: number, nowMs: number): number {
  return beforeMs >= nowMs && beforeMs < nowMs + STEP_MS_MIN ? beforeMs + 1 : nowMs;
}
