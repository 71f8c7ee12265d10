import { sleep, type Clock } from "../../lib/clock.ts";
import { isRetryable, isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";

/** The context of a long operation on hosts. It prints nothing: its caller decides what to show. */
export interface HostWork {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Called when a step begins. `subject` is the host or service that it concerns. */
  readonly onStep: (text: string, subject?: string) => void;
  /** Called with each warning; the operation continues. */
  readonly onWarning: (text: string) => void;
}

/** Default for how long a node may take to join, leave or change its role. */
export const SETTLE_MS = 90_000;

const POLL_MS = 200;

/** Docker answers with status 500 while a node changes its role or a leader is elected. */
function mayPass(error: unknown): boolean {
  return (
    isRetryable(error) || isSwarmError(error, "internal") || isSwarmError(error, "out-of-sequence")
  );
}

/**
 * Repeats `attempt` until it returns true. It returns a text to say what is still missing. Transient errors are
 * retried, so it has to be idempotent. Throws `deadline` with the last text or error.
 */
export async function until(
  { clock, signal }: Pick<HostWork, "clock" | "signal">,
  attempt: () => Promise<true | string>,
  limitMs = SETTLE_MS,
): Promise<void> {
  const endMs = clock.monotonic() + limitMs;
  for (;;) {
    const missing = await attempt().catch((error: unknown) => {
      if (!mayPass(error)) throw error;
      return messageOf(error);
    });
    if (missing === true) return;
    if (clock.monotonic() > endMs)
      throw new SwarmError("deadline", `after ${Math.round(limitMs / 1_000)} s: ${missing}`);
    await sleep(clock, POLL_MS, signal);
  }
}

/** Adds `subject` to the message of a failure of `work`. */
export async function about<T>(subject: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!isSwarmError(error) || error.code === "cancelled") throw error;
    throw new SwarmError(error.code, `${subject}: ${error.message}`, { cause: error });
  }
}
