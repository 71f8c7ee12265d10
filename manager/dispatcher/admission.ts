import type { Clock } from "../../lib/clock.ts";

/** A little more than a TLS handshake and a registration cost a manager. */
const CONNECT_MS_PER_NODE = 20;
/** Enough for 5,000 nodes. */
const CONNECT_ALL_MAX_MS = 100_000;
/** Up to this many nodes do not delay each other. */
const FEW_NODES_MAX = 32;

/** The time that so many nodes get to open new connections to one manager, milliseconds. */
export function connectAllMs(nodes: number): number {
  return nodes <= FEW_NODES_MAX ? 0 : Math.min(CONNECT_ALL_MAX_MS, nodes * CONNECT_MS_PER_NODE);
}

/**
 * Admits one registration for each round of the event loop, so that registered nodes get their heartbeats answered in
 * between. The rate thus follows from what the leader can handle. The queue has at most one entry for each open call.
 * Planning loops yield through the same queue (`clock.turn`), so they slow down while it is long.
 */
export class Admission {
  readonly #clock: Clock;
  #waiting = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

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
