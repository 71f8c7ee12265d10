import type { Clock } from "../../lib/clock.ts";
import { isRetryable, messageOf } from "../../lib/errors.ts";
import { sleep } from "../../lib/sleep.ts";
import type { Work } from "../work.ts";

/** The same interval as docker's. */
const POLL_PERIOD_MS = 200;

/** How long the swarm may be unavailable while a leader is elected or swarmd restarts. */
const SILENCE_LIMIT_MS = 30_000;

/** The parts of `Work` that polling needs, all of which are available in browsers too. */
export type Polling = Omit<Work, "api" | "clock"> & {
  readonly clock: Pick<Clock, "after" | "monotonic">;
};

/** The result of `read`, which is repeated through a change of leader. */
export async function patiently<T>(
  read: () => Promise<T>,
  { clock, signal, onWarning }: Polling,
): Promise<T> {
  const beganMs = clock.monotonic();
  for (let attempt = 1; ; attempt++) {
    try {
      return await read();
    } catch (error) {
      if (!isRetryable(error) || clock.monotonic() - beganMs > SILENCE_LIMIT_MS) throw error;
      if (attempt === 1) onWarning(`Waiting for the swarm: ${messageOf(error)}`);
    }
    await sleep(clock, POLL_PERIOD_MS, signal);
  }
}

/** Yields the result of each poll. Ends only by throwing. */
export async function* polls<T>(read: () => Promise<T>, work: Polling): AsyncGenerator<T> {
  for (;;) {
    yield await patiently(read, work);
    await sleep(work.clock, POLL_PERIOD_MS, work.signal);
  }
}
