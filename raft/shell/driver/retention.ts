import type { Status } from "../../core/types.ts";

/**
 * A leader keeps up to this many times `keepEntries` for members that replicate more slowly than it takes snapshots. If
 * they were sent a snapshot each time, they would start over and never catch up.
 */
const KEEP_FOR_SLOW = 10;

/** Everything that determines how much of the log is kept. */
export interface Retention {
  /** Index of the newest snapshot. */
  readonly snapshotIndex: number;
  /** Number of entries always kept before the snapshot. */
  readonly keepEntries: number;
  /** Indexes of the snapshots being sent. Their receivers continue from there. */
  readonly sending: readonly number[];
  /** A leader's progress of each peer; empty on other members. */
  readonly progress: Status["progress"];
}

/** The last entry that is no longer needed; below 1 when all are needed. */
export function compactThrough(retention: Retention): number {
  const { snapshotIndex, keepEntries, sending, progress } = retention;
  let slowest = Infinity;
  for (const { view } of progress)
    if (view.recentActive && view.state === "replicate") slowest = Math.min(slowest, view.match);
  const patience = snapshotIndex - keepEntries * KEEP_FOR_SLOW;
  return Math.min(snapshotIndex - keepEntries, Math.max(slowest, patience), ...sending);
}
