import { lastWithDirectories } from "../../../model/data/slot-directories.ts";
import { isSticky } from "../../../model/data/volume-policy.ts";
import { newestOf, orderOf } from "../../../model/newest-task.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { hasEnded, isLive, isWanted, stateOf } from "../../../model/task-state.ts";
import { hasStarted, isRecorded } from "../../../model/data/volume-use.ts";
import { TaskState, type Cluster, type Service, type Task } from "../../../proto/generated.ts";
import { slotKey } from "../../store/schema.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Draft } from "./draft.ts";
import { lastWithData } from "../../../model/data/slot-history.ts";

/**
 * Removes tasks from the store. `tasks` are those of one slot, or one task without a service. It removes stopped tasks
 * whose desired state is REMOVE, orphans without a service, tasks of containers that have left their network, and
 * history beyond the limit, oldest first. The last task tried in a slot stays, because the restart policy needs it.
 */
export function planReap(view: StoreView, tasks: Iterable<Task>, draft: Draft): void {
  const rest: Task[] = [];
  const slot = [...tasks];
  const service = view.service.get(slot[0]?.serviceId ?? "");
  // The tasks that record where the slot's data is. They survive a scale-down, so that the slot returns to that node
  // after a scale-up.
  const records = [
    volumeRecordOf(slot, service, view),
    service && !service.pendingDelete ? lastWithDirectories(service, slot) : undefined,
  ];
  for (const task of slot) {
    if (draft.full) return;
    if (!records.includes(task) && isRemovable(task, view)) draft.remove(task);
    else rest.push(task);
  }
  const [first] = rest;
  if (!first || first.serviceId === "") return;
  const [cluster] = view.cluster.all();
  const limit = retentionLimit(cluster);
  if (limit < 0 || rest.length <= limit) return;
  const old = rest.filter(isOver).sort((a, b) => orderOf(a) - orderOf(b) || (a.id < b.id ? -1 : 1));
  const last = old.at(-1);
  const isFollowed = (task: Task): boolean => orderOf(task) >= (last ? orderOf(last) : 0);
  if (!rest.some((task) => isLive(task) && isFollowed(task))) old.pop();
  // Keep the last task that started. Dependency checks (model/dependencies.ts) use it to tell a restart from a new
  // release, which waits for stricter conditions.
  const lastStarted = service?.spec?.dependsOn.length ? newestOf(rest, hasStarted) : undefined;
  for (const task of old.slice(0, rest.length - limit)) {
    if (draft.full) return;
    if (task !== lastStarted) draft.remove(task);
  }
}

/** The tasks that have to be checked together with `task`. */
export function slotOf(view: StoreView, task: Task): Iterable<Task> {
  return task.serviceId === "" ? [task] : view.task.by("slot", slotKey(task));
}

/**
 * The task to keep because it records which node has the slot's volumes. Needed if the service is sticky (its replicas
 * stay on their nodes), or if the swarm's volume records do not cover the slot yet.
 */
function volumeRecordOf(
  slot: readonly Task[],
  service: Service | undefined,
  view: StoreView,
): Task | undefined {
  if (slot[0]?.slot === 0 || (!isSticky(service) && slot.every(isRecorded))) return undefined;
  const last = lastWithData(service, slot);
  return last && view.node.get(last.nodeId) ? last.task : undefined;
}

/** Whether the task has stopped, or never started, and its record is not needed. */
function isRemovable(task: Task, view: StoreView): boolean {
  const state = stateOf(task);
  if (task.spec?.runtime === "attachment" && hasEnded(task)) return true;
  if (task.serviceId === "") return state === TaskState.ORPHANED;
  if (task.desiredState !== TaskState.REMOVE) return false;
  if (state < TaskState.ASSIGNED || state >= TaskState.COMPLETE) return true;
  return view.node.get(task.nodeId) === undefined;
}

/** Whether the task is history: it has ended, or will never start. */
function isOver(task: Task): boolean {
  return hasEnded(task) || (!isWanted(task) && stateOf(task) < TaskState.ASSIGNED);
}

/** The cluster's history limit; negative = keep all. */
export function retentionLimit(cluster: Cluster | undefined): number {
  return cluster?.spec?.orchestration?.taskHistoryRetentionLimit ?? DEFAULTS.taskHistoryLimit;
}

/** Ends all tasks of a service that is removed or about to be, except those that are still needed. */
export function planRemoval(
  tasks: Iterable<Task>,
  draft: Draft,
  isNeeded: (task: Task) => boolean = () => false,
): void {
  for (const task of tasks) {
    if (draft.full) return;
    if (task.desiredState < TaskState.REMOVE && !isNeeded(task))
      draft.endStray(task, TaskState.REMOVE);
  }
}
