import { invalid, noSuchObject } from "../../lib/errors.ts";
import { containerNames } from "../../model/containers.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeState,
  TaskState,
  type LogPosition,
  type LogSelector,
  type Task,
} from "../../proto/generated.ts";
import { slotKey } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";
import { orderOf } from "../../model/newest-task.ts";
import { stateOf } from "../../model/task-state.ts";

export interface Targets {
  readonly nodeIds: ReadonlySet<string>;
  /** Ids of tasks that are not placed on a node yet. */
  readonly unplaced: readonly string[];
}

/**
 * Refuses a selector that is empty or names an unknown object.
 * @throws SwarmError `invalid`, `not-found`
 */
export function checkSelector(view: StoreView, selector: LogSelector | null): LogSelector {
  const { serviceIds = [], nodeIds = [], taskIds = [] } = selector ?? {};
  if (!selector || serviceIds.length + nodeIds.length + taskIds.length === 0)
    throw invalid("log selector must name a service, a node or a task");
  const unknown = (kind: "service" | "node" | "task", ids: readonly string[]): void => {
    for (const id of ids) if (!view[kind].get(id)) throw noSuchObject(kind, id);
  };
  unknown("service", serviceIds);
  unknown("node", nodeIds);
  unknown("task", taskIds);
  return selector;
}

export function selectsTask(selector: LogSelector, task: Task): boolean {
  return (
    selector.taskIds.includes(task.id) ||
    selector.serviceIds.includes(task.serviceId) ||
    selector.nodeIds.includes(task.nodeId)
  );
}

/**
 * Finds the nodes that have what `selector` asks for. Tasks of a service that have not started have no logs, so a
 * reader that does not follow need not wait for them.
 */
export function targetsOf(view: StoreView, selector: LogSelector, follow: boolean): Targets {
  const nodeIds = new Set(selector.nodeIds);
  const unplaced: string[] = [];
  const add = (task: Task): void => {
    if (task.nodeId === "") unplaced.push(task.id);
    else nodeIds.add(task.nodeId);
  };
  for (const id of selector.taskIds) {
    const task = view.task.get(id);
    if (task) add(task);
  }
  for (const id of selector.serviceIds)
    for (const task of view.task.by("service", id))
      if (follow || stateOf(task) >= TaskState.RUNNING || task.status?.container) add(task);
  return { nodeIds, unplaced };
}

/** Whether `task` may have written anything. */
function hasRun({ status, nodeId }: Task): boolean {
  const state = status?.state ?? TaskState.NEW;
  return nodeId !== "" && state >= TaskState.RUNNING && state !== TaskState.REJECTED;
}

/**
 * Positions at the end of the logs of replaced tasks. The tail of a service's log comes only from the current or last
 * task of each slot.
 */
export function endsOfReplaced(
  view: StoreView,
  selector: LogSelector,
  nowMs: number,
): readonly LogPosition[] {
  const newest = new Map<string, Task>();
  const replaced: Task[] = [];
  for (const id of selector.serviceIds)
    for (const task of view.task.by("service", id)) {
      if (!hasRun(task)) continue;
      const key = slotKey(task);
      const other = newest.get(key);
      const isNewer = !other || orderOf(task) > orderOf(other);
      if (isNewer) newest.set(key, task);
      if (other) replaced.push(isNewer ? other : task);
    }
  return replaced.flatMap(({ id: taskId, spec }) =>
    containerNames(spec).map((container) =>
      make("LogPosition", { taskId, container, sinceMs: nowMs }),
    ),
  );
}

/** Whether the node can answer: it exists, and is READY or UNKNOWN. */
export function mayAnswer(view: StoreView, nodeId: string): boolean {
  const state = view.node.get(nodeId)?.status?.state;
  return state === NodeState.READY || state === NodeState.UNKNOWN;
}
