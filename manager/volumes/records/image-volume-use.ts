/**
 * How tasks change the records of image volumes: those that only their images declare. A record describes a "copy" (a
 * volume on one node), and has a "claim" for the replica that uses it. A copy is left behind when that replica
 * continues on another node.
 */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { replicaInName } from "../../../contract/image-volume.ts";
import { hasLostData, isOutdated, roleOf, withClaims } from "../../../model/data/copy-state.ts";
import { lastStarted } from "../../../model/data/image-data.ts";
import {
  changedImageVolumes,
  filledMark,
  mayMountImageVolume,
  unrecordedImageVolumes,
} from "../../../model/data/image-volumes.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { isProvisional, isWanted, stateOf } from "../../../model/task-state.ts";
import { claimOf, replicaOfTask } from "../../../model/data/volume-copies.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import { volumeRuntime } from "../../../model/data/volume-mounts.ts";
import {
  TaskState,
  type Task,
  type VolumeClaim,
  type VolumeCopy,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { copiesOf, tasksInSlot } from "../../store/volume-lookup.ts";
import type { CopyDraft, Moment } from "./copy-draft.ts";

/** Whether the replica continues on another node than this task's, as when a node that was unreachable reports late. */
function isOvertaken(task: Task, view: StoreView): boolean {
  if (isProvisional(task)) return true;
  if (isWanted(task)) return false;
  const started = tasksInSlot(view, task).filter((one) => hasStarted(one) && !isProvisional(one));
  return newestOf([task, ...started])?.nodeId !== task.nodeId;
}

/**
 * Records that the task has started on the image volume `name`. Invariant: such a copy has at most one claim, since its
 * name includes the replica. So a renamed service replaces the old claim.
 */
function noteStart(task: Task, name: string, draft: CopyDraft, { nowMs, newId }: Moment): void {
  const volume = { runtime: volumeRuntime(task.spec), name };
  const replica = replicaOfTask(task);
  const claimed = (copy: VolumeCopy, hasLeft: boolean): VolumeCopy =>
    withClaims(copy, [{ ...replica, hasLeft }]);
  const known = draft.getOrMake({ nodeId: task.nodeId, volume }, newId);
  const owner = known.owner || (task.serviceAnnotations?.labels[STACK_LABEL] ?? replica.service);
  // Record the volume as present without waiting for the node's list, since an empty one may be removed before that. The
  // task's status says whether it has files.
  const copy = { ...known, owner, isPresent: true, isEmpty: known.isEmpty || !known.isPresent };
  if (isOvertaken(task, draft.view)) {
    if (copy.claims.length === 0 && !isOutdated(copy)) draft.put(claimed(copy, true));
    return;
  }
  // The copies of a global service on other nodes belong to other replicas.
  const others = [...draft.copiesOf(volume), ...draft.claimedBy(replica)]
    .filter((one) => task.slot > 0 && one.name === name && one.id !== copy.id)
    // Check the owner too: a copy of the same name may belong to another stack, whose name begins like this one's.
    .filter((one) => (one.owner === owner && one.claims.length > 0) || claimOf(one, replica));
  for (const other of others) draft.put(claimed(other, true));
  const wasGivenUp = isOutdated(copy) || copy.claims.some(({ hasLeft }) => hasLeft);
  const hasGoneBack = copy.hasGoneBack || (wasGivenUp && !copy.isEmpty && others.length > 0);
  draft.put({ ...claimed(copy, false), hasGoneBack, lastUsedAtMs: nowMs });
}

/**
 * Records from the task's status whether an image volume has files. The node may never list it again, as when the task
 * saved its data during the machine's shutdown.
 */
function noteContent(task: Task, name: string, isEmpty: boolean, draft: CopyDraft): void {
  const copy = draft.get({
    nodeId: task.nodeId,
    volume: { runtime: volumeRuntime(task.spec), name },
  });
  // Only the latest task may declare the volume empty, since a later one may have filled it again.
  const isLast = lastStarted([task, ...tasksInSlot(draft.view, task)])?.id === task.id;
  if (!copy || (isEmpty && (!isLast || hasLostData(copy)))) return;
  draft.put({ ...copy, isEmpty });
}

/** Adds what the task has newly reported about its image volumes to the draft. Returns the task, marked as recorded. */
export function noteImageVolumes(task: Task, draft: CopyDraft, moment: Moment): Task {
  const names = unrecordedImageVolumes(task);
  for (const name of names) noteStart(task, name, draft, moment);
  const recorded = new Set([...task.recordedImageVolumes, ...names]);
  const changed = changedImageVolumes({ ...task, recordedImageVolumes: [...recorded] });
  for (const name of changed) {
    const isEmptied = recorded.delete(filledMark(name));
    if (!isEmptied) recorded.add(filledMark(name));
    noteContent(task, name, isEmptied, draft);
  }
  return names.length + changed.length === 0
    ? task
    : { ...task, recordedImageVolumes: [...recorded] };
}

/**
 * Whether the claim's replica runs without this image volume, although it has started on no other copy: its image or
 * its mounts have changed. That is not stored, so that a rollback finds the volume again.
 */
export function runsWithout(
  view: StoreView,
  copy: VolumeCopy,
  { service, slot }: VolumeClaim,
): boolean {
  if (replicaInName(copy.name) === "") return false;
  const [{ id: serviceId = "" } = {}] = view.service.named(service);
  const tasks = tasksInSlot(view, { serviceId, slot, nodeId: copy.nodeId });
  const running = tasks.filter((task) => isWanted(task) && stateOf(task) === TaskState.RUNNING);
  const mounts = (task: Task): boolean =>
    task.nodeId === copy.nodeId && mayMountImageVolume(task, copy.name);
  return running.length > 0 && !running.some(mounts);
}

/** Whether the replica has gone back to an older copy of this image volume. Only then is an empty copy reported to users. */
export function wasLeftForOlder(view: StoreView, copy: VolumeCopy): boolean {
  return copiesOf(view, copy).some(
    (one) => one.id !== copy.id && one.hasGoneBack && roleOf(one) === "in-use",
  );
}
