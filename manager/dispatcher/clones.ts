import type { Clock } from "../../lib/clock.ts";
import { CLONE_RETRY_MS } from "../../model/clones.ts";

/**
 * A clone (another machine that runs with a copy of a node's state) is forgotten after this long without a registration
 * attempt.
 */
export const CLONE_MEMORY_MS = 3 * CLONE_RETRY_MS;

/** How many clones of one node are reported at a time. */
const CLONES_MAX = 8;

/** The refused clones that still ask for a session. Kept in the leader's memory only. */
export class Clones {
  /** Time of the last registration attempt, by node id and address. */
  readonly #askedAt = new Map<string, Map<string, number>>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records a registration attempt of the clone at `addr`. */
  note(nodeId: string, addr: string): void {
    const present = this.addrsOf(nodeId);
    if (present.length >= CLONES_MAX && !present.includes(addr)) return;
    const times = this.#askedAt.get(nodeId) ?? new Map<string, number>();
    this.#askedAt.set(nodeId, times.set(addr, this.#clock.monotonic()));
  }

  addrsOf(nodeId: string): readonly string[] {
    const times = this.#askedAt.get(nodeId);
    if (!times) return [];
    for (const [addr, atMs] of times)
      if (this.#clock.monotonic() - atMs > CLONE_MEMORY_MS) times.delete(addr);
    return [...times.keys()];
  }

  /** Call it when the node is removed. */
  forget(nodeId: string): void {
    this.#askedAt.delete(nodeId);
  }
}
