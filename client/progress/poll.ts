import type { Clock } from "../../lib/clock.ts";
import { isRetryable, messageOf } from "../../lib/errors.ts";
import { sleep } from "../../lib/sleep.ts";
import type { Work } from "../work.ts";

/** The same interval as docker's. */
const POLL_PERIOD_MS = 200;

/** How long the swarm may be unavailable while a leader is elected or swarmd restarts. */
const SILENCE_LIMIT_MS = 30_000;

/** What a browser has too. */
export type Polling = Omit<Work, "api" | "clock"> & {
  readonly clock: Pick<Clock, "after" | "monotonic">;
};

/** Yields the result of each poll, and retries through a change of leader. Ends only by throwing. */
export async function* polls<T>(
  read: () => Promise<T>,
  { clock, signal, onWarning }: Polling,
): AsyncGenerator<T> {
  let heardAt = clock.monotonic();
  let isSilent = false;
  for (;;) {
    try {
      const seen = await read();
      heardAt = clock.monotonic();
      isSilent = false;
      yield seen;
    } catch (error) {
      const silentMs = clock.monotonic() - heardAt;
      if (!isRetryable(error) || silentMs > SILENCE_LIMIT_MS) throw error;
      if (!isSilent) onWarning(`Waiting for the swarm: ${messageOf(error)}`);
      isSilent = true;
    }
    await sleep(clock, POLL_PERIOD_MS, signal);
  }
}
