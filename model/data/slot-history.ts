/**
 * Where the data of a slot is, according to its tasks. This is used for a sticky service (whose replicas always return
 * to their nodes) without volumes, and for tasks that the volume records do not include yet.
 */
import { newestOf } from "../newest-task.ts";
import { hasLocalVolume } from "./task-storage.ts";
import { isProvisional } from "../task-state.ts";
import { isSticky } from "./volume-policy.ts";
import { hasStarted } from "./volume-use.ts";
import { TaskState, type Service, type Task } from "../../proto/generated.ts";

/** Whether the slots of the service remember their nodes, also while it is scaled down. */
export function remembersNodes(service: Service | undefined): boolean {
  if (!service || service.pendingDelete) return false;
  return isSticky(service) || hasLocalVolume(service.spec?.task);
}

/** The node with the slot's data after `task`; empty if the task does not show it. */
function nodeWithData(task: Task, sticky: boolean): string {
  const { nodeId, volumeNodeId, status, spec, origin } = task;
  // A provisional replacement for a task on an unreachable node does not count, since it may never take over.
  if (isProvisional(task)) return "";
  if (sticky) {
    const isUnused = status?.state === TaskState.REJECTED && !status.container;
    return isUnused ? volumeNodeId : nodeId || volumeNodeId;
  }
  if (!hasLocalVolume(spec)) return "";
  return hasStarted(task) ? nodeId : volumeNodeId || (origin?.leftVolumes?.nodeId ?? "");
}

/** The latest task of a slot that shows where the slot's data is, and that node, which may have been removed. */
export function lastWithData(
  service: Service | undefined,
  tasks: readonly Task[],
): { readonly task: Task; readonly nodeId: string } | undefined {
  if (!remembersNodes(service)) return undefined;
  const sticky = isSticky(service);
  const task = newestOf(tasks, (one) => nodeWithData(one, sticky) !== "");
  return task && { task, nodeId: nodeWithData(task, sticky) };
}
