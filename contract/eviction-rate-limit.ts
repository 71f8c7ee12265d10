/** The eviction rate limit, which slows replacements down when many nodes fail together (docs/troubleshooting.md). */

/** The eviction rate limit engages when at least this many nodes have failed together, and more than this share of all. */
export const MASS_FAILURE_NODES_MIN = 3;
const MASS_FAILURE_SHARE = 1 / 3;

/** How long the eviction rate limit delays replacing the tasks of all those nodes. */
export const EVICTION_DELAY_MS = 60_000;

/** After that, the time between two nodes whose tasks are replaced. */
export const EVICTION_INTERVAL_MS = 10_000;

/** Whether so many of the nodes have failed that the eviction rate limit engages. */
export function isMassFailure(failed: number, nodes: number): boolean {
  return failed >= MASS_FAILURE_NODES_MIN && failed > nodes * MASS_FAILURE_SHARE;
}
