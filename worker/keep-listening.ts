import type { BaseModules } from "../lib/base-modules.ts";
import { sleep } from "../lib/clock.ts";
import { isSwarmError } from "../lib/errors.ts";
import type { Caller } from "../proto/call.ts";

const RETRY_MS = 500;

/** What identifies a node in the streams of its session. */
export interface SessionCaller {
  readonly sessionId: string;
  readonly caller: Caller;
}

export type ListeningModules = Pick<BaseModules, "clock" | "log">;

/**
 * Listens to a broker of the managers until `signal` aborts. Calls `listen` again whenever it ends or fails, so
 * that such an error never ends the session.
 *
 * @param what name of the stream, for the log
 */
export async function keepListening(
  what: string,
  listen: () => Promise<void>,
  { clock, log }: ListeningModules,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    try {
      await listen();
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      log.debug({ err: error }, `${what} ended`);
    }
    await sleep(clock, RETRY_MS, signal);
  }
}
