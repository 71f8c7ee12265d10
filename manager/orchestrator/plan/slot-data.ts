/** Where the data of a slot is, and whether its next task has to run there. */
import { nodeFits } from "../../../model/constraint.ts";
import { importedNode } from "../../../model/imported.ts";
import { hasDataOnNode, hasLocalVolume, leftVolumesOf } from "../../../model/task-data.ts";
import { isDrained, isStandIn, type NodeLookup } from "../../../model/task-state.ts";
import {
  NodeState,
  TaskState,
  type LeftVolumes,
  type Node,
  type Service,
  type Task,
  type TaskSpec,
} from "../../../proto/generated.ts";
import { newestOf } from "../../../model/newest-task.ts";

/** How long a task waits for room on the node with its data, while that node is up. */
export const DATA_NODE_WAIT_MS = 30_000;

/** What decides where the tasks of a service find their data. */
export interface DataContext {
  readonly service: Service;
  readonly node: NodeLookup;
  /** Whether a task with this spec no longer waits for the node. */
  readonly isGivenUp: (nodeId: string, spec: TaskSpec | null) => boolean;
}

/** The fields of a new task that concern its slot's data. */
export interface Binding {
  /** The only node that may run it; empty = any. */
  readonly volumeNodeId: string;
  readonly leftVolumes: LeftVolumes | null;
}

/** The next task of a slot. */
export interface Successor {
  readonly slot: number;
  /** Whether it may run on another node than the one with the data, although that one is up. */
  readonly mayLeave: boolean;
  readonly isRestart: boolean;
}

const UNBOUND: Binding = { volumeNodeId: "", leftVolumes: null };

/** Whether each replica stays on the node that holds its volumes, whatever happens to that node. */
export function isSticky(service: Service | undefined): boolean {
  return service?.spec?.task?.placement?.stickyVolumes ?? false;
}

/** Whether the slots of the service remember their nodes, also while it is scaled down. */
export function remembersNodes(service: Service | undefined): boolean {
  if (!service || service.pendingDelete) return false;
  return isSticky(service) || hasLocalVolume(service.spec?.task);
}

/** Whether the task may have written something on its node. */
function hasStarted({ status }: Task): boolean {
  const { state = TaskState.NEW, container } = status ?? {};
  if (state >= TaskState.STARTING && state <= TaskState.COMPLETE) return true;
  return state === TaskState.FAILED || Boolean(container);
}

/** The node on which the slot's data is after `task`; empty if the task does not tell. */
function nodeWithData(task: Task, sticky: boolean): string {
  const { nodeId, volumeNodeId, status, spec, origin } = task;
  // A stand-in that has not taken over may never do so.
  if (isStandIn(task)) return "";
  if (sticky) {
    const isUnused = status?.state === TaskState.REJECTED && !status.container;
    return isUnused ? volumeNodeId : nodeId || volumeNodeId;
  }
  if (!hasDataOnNode(spec)) return "";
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

/** Whether a task of the service should wait for `host`, which has its data. */
export function waitsFor({ service, isGivenUp }: DataContext, host: Node): boolean {
  if (isSticky(service)) return true;
  const spec = service.spec?.task ?? null;
  const { constraints = [], scheduler = "" } = spec?.placement ?? {};
  if (scheduler !== "" || isDrained(host) || !nodeFits(host, constraints)) return false;
  return !isGivenUp(host.id, spec);
}

/**
 * Binds the successor of `tasks` to the node with their data, or notes that it leaves the data there. A bind mount binds
 * only to a node that is expected back: its directory may well be the same on all nodes. An imported slot begins on
 * the node that it had in the other swarm, which has its image and whatever it has written.
 */
export function bindingOf(
  ctx: DataContext,
  tasks: readonly Task[],
  { slot, mayLeave, isRestart }: Successor,
): Binding {
  const first = tasks.some(hasStarted) ? undefined : ctx.node(importedNode(ctx.service, slot));
  if (first && !mayLeave && waitsFor(ctx, first))
    return { volumeNodeId: first.id, leftVolumes: null };
  const spec = ctx.service.spec?.task;
  const sticky = isSticky(ctx.service);
  const remembers = remembersNodes(ctx.service);
  const last = remembers || hasDataOnNode(spec) ? lastWithData(tasks, sticky) : undefined;
  if (!last) return UNBOUND;
  const nodeId = nodeWithData(last, sticky);
  const host = ctx.node(nodeId);
  const isWanted = remembers || host?.status?.state !== NodeState.READY;
  if (host && isWanted && !mayLeave && waitsFor(ctx, host)) {
    // A task that crashes on its empty volume must not hide where the data is.
    const before = isRestart ? leftVolumesOf({ ...last, nodeId }) : null;
    return { volumeNodeId: nodeId, leftVolumes: before };
  }
  if (!hasLocalVolume(spec) || !hasLocalVolume(last.spec)) return UNBOUND;
  const hostname = host?.description?.hostname ?? "";
  return { volumeNodeId: "", leftVolumes: { nodeId, hostname } };
}
