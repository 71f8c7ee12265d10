import { messageOf } from "../../lib/errors.ts";
import { attempts } from "../fakes/attempts.ts";

/** Minimum interval between checks of a condition. */
const POLL_MS = 50;
/** Longest time until a condition holds, milliseconds; generous for a busy machine. */
const WAIT_LIMIT_MS = 60_000;

/**
 * Waits until `look` returns something other than undefined or false. If it never does, the error includes the last
 * error of `look`.
 */
export async function until<T>(
  what: string,
  look: () => Promise<T | undefined>,
  limitMs = WAIT_LIMIT_MS,
): Promise<T> {
  let last = "the condition was not met";
  for await (const _ of attempts(limitMs, POLL_MS)) {
    try {
      const value = await look();
      if (value !== undefined && value !== false) return value;
    } catch (error) {
      last = messageOf(error);
    }
  }
  throw new Error(`gave up after ${limitMs / 1000} s waiting until ${what}: ${last}`);
}
