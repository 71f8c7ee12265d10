/** The generations of a copy of a volume show whether its disk or its record has gone back in time. */
import {
  type Cluster,
  type NodeVolume,
  type Task,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { hasWaitPolicy } from "./volume-binding.ts";
import {
  claimOf,
  copyId,
  isDeleted,
  isRestored,
  replicaOfTask,
  volumeKey,
  type VolumeLookup,
} from "./volume-copies.ts";
import { volumesOf } from "./volume-mounts.ts";

/** No disk has it. */
const UNREACHABLE = Number.MAX_SAFE_INTEGER;

/** The generation of a volume with these notes. */
export function highestOf(generations: NodeVolume["generations"]): number {
  return Math.max(0, ...Object.values(generations));
}

/**
 * By name, the generations that the records expect of the task's volumes. The node checks them, because it may be asked
 * to start the task before the leader has learned that its disk was put back to a snapshot.
 */
export function expectedGenerations(
  task: Task,
  lookup: VolumeLookup,
  cluster: Cluster | undefined,
): Task["volumeGenerations"] {
  const node = lookup.node(task.nodeId);
  const waits = hasWaitPolicy(lookup.service(replicaOfTask(task).service)?.spec, cluster);
  const expected: Record<string, number> = {};
  for (const volume of node && task.slot > 0 ? volumesOf(task, node) : []) {
    const copies = [...lookup.copies(volumeKey(volume))];
    const copy = copies.find(({ id }) => id === copyId(task.nodeId, volume));
    const claim = copy && claimOf(copy, replicaOfTask(task));
    // Without another copy, this policy starts the replica on whatever is there.
    const startsAnyway = copies.length === 1 && !waits;
    if (!claim || (startsAnyway && !copy.hasGoneBack && !isRestored(copy))) continue;
    const service = lookup.service(claim.service);
    // The task was sent here because of a record that has since turned out to be wrong.
    const isWrong = isDeleted(copy) || (copy.hasGoneBack && claim.hasLeft);
    // A later task may have been planned before that was stored. Only one that may start without its data is let through.
    const needsData = waits || (copy.hasGoneBack && !service?.spec?.needsNoBackup);
    const wasBoundEarlier = (task.meta?.createdAtMs ?? 0) < (copy.meta?.updatedAtMs ?? 0);
    const isRefused = isWrong && (wasBoundEarlier || (needsData && isDeleted(copy)));
    // A user may have deleted the volume together with the service, and then created the service again.
    const knownAtMs = Math.max(copy.lastUsedAtMs, copy.meta?.createdAtMs ?? 0);
    const isOfService = knownAtMs >= (service?.meta?.createdAtMs ?? 0);
    if (isRestored(copy) || isRefused) expected[copy.name] = UNREACHABLE;
    else if (isOfService && copy.generation > 0) expected[copy.name] = copy.generation;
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
