/**
 * Reads the fields about its replica's data that the orchestrator stored in a task when it bound the task to a node
 * (`binding.ts`).
 */
import { VolumeWait, type LeftVolumes, type Task } from "../../proto/generated.ts";
import { neededVolumes } from "./task-storage.ts";

/** Whether the task may run only on the node with its data, or has to wait until that is clear. */
export function isBound({ volumeNodeId, volumeWait }: Task): boolean {
  return volumeNodeId !== "" || volumeWait !== VolumeWait.NONE;
}

/** The node with the local volumes of the task's slot, if the task is on another one; otherwise null. */
export function leftVolumesOf({ nodeId, volumeNodeId, origin, spec }: Task): LeftVolumes | null {
  if (nodeId === "") return null;
  // The node was removed while the task waited for it.
  if (volumeNodeId !== "" && volumeNodeId !== nodeId && neededVolumes(spec).length > 0)
    return { nodeId: volumeNodeId, hostname: "" };
  const left = origin?.leftVolumes;
  return left && left.nodeId !== nodeId ? left : null;
}

/** The task without its record of left-behind volumes, for after a user has chosen the copies on its node. */
export function withoutLeftVolumes(task: Task): Task {
  const origin = task.origin && { ...task.origin, leftVolumes: null };
  return { ...task, volumeNodeId: task.nodeId, origin };
}

/** The other nodes on which the task's slot has written to its bind mounts, the latest last. */
export function leftDirectoriesOf(task: Task): readonly LeftVolumes[] {
  const { nodeId, origin, hasOutdatedDirectories } = task;
  return nodeId === "" || hasOutdatedDirectories
    ? []
    : (origin?.writtenNodes ?? []).filter((one) => one.nodeId !== nodeId);
}

/** The node that had the current data of the slot's directories before the task. */
export function directoriesBefore({ origin }: Pick<Task, "origin">): LeftVolumes | undefined {
  return origin?.writtenNodes.at(-1);
}

/** The node with the volumes that the task may leave behind, or with its directories; empty if there is none. */
export function dataNodeBefore(task: Task): string {
  return (task.origin?.leftVolumes ?? directoriesBefore(task))?.nodeId ?? "";
}
