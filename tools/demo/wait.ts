import { sleep, type Clock } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";

/** Pause between two checks of a condition, milliseconds. */
const POLL_MS = 50;

interface Waiting {
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/**
 * Calls `look` once for each of the `attempts`, which last `limitMs`, until it returns something other than undefined.
 * @param look may throw while the cluster is changing; the timeout error includes its last error
 */
export async function firstResult<T>(
  what: string,
  look: () => Promise<T | undefined>,
  limitMs: number,
  attempts: AsyncIterable<void>,
): Promise<T> {
  let last = "the condition was not met";
  for await (const _ of attempts) {
    try {
      const value = await look();
      if (value !== undefined) return value;
    } catch (error) {
      last = messageOf(error);
    }
  }
  throw new Error(`gave up after ${limitMs / 1000} s waiting until ${what}: ${last}`);
}

async function* polls(limitMs: number, { clock, signal }: Waiting): AsyncGenerator<void> {
  const deadline = clock.monotonic() + limitMs;
  for (;;) {
    yield;
    if (clock.monotonic() > deadline) return;
    await sleep(clock, POLL_MS, signal);
  }
}

/** Polls at a steady pace, because the demo reports how long its waits took. */
export function waitFor<T>(
  what: string,
  look: () => Promise<T | undefined>,
  limitMs: number,
  waiting: Waiting,
): Promise<T> {
  return firstResult(what, look, limitMs, polls(limitMs, waiting));
}
