/** How far a task has come with its local volumes, and how much of that their records include. */
import { TaskState, VolumeUse, type Task } from "../proto/generated.ts";
import { hasEnded, isStandIn, isWanted, stateOf } from "./task-state.ts";
import { volumeSources } from "./volume-mounts.ts";

/** Whether the task may have written something on its node. */
export function hasStarted({ status }: Task): boolean {
  const { state = TaskState.NEW, container } = status ?? {};
  if (state >= TaskState.STARTING && state <= TaskState.COMPLETE) return true;
  return state === TaskState.FAILED || (state > TaskState.RUNNING && Boolean(container));
}

/** What the records should include by now. A stand-in counts only when it has taken over, or never will. */
export function volumeUseOf(task: Task): VolumeUse {
  if (task.nodeId === "" || volumeSources(task.spec).length === 0) return VolumeUse.NONE;
  if (hasEnded(task)) return VolumeUse.ENDED;
  if (stateOf(task) < TaskState.ASSIGNED || (isStandIn(task) && isWanted(task)))
    return VolumeUse.NONE;
  return hasStarted(task) ? VolumeUse.STARTED : VolumeUse.ASSIGNED;
}

/**
 * Whether the records include what the task says about the place of its data. They do a moment after each change, and
 * never while some manager cannot store them.
 */
export function isRecorded(task: Task): boolean {
  return task.volumeUse >= Math.min(volumeUseOf(task), VolumeUse.STARTED);
}
