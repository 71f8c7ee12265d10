/** Where a task or an update is in its lifecycle, by the state that the API shows. */
import type { Service } from "../api/service-types.ts";
import type { Task } from "../api/types.ts";
import { createdAt, placeOf } from "./task-place.ts";

/** Task states in their order; the index is the step. */
const STATES = [
  "new",
  "allocated",
  "pending",
  "assigned",
  "accepted",
  "preparing",
  "ready",
  "starting",
  "running",
  "complete",
] as const;

/** Final states. A task in one of them never runs again. */
const STATES_ENDED = ["shutdown", "failed", "rejected", "remove", "orphaned"] as const;

/** Position of `state` in a task's life; larger is later. */
export function stateRank(state: string): number {
  return [...STATES, ...STATES_ENDED].indexOf(state as "new");
}

export function newestTasks(tasks: readonly Task[]): ReadonlyMap<string, Task> {
  const newest = new Map<string, Task>();
  for (const task of tasks) {
    const known = newest.get(placeOf(task));
    if (!known || createdAt(known) < createdAt(task)) newest.set(placeOf(task), task);
  }
  return newest;
}

export function isOfThisRun(task: Task, { JobStatus }: Service): boolean {
  return (task.JobIteration?.Index ?? 0) === (JobStatus?.JobIteration.Index ?? 0);
}

export function hasEnded({ Status: { State: state } }: Task): boolean {
  return stateRank(state) > stateRank("running");
}

export function isPaused({ UpdateStatus: update }: Service): boolean {
  return update?.State === "paused" || update?.State === "rollback_paused";
}

/** Whether an update has begun and not ended, so that some tasks may be outdated. */
export function isHalfUpdated(service: Service): boolean {
  return isUpdating(service) || isPaused(service);
}

/** Whether a rollback is under way, or has completed. */
export function isRolledBack({ UpdateStatus: update }: Service): boolean {
  return update?.State === "rollback_started" || update?.State === "rollback_completed";
}

export function isUpdating({ UpdateStatus: update }: Service): boolean {
  return update?.State === "updating" || update?.State === "rollback_started";
}
