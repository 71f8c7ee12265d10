import {
  Departure,
  NodeAvailability,
  NodeState,
  TaskState,
  type Node,
  type Task,
  type Version,
} from "../proto/generated.ts";

export function stateOf(task: Task): TaskState {
  return task.status?.state ?? TaskState.NEW;
}

/** Why a starting or running task is not ready for connections; empty if its node gives no reason. */
export function notReadyReason({ status }: Pick<Task, "status">): string {
  const isUp = status?.state === TaskState.RUNNING || status?.state === TaskState.STARTING;
  return isUp ? (status.container?.notReady ?? "") : "";
}

/** Whether the task runs, but is not ready for connections. */
export function isUnready(task: Pick<Task, "status">): boolean {
  return task.status?.state === TaskState.RUNNING && notReadyReason(task) !== "";
}

/** Whether the task runs and is ready for connections. Unrelated to the state READY, which precedes the start. */
export function isAvailable(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING && !isUnready(task);
}

/** Whether the task has ended, for whatever reason. */
export function hasEnded(task: Task): boolean {
  return stateOf(task) > TaskState.RUNNING;
}

export function hasSucceeded(task: Task | undefined): boolean {
  return task !== undefined && stateOf(task) === TaskState.COMPLETE;
}

/** Whether the task should run, now or later, or for jobs complete. */
export function isWanted(task: Task): boolean {
  return task.desiredState <= TaskState.COMPLETE;
}

/** Whether the task is wanted, and has not ended. */
export function isLive(task: Task): boolean {
  return isWanted(task) && !hasEnded(task);
}

/** Whether the task runs, and has not been told to stop. */
export function keepsRunning(task: Task): boolean {
  return isWanted(task) && isRunning(task);
}

/** Whether the task of a job has completed successfully. */
export function isCompleted(task: Task): boolean {
  return stateOf(task) === TaskState.COMPLETE && task.desiredState === TaskState.COMPLETE;
}

export function hasFailed(task: Task): boolean {
  return stateOf(task) === TaskState.FAILED || stateOf(task) === TaskState.REJECTED;
}

/** Whether the task ended by itself, successfully or not, rather than on request. */
export function endedByItself(task: Task): boolean {
  const state = stateOf(task);
  return state === TaskState.COMPLETE || state === TaskState.FAILED || state === TaskState.REJECTED;
}

/** When the task reached its present state, by the manager's clock if known. */
export function stateSince(task: Task): number {
  return task.status?.appliedAtMs || task.status?.timestampMs || 0;
}

/** When the task was created; `now` if it is not stored yet. */
export function createdAt(task: Task, now: number): number {
  return task.meta?.createdAtMs ?? now;
}

/** The index of a version; −1, which no version has, if there is none. */
export function indexOf(version: Version | null): number {
  return version?.index ?? -1;
}

/** Whether a move of the task to another node is requested and not refused. */
export function isMoving({ move, moveRefusal }: Task): boolean {
  return move !== null && move.requestedAtMs !== moveRefusal?.requestedAtMs;
}

/** Whether a move created the task for a certain node, and the task is not assigned there yet. */
export function isStranded(task: Task): boolean {
  return (task.origin?.movedTaskId ?? "") !== "" && stateOf(task) < TaskState.ASSIGNED;
}

/**
 * Whether the node's agent has ever registered. Checks the hostname, because a manager has a description even before
 * that, with only the list of fields that it can store (`storable`).
 */
export function hasRegistered(node: Node | undefined): boolean {
  return Boolean(node?.description?.hostname);
}

/** Whether the node is down or removed. Its tasks may still wait for it (`graces.ts`). */
export function isLost(node: Node | undefined): boolean {
  return node === undefined || node.status?.state === NodeState.DOWN;
}

/** Whether the node has been silent for too long for its last reports to count. A change of leader alone does not cause that. */
export function isOverdue(node: Node | undefined): boolean {
  const { state, absence } = node?.status ?? {};
  return state === NodeState.DOWN || state === NodeState.UNKNOWN || absence?.held === true;
}

/** Whether the swarm cannot tell what runs on the node now. It is down, or may be soon. */
export function isSilent(node: Node | undefined): boolean {
  return node?.status?.state !== NodeState.READY;
}

/** Whether the task is available, is meant to stay so, and its node can confirm that. */
export function serves(task: Task, node: NodeLookup): boolean {
  if (!isAvailable(task) || !isWanted(task) || task.preemption) return false;
  return !task.status?.container?.paused && !isSilent(node(task.nodeId));
}

/** Whether a node has the task, and has not reported its end. */
export function isOnNode(task: Task): boolean {
  return stateOf(task) >= TaskState.ASSIGNED && !hasEnded(task);
}

/** Whether its node last reported the task as running, ready or not. */
export function isRunning(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING;
}

/** The name of a node in messages; `id` if it is not known. */
export function hostnameOf(id: string, node: NodeLookup): string {
  return node(id)?.description?.hostname || id;
}

/** Whether the task is a provisional replacement: it replaces a task on a lost node only if it runs before that node is back. */
export function isProvisional({ origin }: Task): boolean {
  return Boolean(origin?.standsInFor);
}

/** Whether the node's machine is shutting down, or has done so and is not back yet. */
export function isShuttingDown(node: Node | undefined): boolean {
  return node?.description?.departure === Departure.SHUTDOWN;
}

/** Whether the node has said that it leaves the swarm. It has stopped its writers, and never returns under this id. */
export function hasLeftSwarm(node: Node | undefined): boolean {
  return isLost(node) && node?.description?.departure === Departure.LEAVE;
}

/** Whether all tasks have to leave the node. */
export function isVacated(node: Node | undefined): boolean {
  return isDrained(node) || isShuttingDown(node);
}

export function isDrained(node: Node | undefined): boolean {
  return node?.spec?.availability === NodeAvailability.DRAIN;
}

/** Whether the node takes new tasks. */
export function isSchedulable(node: Node | undefined): boolean {
  return !isSilent(node) && node?.spec?.availability === NodeAvailability.ACTIVE;
}

export type NodeLookup = (id: string) => Node | undefined;

/** Whether a lost node is known to be off: it was removed or evicted, and so has no absence, or has announced its shutdown. */
export function isOff(node: Node | undefined): boolean {
  return isLost(node) && (!node?.status?.absence || isShuttingDown(node));
}
