import { isSwarmError, type SwarmError } from "../../lib/errors.ts";
import type { Random } from "../../lib/random.ts";

/** The upper bound of the random wait grows as 100 ms + 2 × the previous bound, up to a maximum. */
const BACKOFF_STEP_MS = 100;
const BACKOFF_MAX_MS = 2_000;
/** Upper bound of the wait while the managers elect a leader, which takes about two seconds. */
const ELECTION_WAIT_MS = 250;
/** After this many of those waits, the swarm has probably lost quorum. */
const ELECTION_WAITS_MAX = 32;
/** If a session breaks after lasting this long, the fault is probably not on this node … */
const STABLE_SESSION_MS = 1_000;
/** … so the agent reconnects within this time: the leader has changed. */
const RECONNECT_JITTER_MS = 50;
/**
 * In a large swarm, the two bounds grow to these shares of the time that all nodes need to connect: 5 s and 2 s with 5,000
 * nodes. A longer backoff would use up the grace period of a node that alone has lost its connection.
 */
const BACKOFF_SHARE = 1 / 20;
const ELECTION_WAIT_SHARE = 1 / 50;
/** Redirections to a leader that are followed without a wait. */
const REDIRECTS_MAX = 3;

/** The leader's address in a manager's refusal; empty if there is none. */
export function leaderOf(error: unknown): string {
  return isSwarmError(error, "not-leader") ? (error.details["leader"] ?? "") : "";
}

/** Decides when an agent opens its next session, unless a new leader announces itself before. Pure. */
export class Reconnection {
  #boundMs = 0;
  #redirects = 0;
  #electionWaits = 0;

  /**
   * The milliseconds to wait after a session that lasted `servedMs` and ended with `error`.
   * @param connectAllMs the time that all nodes of the swarm need to connect to one manager
   */
  next(servedMs: number, error: SwarmError, random: Random, connectAllMs: number): number {
    if (servedMs >= STABLE_SESSION_MS) {
      this.#boundMs = this.#redirects = this.#electionWaits = 0;
      return random.float() * RECONNECT_JITTER_MS;
    }
    if (leaderOf(error) !== "" && this.#redirects++ < REDIRECTS_MAX) return 0;
    this.#redirects = 0;
    if (error.code === "not-leader" && this.#electionWaits++ < ELECTION_WAITS_MAX)
      return random.float() * Math.max(ELECTION_WAIT_MS, connectAllMs * ELECTION_WAIT_SHARE);
    const maxMs = Math.max(BACKOFF_MAX_MS, connectAllMs * BACKOFF_SHARE);
    this.#boundMs = Math.min(maxMs, BACKOFF_STEP_MS + 2 * this.#boundMs);
    return random.float() * this.#boundMs;
  }
}
