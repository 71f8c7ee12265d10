import type { Clock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Random } from "../../lib/random.ts";

/** The dependencies for retrying. Unlike those of `lib/retry.ts`, they are available in browsers. */
export interface Retrying {
  readonly clock: Pick<Clock, "after">;
  readonly random: () => Promise<Pick<Random, "float">>;
  readonly signal: AbortSignal;
}

/** The maximum delay before each retry. Jitter shortens it by up to half. */
const DELAYS_MS = [50, 100, 200, 400];

/**
 * Runs `attempt`, which reads an object, changes it and writes it back. Runs it again when the object was changed
 * between the read and the write, often by the cluster itself.
 */
export async function readModifyWrite<T>(
  attempt: () => Promise<T>,
  { clock, random, signal }: Retrying,
): Promise<T> {
  for (const delayMs of DELAYS_MS) {
    try {
      return await attempt();
    } catch (error) {
      if (!isSwarmError(error, "out-of-sequence")) throw error;
    }
    const waitMs = delayMs * (1 - (await random()).float() / 2);
    await new Promise<void>((resolve) => clock.after(waitMs, resolve));
    signal.throwIfAborted();
  }
  return attempt();
}
