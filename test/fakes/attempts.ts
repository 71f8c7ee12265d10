import { sleep, systemClock } from "../../lib/clock.ts";

const PAUSE_MS_MAX = 1_000;
/** A pause is at most this share of the time already waited, so that short waits stay short. */
const SHARE_OF_WAIT = 0.1;
/** A pause is at most this many times the last attempt, so that cheap checks stay frequent. */
const TIMES_THE_ATTEMPT = 4;

/**
 * Yields once for each attempt, until `withinMs` have passed. Slow attempts, such as those that start `swarm`, become
 * less frequent during a long wait: otherwise every waiting test would keep a core busy.
 */
export async function* attempts(withinMs: number, pauseMsMin: number): AsyncGenerator<void> {
  const begunAt = systemClock.monotonic();
  for (;;) {
    const attemptedAt = systemClock.monotonic();
    yield;
    const now = systemClock.monotonic();
    const waitedMs = now - begunAt;
    if (waitedMs > withinMs) return;
    const pauseMs = Math.min(
      PAUSE_MS_MAX,
      waitedMs * SHARE_OF_WAIT,
      (now - attemptedAt) * TIMES_THE_ATTEMPT,
      withinMs - waitedMs,
    );
    await sleep(systemClock, Math.max(pauseMsMin, pauseMs), new AbortController().signal);
  }
}
