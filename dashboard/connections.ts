/**
 * A browser opens six connections to a server for all its tabs, and queues further requests without telling the page.
 * The tabs therefore count their requests with Web Locks, and reading never takes the last two connections.
 * One more is kept for the lists of the swarm, which must not wait behind reads that ask the leader or every node.
 */
import { unavailable } from "../lib/errors.ts";
import { anySignal } from "./any-signal.ts";
import { browserClock } from "./browser-clock.ts";

const CONNECTIONS = { read: 3, list: 4, action: 6 } as const;

/**
 * How long an action waits for a free connection before it fails. It allows for the parallel requests of one action.
 */
const ACTION_WAIT_MS = 2_000;

const BUSY =
  "The request was not sent, because other actions use all connections of this browser. Try again when one of them has ended.";

export type Purpose = keyof typeof CONNECTIONS;

/** Resolves to a function that gives the connection back. A read waits for its turn, and an action fails instead. */
export function takeConnection(purpose: Purpose, signal: AbortSignal): Promise<() => void> {
  return new Promise((resolve, reject) => {
    const waiting = new AbortController();
    if (purpose === "action")
      browserClock.after(ACTION_WAIT_MS, () => waiting.abort(unavailable(BUSY)));
    const options = { signal: anySignal(signal, waiting.signal) };
    const hold = async (): Promise<void> => {
      options.signal.throwIfAborted();
      await new Promise<void>((release) => {
        resolve(release);
        waiting.abort();
      });
    };
    for (let at = CONNECTIONS[purpose]; at > 0; at--)
      navigator.locks.request(`skep.connection.${at}`, options, hold).catch(reject);
  });
}
