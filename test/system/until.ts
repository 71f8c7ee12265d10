import { firstResult } from "../../tools/demo/wait.ts";
import { attempts } from "../fakes/attempts.ts";

/** Minimum interval between checks of a condition. */
const POLL_MS = 50;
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
  const lookForValue = async (): Promise<T | undefined> => {
    const value = await look();
    return value === false ? undefined : value;
  };
  return firstResult(what, lookForValue, limitMs, attempts(limitMs, POLL_MS));
}
