import { setInterval as nodeSetInterval, setTimeout as nodeSetTimeout } from "node:timers";
import { AWAKE_TICK_MS, StallMeter, type Stalls } from "./stalls.ts";
import type { Reading } from "./timeline.ts";

export { sleep } from "./sleep.ts";

/** Cancels a timer. Does nothing if it has fired or was cancelled before. */
export type Cancel = () => void;

/**
 * The source of time for all code with I/O or timers. Production uses {@link systemClock}; simulations pass their own,
 * so that a whole cluster can run in virtual time.
 */
export interface Clock {
  /** Wall clock, milliseconds since the Unix epoch. For timestamps shown to people. */
  now(): number;
  /** Monotonic milliseconds since an arbitrary start. For intervals, leases and deadlines. */
  monotonic(): number;
  /** Calls `fire` once after `ms` (≥ 0) unless cancelled. */
  after(ms: number, fire: () => void): Cancel;
  /**
   * Yields to all other pending work. For work that is done in slices: in each round of the event loop one of the
   * waiting callers continues, in the order in which they called, so that their slices never add up to a long
   * delay.
   */
  turn(): Promise<void>;
  /** See `stalls.ts`. @default this thread never stalls, as in virtual time */
  stalls?(): Stalls;
}

/** The maximum duration of one Node timer, 24 days. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** The process's real clock. A pending timer keeps the process alive. */
export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  after(ms, fire) {
    // Node fires a timer immediately if its duration is too long.
    let left = ms;
    const arm = (): NodeJS.Timeout => {
      const part = Math.min(left, TIMER_MS_MAX);
      left -= part;
      return nodeSetTimeout(() => (left > 0 ? (timer = arm()) : fire()), part);
    };
    let timer = arm();
    return () => clearTimeout(timer);
  },
  turn: turnQueue(),
  stalls: () => (stallMeter ??= startStallMeter()).read(performance.now()),
};

// `stalls` is not enumerable, so that `{ ...systemClock, after }` does not inherit it. With other timers but the stalls
// of real time, `afterAwake` could restart its timer without end.
Object.defineProperty(systemClock, "stalls", { enumerable: false });

let stallMeter: StallMeter | undefined;

function startStallMeter(): StallMeter {
  const meter = new StallMeter(performance.now());
  nodeSetInterval(() => meter.tick(performance.now()), AWAKE_TICK_MS).unref();
  return meter;
}

/** A function like {@link Clock.turn} with a queue of its own. In each round of the event loop, one caller of each queue continues. */
export function turnQueue(): () => Promise<void> {
  const waiting: (() => void)[] = [];
  const next = (): void => {
    waiting.shift()?.();
    if (waiting.length > 0) setImmediate(next);
  };
  return () =>
    new Promise((resolve) => {
      if (waiting.push(resolve) === 1) setImmediate(next);
    });
}

export function readClocks(clock: Pick<Clock, "now" | "monotonic">): Reading {
  return { nowMs: clock.now(), monotonicMs: clock.monotonic() };
}

/** Maximum wait for a point in time before the clock is checked again. */
export const CLOCK_LOOK_MS = 10_000;

/**
 * How long to wait before checking again whether it is `atMs` (milliseconds since the epoch). Timers do not notice
 * changes of the clock, nor time during which the machine was suspended.
 */
export function lookIn(clock: Pick<Clock, "now">, atMs: number): number {
  return Math.min(Math.max(0, atMs - clock.now()), CLOCK_LOOK_MS);
}

/** Calls `tick` every `ms` until cancelled. A slow tick delays the next one; ticks never overlap. */
export function every(clock: Clock, ms: number, tick: () => void): Cancel {
  let cancel: Cancel = () => {};
  let stopped = false;
  const arm = (): void => {
    cancel = clock.after(ms, () => {
      tick();
      if (!stopped) arm();
    });
  };
  arm();
  return () => {
    stopped = true;
    cancel();
  };
}
