import type { Timeline } from "../../../lib/timeline.ts";
import { endedByItself, stateSince } from "../../../model/task-state.ts";
import { isWaiting } from "../../../model/release.ts";
import { make } from "../../../proto/codec.ts";
import {
  UpdateStatusState,
  type Service,
  type Task,
  type TaskOrigin,
} from "../../../proto/generated.ts";
import { updateOptions } from "../../../model/update-options.ts";

/** Why an update creates tasks. */
const UPDATE = "update";

/**
 * Identifies the running update by its start time; 0 if none is running. An update that waits at a step of its release
 * counts as running: its tasks are still monitored.
 */
export function runningUpdate(service: Service): number {
  const status = service.updateStatus;
  const runs =
    status?.state === UpdateStatusState.UPDATING ||
    status?.state === UpdateStatusState.ROLLBACK_STARTED ||
    isWaiting(service);
  return runs && status ? status.startedAtMs : 0;
}

/** Whether `task`, created by an update, ended before it ran or within `windowMs` of running. */
export function failedEarly(task: Task, windowMs: number, timeline: Timeline): boolean {
  if (!endedByItself(task)) return false;
  const ranSince = task.origin?.settledAtMs ?? 0;
  return ranSince === 0 || timeline.between(ranSince, stateSince(task)) <= windowMs;
}

/**
 * The origin of a task that an update creates to replace an outdated one. It has no restart delay, since nothing
 * failed.
 */
export function updateOrigin(update: number): TaskOrigin {
  return make("TaskOrigin", { updateStartedAtMs: update, reason: UPDATE });
}

/** Whether a task with this origin is created for its service's spec, rather than to replace a failed or moved task. */
export function isForSpec(origin: TaskOrigin | null): boolean {
  return origin === null || origin.reason === UPDATE;
}

/**
 * Adds to `origin`, that of the successor of `task`, what the running update knows about the slot. An update judges
 * only the first task of a slot; the restart policy handles the restarts after it.
 */
export function inheritUpdate(
  service: Service,
  task: Task,
  origin: TaskOrigin,
  timeline: Timeline,
): TaskOrigin {
  const update = runningUpdate(service);
  const before = task.origin;
  if (update === 0 || before?.updateStartedAtMs !== update) return origin;
  const { updateFailedTask, settledAtMs } = before;
  const judged = { ...origin, updateStartedAtMs: update, updateFailedTask, settledAtMs };
  if (
    updateFailedTask !== "" ||
    !failedEarly(task, updateOptions(service).failureWindowMs, timeline)
  )
    return judged;
  return { ...judged, updateFailedTask: task.id, settledAtMs: stateSince(task) };
}
