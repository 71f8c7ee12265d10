import type { Clock } from "../../lib/clock.ts";

/** Time for each node when all connect to a new leader; a little more than a registration costs it. */
const SPREAD_MS_PER_NODE = 20;
/** Enough for 5,000 nodes. If they come faster than the leader admits them, their attempts time out and are repeated. */
const SPREAD_MAX_MS = 100_000;
/** Up to this many nodes reconnect without a spread. */
const UNSPREAD_NODES_MAX = 32;

/** The period over which nodes spread their connections to a new leader, milliseconds. */
export function reconnectSpreadMs(nodes: number): number {
  return nodes <= UNSPREAD_NODES_MAX ? 0 : Math.min(SPREAD_MAX_MS, nodes * SPREAD_MS_PER_NODE);
}

/**
 * Admits one registration for each round of the event loop, so that the nodes that are in get their pings and heartbeats
 * answered in between. The rate thus follows from what the leader can handle. The queue has at most one entry for each
 * open call. Planning loops take their turns from the same queue, so they slow down while it is long.
 */
export class Admission {
  readonly #clock: Clock;
  #waiting = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether a registration waits. */
  get isQueued(): boolean {
    return this.#waiting > 0;
  }

  /** Resolves when it is the caller's turn to register. */
  async enter(): Promise<void> {
    this.#waiting++;
    await this.#clock.turn();
    this.#waiting--;
  }
}
