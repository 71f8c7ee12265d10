import { linkedServices } from "../../../model/data/linked-services.ts";
import { isBoundToData } from "../../../model/priority.ts";
import { startsFirst } from "../../../model/stop-rule.ts";
import { isMoving } from "../../../model/task-state.ts";
import { TaskState, UpdateStatusState, type Service, type Task } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { volumeLookupOf } from "../../store/volume-lookup.ts";

/** Whether the service is stable: nothing else is about to move or replace its tasks. */
export function isAtRest({ spec, updateStatus, pendingDelete }: Service): boolean {
  if (pendingDelete || spec?.mode !== "replicated") return false;
  // An external scheduler has placed the tasks on purpose.
  if ((spec.task?.placement?.scheduler ?? "") !== "") return false;
  const state = updateStatus?.state ?? UpdateStatusState.UNKNOWN;
  return (
    state === UpdateStatusState.UNKNOWN ||
    state === UpdateStatusState.COMPLETED ||
    state === UpdateStatusState.ROLLBACK_COMPLETED
  );
}

/** Whether a task may be moved now: it runs, leaves no data behind, may overlap with its successor, its service is stable, and nothing is about to end it. */
export function isMovable(view: StoreView, task: Task, service: Service): boolean {
  const [cluster] = view.cluster.all();
  return (
    task.status?.state === TaskState.RUNNING &&
    task.desiredState === TaskState.RUNNING &&
    task.slot !== 0 &&
    !isBoundToData(task.spec) &&
    startsFirst({ service, cluster }, "rebalance", task) &&
    !isMoving(task) &&
    isAtRest(service)
  );
}

/**
 * The tasks of a service that may be moved, all with its current specification, as their successors would have it.
 * Empty while moves of the service are in progress, as their result is not known yet.
 */
export function movableTasks(
  view: StoreView,
  service: Service,
  isCurrent: (task: Task) => boolean,
): readonly Task[] {
  if (!isAtRest(service) || linkedServices(service, volumeLookupOf(view)).length > 0) return [];
  const movable: Task[] = [];
  for (const task of view.task.by("service", service.id)) {
    if (task.desiredState > TaskState.RUNNING) continue;
    if (isMoving(task)) return [];
    if (isMovable(view, task, service) && isCurrent(task)) movable.push(asMadeNow(task, service));
  }
  return movable;
}

function asMadeNow(task: Task, { spec, specVersion }: Service): Task {
  const serviceAnnotations = spec?.annotations ?? null;
  return { ...task, spec: spec?.task ?? null, specVersion, serviceAnnotations };
}
