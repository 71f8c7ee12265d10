import { isSwarmError } from "../../lib/errors.ts";
import { retry, type RetryOptions } from "../../lib/retry.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Random } from "../../lib/random.ts";

/** What it takes to try again. */
export interface Retrying {
  readonly clock: Clock;
  readonly random: () => Promise<Random>;
  readonly signal: AbortSignal;
}

/** Attempts, and the delays between them, when an object was changed in the meantime. */
const STALE_RETRY: RetryOptions = {
  backoff: { firstMs: 50, maxMs: 500, factor: 2 },
  attemptsMax: 5,
  when: (error) => isSwarmError(error, "out-of-sequence"),
};

/**
 * Runs `attempt`, which reads an object, changes it and writes it back. Runs it again when the object was changed
 * between the read and the write, often by the cluster itself.
 */
export async function readModifyWrite<T>(
  attempt: () => Promise<T>,
  { clock, random, signal }: Retrying,
): Promise<T> {
  return retry(attempt, STALE_RETRY, { clock, random: await random() }, signal);
}
