import type { Clock } from "../../lib/clock.ts";
import { CLOCK_SKEW_MS_MAX } from "../../contract/node-conditions.ts";
import type { ClockOffset, SwarmTime } from "../../proto/generated.ts";

/**
 * A clock offset that was measured with a larger error, as after a stall of the node or the leader, does not replace
 * the node's last one.
 */
const ERROR_MS_MAX = CLOCK_SKEW_MS_MAX / 4;

/** The clocks of all nodes are compared at most this often. */
const COUNT_PERIOD_MS = 1_000;

type Count = Omit<SwarmTime, "leaderMs">;

/** The leader's clock is the reference, unless more than half of all clocks differ from it. Then the median is. */
function count(offsets: readonly number[]): Count {
  const near = (ms: number): number =>
    offsets.filter((other) => Math.abs(other - ms) <= CLOCK_SKEW_MS_MAX).length;
  const median = Float64Array.from(offsets).sort()[offsets.length >> 1] ?? 0;
  const majorityAheadMs = 2 * near(0) >= offsets.length ? 0 : median;
  return { majorityAheadMs, agreeing: near(majorityAheadMs), clocks: offsets.length };
}

/** Finds the time that most nodes have, so that a leader with a wrong clock does not make all others look wrong. */
export class ClockVotes {
  readonly #leaderId: string;
  readonly #clock: Clock;
  readonly #isConnected: (nodeId: string) => boolean;
  /** How far the clock of each other node is ahead of the leader's. */
  readonly #aheadMs = new Map<string, number>();
  #counted: (Count & { readonly atMs: number }) | undefined;

  constructor(leaderId: string, clock: Clock, isConnected: (nodeId: string) => boolean) {
    this.#leaderId = leaderId;
    this.#clock = clock;
    this.#isConnected = isConnected;
  }

  /** Takes what a node has measured at its previous heartbeat, and returns what it needs for the next measurement. */
  exchange(nodeId: string, offset: ClockOffset | null): SwarmTime {
    if (offset && offset.errorMs <= ERROR_MS_MAX && nodeId !== this.#leaderId)
      this.#aheadMs.set(nodeId, offset.aheadMs);
    const atMs = this.#clock.monotonic();
    if (!this.#counted || atMs - this.#counted.atMs >= COUNT_PERIOD_MS) {
      for (const id of this.#aheadMs.keys()) if (!this.#isConnected(id)) this.#aheadMs.delete(id);
      this.#counted = { ...count([0, ...this.#aheadMs.values()]), atMs };
    }
    const { majorityAheadMs, agreeing, clocks } = this.#counted;
    return { leaderMs: Math.round(this.#clock.now()), majorityAheadMs, agreeing, clocks };
  }
}
