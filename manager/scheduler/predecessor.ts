import { isStoppingFirst } from "../../model/replacement-phase.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import { isActive, type NodeInfo } from "./node-info.ts";
import { assign } from "./group-pass.ts";
import type { NodeSet, Placement } from "./node-set.ts";
import type { Pipeline } from "./pipeline.ts";
import { clusterMounts } from "../../model/workload.ts";

/**
 * Whether a task without a suitable node would have one if its predecessors in the slot were gone: it needs their
 * place, port, memory or volume. `pipeline` is that of its group.
 */
export function needsRoomOfPredecessor(task: Task, pipeline: Pipeline, nodes: NodeSet): boolean {
  const slot = [...nodes.facts.slotOf(task)].filter((other) => other.nodeId !== "");
  const before = slot.filter((other) => other.id !== task.id && isActive(other));
  if (before.length === 0) return false;
  const places = new Set(before.flatMap(({ nodeId }) => nodes.get(nodeId) ?? []));
  // A volume that becomes free may be usable on any node.
  const candidates = clusterMounts(task).length > 0 ? nodes.all() : places;
  return without(slot, places, () => fitsOnOne(task, pipeline, candidates));
}

/**
 * Places a task that fits nowhere on the node of its predecessor in a stop-first replacement, if it fits there in the
 * predecessor's place. The node has both for a moment, but the task is only prepared until the other one has stopped.
 */
export function placeOverPredecessor(
  task: Task,
  pipeline: Pipeline,
  nodes: NodeSet,
): Placement | undefined {
  if (task.desiredState !== TaskState.READY) return undefined;
  const slot = [...nodes.facts.slotOf(task)].filter(({ nodeId }) => nodeId !== "");
  const predecessor = slot.find((other) => isStoppingFirst(other) && isActive(other));
  const info = predecessor && nodes.get(predecessor.nodeId);
  if (!info || (task.nodeId !== "" && task.nodeId !== info.id)) return undefined;
  // A task of a global service is counted on its node from the start.
  const isCounted = info.remove(task) !== "none";
  const others = slot.filter(({ id }) => id !== task.id);
  const placement = without(others, new Set([info]), () =>
    pipeline.fits(info) ? assign(task, info) : undefined,
  );
  if (!placement && isCounted) info.add(task);
  return placement;
}

/** Whether a node will accept the task once the tasks that are being stopped there have ended. */
export function* opensSoon(
  task: Task,
  pipeline: Pipeline,
  nodes: NodeSet,
): Generator<null, boolean, void> {
  const given = nodes.get(task.nodeId);
  for (const info of given ? [given] : nodes.all()) {
    const leaving = info.tasks.filter(({ desiredState }) => desiredState > TaskState.COMPLETE);
    if (leaving.length === 0) continue;
    const gone = given ? [...leaving, task] : leaving;
    if (without(gone, new Set([info]), () => pipeline.fits(info))) return true;
    yield null;
  }
  return false;
}

function fitsOnOne(task: Task, pipeline: Pipeline, candidates: Iterable<NodeInfo>): boolean {
  for (const info of candidates)
    if ((task.nodeId === "" || task.nodeId === info.id) && pipeline.fits(info)) return true;
  return false;
}

/** Returns the result of `ask` while `tasks` are temporarily removed from `places`. */
export function without<T>(tasks: readonly Task[], places: ReadonlySet<NodeInfo>, ask: () => T): T {
  const ids = new Set(tasks.map(({ id }) => id));
  const removed = [...places].map(
    (info) => [info, info.tasks.filter(({ id }) => ids.has(id))] as const,
  );
  for (const [info, gone] of removed) for (const task of gone) info.remove(task);
  try {
    return ask();
  } finally {
    for (const [info, gone] of removed) for (const task of gone) info.add(task);
  }
}
