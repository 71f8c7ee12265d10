/**
 * A thread stalls while its event loop is blocked, or its process or machine is paused or starved. It cannot read an answer
 * then, so that time does not count against whatever it waits for. The rest is its awake time.
 */

/** Interval at which a thread shows that it is awake. */
export const AWAKE_TICK_MS = 100;
/** A longer time between two ticks is a stall. This much of it still counts, so that every time limit expires in the end. */
const TICK_GAP_MAX_MS = 150;
export const RECENT_MAX_MS = 10_000;

/** The stalls of a thread so far, milliseconds. */
export interface Stalls {
  readonly totalMs: number;
  /** Monotonic time without `totalMs`. */
  readonly awakeMs: number;
  /** Rises during stalls, up to {@link RECENT_MAX_MS}, and falls as fast in awake time. */
  readonly recentMs: number;
}

/** The part of `Clock` that a time limit needs. */
interface Timers {
  after(ms: number, fire: () => void): () => void;
  stalls?(): Stalls;
}

/** Finds stalls in the gaps between the ticks of a timer. Pure: it is given monotonic times. */
export class StallMeter {
  #tickedAtMs: number;
  #ticked: Stalls;

  constructor(nowMs: number) {
    this.#tickedAtMs = nowMs;
    this.#ticked = { totalMs: 0, awakeMs: nowMs, recentMs: 0 };
  }

  /** Call it every {@link AWAKE_TICK_MS}. */
  tick(nowMs: number): void {
    this.#ticked = this.read(nowMs);
    this.#tickedAtMs = nowMs;
  }

  /** Includes a stall that has just ended, because other timers may fire before the tick does. */
  read(nowMs: number): Stalls {
    const gapMs = nowMs - this.#tickedAtMs;
    const countedMs = Math.min(gapMs, TICK_GAP_MAX_MS);
    const stalledMs = gapMs - countedMs;
    const { totalMs, awakeMs, recentMs } = this.#ticked;
    return {
      totalMs: totalMs + stalledMs,
      awakeMs: awakeMs + countedMs,
      recentMs: Math.min(RECENT_MAX_MS, Math.max(0, recentMs - countedMs) + stalledMs),
    };
  }
}

/** Like `clock.monotonic()`, but it stands still during stalls. For the time that something else has been silent. */
export function awakeTime(clock: { monotonic(): number; stalls?(): Stalls }): number {
  return clock.monotonic() - (clock.stalls?.().totalMs ?? 0);
}

/** Like `clock.after`, but counts only awake time. For every time limit whose expiry blames a peer, a disk or a program. */
export function afterAwake(clock: Timers, ms: number, fire: () => void): () => void {
  const began = clock.stalls?.();
  if (!began) return clock.after(ms, fire);
  const wait = (waitMs: number, before: Stalls): (() => void) =>
    clock.after(waitMs, () => {
      const now = clock.stalls?.() ?? before;
      const lostMs = now.totalMs - before.totalMs;
      const leftMs = Math.min(lostMs, began.awakeMs + ms - now.awakeMs);
      // Timers fire before input is read, so the first stall always leaves some time to read an answer that has arrived.
      const nextMs = before === began ? Math.max(leftMs, AWAKE_TICK_MS) : leftMs;
      if (lostMs > 0 && nextMs > 0) cancel = wait(Math.ceil(nextMs), now);
      else fire();
    });
  let cancel = wait(ms, began);
  return () => cancel();
}
