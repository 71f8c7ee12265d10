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
import { groupBy } from "../../lib/group-by.ts";
import { newestOf } from "../../model/newest-task.ts";
import { hasEnded, indexOf, keepsRunning, stateOf } from "../../model/task-state.ts";

export interface Targets {
  readonly nodeIds: ReadonlySet<string>;
  /** Ids of tasks that are not placed on a node yet. One that has ended without a node has no log to miss. */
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

/**
 * Finds the nodes that have what `selector` asks for. Tasks of a service that have not started have no logs, so a
 * reader that does not follow need not wait for them.
 */
export function targetsOf(view: StoreView, selector: LogSelector, follow: boolean): Targets {
  const nodeIds = new Set(selector.nodeIds);
  const unplaced: string[] = [];
  const add = (task: Task): void => {
    if (task.nodeId !== "") nodeIds.add(task.nodeId);
    else if (!hasEnded(task)) unplaced.push(task.id);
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
 * The tasks of a slot that neither run nor were the last to do so. A start-first update can fail beside a task that
 * keeps running. Its last attempt then shows what is wrong, but only until the update is rolled back.
 */
function replacedIn(slot: readonly Task[], view: StoreView): readonly Task[] {
  const last = newestOf(slot, hasRun);
  if (!last) return [];
  const wanted = view.service.get(last.serviceId)?.specVersion ?? null;
  const isAbandoned = slot.some(keepsRunning) && indexOf(last.specVersion) !== indexOf(wanted);
  return slot.filter(
    (task) => hasRun(task) && !keepsRunning(task) && (task !== last || isAbandoned),
  );
}

/** Positions at the end of the logs of replaced tasks, which leave them out of the tail of a service's log. */
export function endsOfReplaced(
  view: StoreView,
  selector: LogSelector,
  nowMs: number,
): readonly LogPosition[] {
  const tasks = selector.serviceIds.flatMap((id) => [...view.task.by("service", id)]);
  const replaced = [...groupBy(tasks, slotKey).values()].flatMap((slot) => replacedIn(slot, view));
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

/**
 * The nodes to ask for the HTTP requests that the swarm's proxies have logged. A node that is down counts only if a
 * proxy was running on it.
 */
export function proxyNodes(view: StoreView, proxyId: string, follow: boolean): readonly string[] {
  const { nodeIds } = targetsOf(view, make("LogSelector", { serviceIds: [proxyId] }), follow);
  const serving = [...view.task.by("service", proxyId)].filter((task) =>
    [TaskState.RUNNING, TaskState.ORPHANED].some((state) => state === stateOf(task)),
  );
  const withProxy = new Set(serving.map(({ nodeId }) => nodeId));
  return [...nodeIds].filter((id) => mayAnswer(view, id) || withProxy.has(id));
}
