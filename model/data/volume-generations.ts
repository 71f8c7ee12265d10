/**
 * A copy is a volume on one node. Its generation rises with each start, move and restore, and is noted both on its disk
 * and in its record. Comparing the two shows whether either was rolled back to a snapshot.
 */
import {
  type Cluster,
  type NodeVolume,
  type Task,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { trustOf } from "./copy-state.ts";
import {
  claimOf,
  isDisposableFor,
  isUsedBy,
  replicaOfTask,
  type VolumeLookup,
} from "./volume-copies.ts";
import { volumesOf } from "./volume-mounts.ts";
import { hasWaitPolicy } from "./volume-policy.ts";

/** A sentinel generation that no disk reaches. It makes the node reject the task. */
const UNREACHABLE = Number.MAX_SAFE_INTEGER;

/** The highest generation recorded on a volume's disk. */
export function highestOf(generations: NodeVolume["generations"]): number {
  return Math.max(0, ...Object.values(generations));
}

/** What the node is to do about a volume before it prepares a task. */
type Check = "refuse" | "compare" | "none";

/** @param waits whether the volume policy `wait` applies, by which a replica never starts without its data */
function checkOf(copy: VolumeCopy, task: Task, lookup: VolumeLookup, waits: boolean): Check {
  const replica = replicaOfTask(task);
  // The task is older than the record's last change, so it may have been placed by a record that has proved wrong.
  const isStale = (task.meta?.createdAtMs ?? 0) < (copy.meta?.updatedAtMs ?? 0);
  // Without another copy, the policy `start-empty` starts the replica on whatever is there.
  const takesAny = !waits && lookup.copies(copy).length === 1;
  switch (trustOf(copy)) {
    case "restored":
    case "unconfirmed":
      return "refuse";
    case "missing": {
      const mayStartEmpty = !waits && lookup.service(replica.service)?.spec?.needsNoBackup;
      return isStale || !mayStartEmpty ? "refuse" : "compare";
    }
    case "deleted":
      if (takesAny) return "none";
      return isStale || waits ? "refuse" : "compare";
    case "gone-back":
      return isStale && !isUsedBy(copy, replica) ? "refuse" : "compare";
    case "refilled":
    case "confirmed":
      return takesAny ? "none" : "compare";
  }
}

/**
 * The minimum generation of each of the task's volumes, by name. The node rejects the task if a disk has less. The
 * leader learns of a rolled-back disk only from a heartbeat, possibly after it has sent the task. So it includes each
 * copy that the replica uses or has used, except a volume's only copy under `start-empty`. If the record itself forbids
 * the start, it sends {@link UNREACHABLE}, the only way to make a node refuse. The task's successor is then placed by
 * the corrected records.
 */
export function expectedGenerations(
  task: Task,
  lookup: VolumeLookup,
  cluster: Cluster | undefined,
): Task["volumeGenerations"] {
  const node = lookup.node(task.nodeId);
  const service = lookup.service(replicaOfTask(task).service);
  const expected: Record<string, number> = {};
  for (const volume of node && task.slot > 0 ? volumesOf(task, node) : []) {
    const copy = lookup.copies(volume).find(({ nodeId }) => nodeId === task.nodeId);
    if (!copy || !claimOf(copy, replicaOfTask(task)) || isDisposableFor(task, copy, lookup))
      continue;
    const check = checkOf(copy, task, lookup, hasWaitPolicy(service?.spec, cluster));
    // Do not compare a generation from before the service was created: a user may have deleted the volume with an earlier
    // service of that name.
    const knownAtMs = Math.max(copy.lastUsedAtMs, copy.meta?.createdAtMs ?? 0);
    const isKnown = copy.generation > 0 && knownAtMs >= (service?.meta?.createdAtMs ?? 0);
    if (check === "refuse") expected[copy.name] = UNREACHABLE;
    else if (check === "compare" && isKnown) expected[copy.name] = copy.generation;
  }
  return expected;
}

/**
 * The generation for a copy that is filled at store `version`. It exceeds those of all `copies`, which may be above
 * `version` after a rollback of the state.
 */
export function generationAbove(copies: Iterable<VolumeCopy>, version: number): number {
  return [...copies].reduce(
    (highest, { generation }) => Math.max(highest, generation + 1),
    version,
  );
}
