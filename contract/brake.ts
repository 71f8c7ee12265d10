/** The limits of the brake, which slows replacements down when many nodes fail together (docs/failures.md). */

/** The brake engages when at least this many nodes have failed together, and more than this share of all. */
export const BRAKE_NODES_MIN = 3;
const BRAKE_SHARE = 1 / 3;

/** How long the brake delays replacing the tasks of all those nodes. */
export const BRAKE_HOLD_MS = 60_000;

/** After that, the time between two nodes whose tasks are replaced. */
export const BRAKE_STEP_MS = 10_000;

/** Whether so many of the nodes have failed that the brake engages. */
export function isMany(failed: number, nodes: number): boolean {
  return failed >= BRAKE_NODES_MIN && failed > nodes * BRAKE_SHARE;
}
