import { attempts } from "./attempts.ts";

/** Minimum interval between checks of a condition. */
const POLL_MS = 5;
/** Default timeout; shorter than mocha's, so that the error names the condition. */
const WITHIN_MS = 60_000;

type Awaitable<T> = T | Promise<T>;

/** Waits until `condition` returns a truthy value, and returns it; fails after `withinMs`. */
export async function eventually<T>(
  what: string,
  condition: () => Awaitable<T | undefined | null | false>,
  withinMs = WITHIN_MS,
): Promise<T> {
  for await (const _ of attempts(withinMs, POLL_MS)) {
    const value = await condition();
    if (value) return value;
  }
  throw new Error(`waited in vain until ${what}`);
}
