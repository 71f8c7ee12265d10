/** The generations of a copy of a volume show whether its disk or its record has gone back in time. */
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

/** No disk has it. */
const UNREACHABLE = Number.MAX_SAFE_INTEGER;

/** The generation of a volume with these notes. */
export function highestOf(generations: NodeVolume["generations"]): number {
  return Math.max(0, ...Object.values(generations));
}

/** What the node is to do about a volume before it prepares a task. */
type Check = "refuse" | "compare" | "none";

/** @param waits whether the policy `wait` applies */
function checkOf(copy: VolumeCopy, task: Task, lookup: VolumeLookup, waits: boolean): Check {
  const replica = replicaOfTask(task);
  // The task may have been sent here because of a record that has since turned out to be wrong.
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
 * By name, the generation that each volume of the task must have, or its node does not prepare it. The leader learns only
 * with a heartbeat that a disk was put back to a snapshot, and may have sent a task by then. So it sends the generation of
 * each copy that the replica has claimed, unless the replica would start there anyway: under `start-empty`, on the
 * volume's only copy. If the record itself says that the task should not start there, it sends a generation that no disk
 * has, since nodes know no other way to refuse. The task's successor is then bound by the corrected records.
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
    // A user may have deleted the volume together with the service, and then created the service again.
    const knownAtMs = Math.max(copy.lastUsedAtMs, copy.meta?.createdAtMs ?? 0);
    const isKnown = copy.generation > 0 && knownAtMs >= (service?.meta?.createdAtMs ?? 0);
    if (check === "refuse") expected[copy.name] = UNREACHABLE;
    else if (check === "compare" && isKnown) expected[copy.name] = copy.generation;
  }
  return expected;
}

/** The generation for a copy that is filled at `version`. Other copies are ahead of the versions if the state has gone back. */
export function generationAbove(copies: Iterable<VolumeCopy>, version: number): number {
  return [...copies].reduce(
    (highest, { generation }) => Math.max(highest, generation + 1),
    version,
  );
}
