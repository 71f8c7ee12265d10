import { isSwarmError, type SwarmError } from "../../lib/errors.ts";
import type { Random } from "../../lib/random.ts";

/** The upper bound of the random wait grows as min(2 s, 100 ms + 2 × the previous bound); further in large swarms. */
const BACKOFF_STEP_MS = 100;
const BACKOFF_MAX_MS = 2_000;
/** Upper bound of the wait while the managers elect a leader, which takes about two seconds. */
const ELECTION_WAIT_MS = 250;
/** If a session breaks after lasting this long, the fault is probably not on this node … */
const STABLE_SESSION_MS = 1_000;
/** … so the agent reconnects within this time: the leader has changed. */
const RECONNECT_JITTER_MS = 50;
/** In a large swarm, the agent retries the same leader within this time, long before the node counts as down. */
const SAME_LEADER_JITTER_MS = 1_000;
/** After a timeout, the bound is at least this share of the spread: the leader may have more connections than it can accept. */
const TIMEOUT_SPREAD_SHARE = 0.25;
/** Redirections to a leader that are followed without a wait. */
const REDIRECTS_MAX = 3;

/** The leader's address in a manager's refusal; empty if there is none. */
export function leaderOf(error: unknown): string {
  return isSwarmError(error, "not-leader") ? (error.details["leader"] ?? "") : "";
}

/** The next attempt to register. */
export interface Attempt {
  readonly waitMs: number;
  /** Whether to retry the same manager. Otherwise the reported leader, or any other manager, is tried. */
  readonly isSameManager: boolean;
}

/** Decides when and where an agent opens its next session. Pure. */
export class Reconnection {
  /** Window over which the last leader asked its nodes to stagger their connections to the next leader. */
  spreadMs = 0;
  #boundMs = 0;
  #redirects = 0;
  /** Whether the last attempt checked that the leader is still there. */
  #wasCheck = false;

  /** The attempt after a session that lasted `servedMs` and ended with `error`. */
  next(servedMs: number, error: SwarmError, random: Random): Attempt {
    const isStable = servedMs >= STABLE_SESSION_MS;
    const isLeaderGone = isStable || this.#wasCheck;
    // If only this node's connection broke, it must not stagger its retry: the leader is timing its absence.
    const isCounted = isStable || (servedMs > 0 && !this.#wasCheck);
    this.#wasCheck = isCounted && this.spreadMs > 0 && error.code !== "not-leader";
    if (isStable) this.#boundMs = this.#redirects = 0;
    const boundMs = this.#wasCheck
      ? Math.min(this.spreadMs, SAME_LEADER_JITTER_MS)
      : isLeaderGone
        ? Math.max(this.spreadMs, RECONNECT_JITTER_MS)
        : this.#backOff(error);
    return { waitMs: boundMs === 0 ? 0 : random.float() * boundMs, isSameManager: this.#wasCheck };
  }

  #backOff(error: SwarmError): number {
    if (leaderOf(error) !== "" && this.#redirects++ < REDIRECTS_MAX) return 0;
    this.#redirects = 0;
    if (error.code === "not-leader") return Math.max(ELECTION_WAIT_MS, this.spreadMs);
    const mostMs = Math.max(BACKOFF_MAX_MS, this.spreadMs);
    const leastMs = error.code === "deadline" ? this.spreadMs * TIMEOUT_SPREAD_SHARE : 0;
    this.#boundMs = Math.min(mostMs, Math.max(leastMs, BACKOFF_STEP_MS + 2 * this.#boundMs));
    return this.#boundMs;
  }
}
