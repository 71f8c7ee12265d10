/**
 * Where the data of a slot is, according to its tasks. This is used for a sticky service without
 * volumes, and for tasks that the volume records do not include yet.
 */
import { newestOf } from "../newest-task.ts";
import { hasLocalVolume, leftVolumesOf } from "./task-storage.ts";
import { isStandIn, type NodeLookup } from "../task-state.ts";
import { isSticky, UNBOUND, waitsFor, type Binding, type DataContext } from "./volume-binding.ts";
import { hasStarted } from "./volume-use.ts";
import { TaskState, type Service, type Task } from "../../proto/generated.ts";

/** The next task of a slot. */
export interface Successor {
  readonly slot: number;
  /** Whether it may run away from the node with the data, even though that node is up. */
  readonly mayLeave: boolean;
  readonly isRestart: boolean;
}

/** Whether the slots of the service remember their nodes, also while it is scaled down. */
export function remembersNodes(service: Service | undefined): boolean {
  if (!service || service.pendingDelete) return false;
  return isSticky(service) || hasLocalVolume(service.spec?.task);
}

/** The node with the slot's data after `task`; empty if the task does not show it. */
function nodeWithData(task: Task, sticky: boolean): string {
  const { nodeId, volumeNodeId, status, spec, origin } = task;
  // A stand-in that has not taken over may never do so.
  if (isStandIn(task)) return "";
  if (sticky) {
    const isUnused = status?.state === TaskState.REJECTED && !status.container;
    return isUnused ? volumeNodeId : nodeId || volumeNodeId;
  }
  if (!hasLocalVolume(spec)) return "";
  return hasStarted(task) ? nodeId : volumeNodeId || (origin?.leftVolumes?.nodeId ?? "");
}

/** The latest task of a slot that shows where its data is. */
export function lastWithData(tasks: readonly Task[], sticky: boolean): Task | undefined {
  return newestOf(tasks, (task) => nodeWithData(task, sticky) !== "");
}

/** The node that holds the data of a slot with `tasks`; empty if there is none, or it has left the swarm. */
export function volumeNodeOf(tasks: readonly Task[], node: NodeLookup, sticky = true): string {
  const last = lastWithData(tasks, sticky);
  const nodeId = last ? nodeWithData(last, sticky) : "";
  return node(nodeId) ? nodeId : "";
}

/** Binds a task to the node on which the slot ran last, or notes that it leaves its volumes there. */
export function bindingByTasks(
  ctx: DataContext,
  tasks: readonly Task[],
  { mayLeave, isRestart }: Successor,
): Binding {
  const spec = ctx.service.spec?.task;
  const sticky = isSticky(ctx.service);
  const last = remembersNodes(ctx.service) ? lastWithData(tasks, sticky) : undefined;
  if (!last) return UNBOUND;
  const nodeId = nodeWithData(last, sticky);
  const host = ctx.node(nodeId);
  if (host && !mayLeave && waitsFor(ctx, host)) {
    // A task that crashes on its empty volume must not hide where the data is.
    const before = isRestart ? leftVolumesOf({ ...last, nodeId }) : null;
    return { ...UNBOUND, volumeNodeId: nodeId, leftVolumes: before };
  }
  if (!hasLocalVolume(spec) || !hasLocalVolume(last.spec)) return UNBOUND;
  return { ...UNBOUND, leftVolumes: { nodeId, hostname: host?.description?.hostname ?? "" } };
}
