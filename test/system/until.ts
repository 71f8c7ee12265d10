import { waitFor } from "../../tools/demo/wait.ts";
import { systemClock } from "../../lib/clock.ts";

/** Longest time until a condition holds, milliseconds; generous for a busy machine. */
const WAIT_LIMIT_MS = 60_000;

/**
 * Waits until `look` returns something other than undefined or false. If it never does, the error includes the last
 * error of `look`.
 */
export function until<T>(
  what: string,
  look: () => Promise<T | undefined>,
  limitMs = WAIT_LIMIT_MS,
): Promise<T> {
  const found = async (): Promise<T | undefined> => {
    const value = await look();
    return value === false ? undefined : value;
  };
  return waitFor(what, found, limitMs, {
    clock: systemClock,
    signal: new AbortController().signal,
  });
}
