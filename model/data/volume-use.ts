/** A task's progress in using its local volumes, and how much of it the volume records include. */
import { TaskState, VolumeUse, type Task } from "../../proto/generated.ts";
import { leftVolumesOf } from "./task-notes.ts";
import { hasEnded, isProvisional, isWanted, stateOf } from "../task-state.ts";
import { volumeSources } from "./volume-mounts.ts";
import { unrecordedImageVolumes } from "./image-volumes.ts";
import { unrecordedFileVolumes } from "./file-volumes.ts";

/** Whether the task may have written something on its node. */
export function hasStarted({ status }: Task): boolean {
  const { state = TaskState.NEW, container, neverRan } = status ?? {};
  if (neverRan) return false;
  if (state >= TaskState.STARTING && state <= TaskState.COMPLETE) return true;
  return state === TaskState.FAILED || (state > TaskState.RUNNING && Boolean(container));
}

/** Whether the task was placed away from its replica's data, but never ran, so that no data was left behind. */
export function hasLeftInVain(task: Task): boolean {
  const isBoundHere = task.volumeNodeId === task.nodeId;
  return task.status?.neverRan === true && !isBoundHere && leftVolumesOf(task) !== null;
}

/**
 * The stage of the task's volume use that the records should include by now. A provisional replacement (for a task on a
 * lost node that may return) counts only once it has taken over, or been given up.
 */
export function volumeUseOf(task: Task): VolumeUse {
  if (task.nodeId === "" || volumeSources(task.spec).length === 0) return VolumeUse.NONE;
  if (hasEnded(task)) return VolumeUse.ENDED;
  if (stateOf(task) < TaskState.ASSIGNED || (isProvisional(task) && isWanted(task)))
    return VolumeUse.NONE;
  return hasStarted(task) ? VolumeUse.STARTED : VolumeUse.ASSIGNED;
}

/** Whether this update of a task records a further stage of its volume use. */
export function wasJustRecorded(old: Task, task: Task): boolean {
  return old.volumeUse !== task.volumeUse;
}

/**
 * Whether the records reflect the task's data location. They catch up shortly after each change, but never while some
 * manager cannot store them.
 */
export function isRecorded(task: Task): boolean {
  const telling = hasLeftInVain(task) ? VolumeUse.ENDED : VolumeUse.STARTED;
  return (
    task.volumeUse >= Math.min(volumeUseOf(task), telling) &&
    unrecordedImageVolumes(task).length === 0 &&
    unrecordedFileVolumes(task).length === 0
  );
}
