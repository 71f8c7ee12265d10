import { isDeepStrictEqual as same } from "node:util";
import { isBlocked, needsNodeToStart } from "../../../model/replacement-phase.ts";
import {
  hasEnded,
  isLost,
  isProvisional,
  isUnready,
  isVacated,
  stateOf,
  type NodeLookup,
} from "../../../model/task-state.ts";
import { directoriesBefore } from "../../../model/data/task-notes.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import { ChangeKind, TaskState, type Node, type Task } from "../../../proto/generated.ts";
import type { StoreEvent } from "../../store/tables.ts";

/**
 * Whether a change of a task may change the plan of its service. The states before RUNNING do not matter, and RUNNING
 * only if the plan waits for it: otherwise the whole service would be planned again for each of thousands of tasks. The
 * assignment of a node matters only if that node is down, drained or shutting down, or the task needs a node before it
 * may start.
 */
export function isTaskChange(
  { old, object: task, change }: StoreEvent & { readonly kind: "task" },
  awaitsRunning: boolean,
  node: NodeLookup,
): boolean {
  if (change === ChangeKind.REMOVE) return true;
  if (!old) return false;
  if (old.move?.requestedAtMs !== task.move?.requestedAtMs) return true;
  if (isBlocked(task) && !isBlocked(old)) return true;
  if (task.preemption && !old.preemption) return true;
  if (directoriesBefore(old)?.nodeId !== directoriesBefore(task)?.nodeId) return true;
  if (hasEnded(task)) return !hasEnded(old);
  if (isUnready(old) !== isUnready(task)) return true;
  if (old.status?.container?.paused && !task.status?.container?.paused) return true;
  if (old.nodeId !== task.nodeId) {
    const host = node(task.nodeId);
    if (isLost(host) || isVacated(host) || isProvisional(task)) return true;
  }
  if (task.desiredState === TaskState.READY) return isPreparationStep(old, task);
  const runs = stateOf(task) === TaskState.RUNNING;
  return awaitsRunning && runs && stateOf(old) !== TaskState.RUNNING;
}

/**
 * Whether a task that may not start yet has made progress that a plan waits for: it is prepared, it got the node that
 * it needs to start, or its allocation error has changed.
 */
function isPreparationStep(old: Task, task: Task): boolean {
  const state = stateOf(task);
  if (state === TaskState.NEW) return old.status?.err !== task.status?.err;
  // A task with writable storage also needs a node before it starts, because it may be assigned to a node that was
  // given up as lost, on which its predecessor still runs.
  const awaitsNode = needsNodeToStart(task) || storageOf(task.spec).isWritable;
  if (awaitsNode && old.nodeId !== task.nodeId) return true;
  return state === TaskState.READY && stateOf(old) !== state;
}

/** Whether a change of a node may change where tasks can run. Heartbeats and addresses do not. */
export function isNodeChange(old: Node | undefined, node: Node, change: ChangeKind): boolean {
  if (change !== ChangeKind.UPDATE || !old) return true;
  return (
    old.status?.state !== node.status?.state ||
    old.status?.absence?.countedMs !== node.status?.absence?.countedMs ||
    old.isDrainForced !== node.isDrainForced ||
    old.role !== node.role ||
    !same(old.spec, node.spec) ||
    // Ignore reports on bind sources: a new bind mount makes all nodes report, and the plans that need the reports poll
    // for them.
    !same({ ...old.description, binds: null }, { ...node.description, binds: null })
  );
}
