import { placeOf } from "../../contract/views/task-place.ts";
import { isRunning } from "../../client/views/choose-task.ts";
import type { Slot } from "../../contract/views/swarm.ts";
import type { Task } from "../../contract/api/types.ts";

/** The running task of a service that comes first in the order of its slots. */
export function firstRunning(slots: readonly Slot[]): Task | undefined {
  return slots.flatMap(({ tasks }) => tasks).find(isRunning);
}

export function successorOf(task: Task, tasks: readonly Task[]): Task | undefined {
  const place = placeOf(task);
  return tasks.find(
    (other) =>
      other.ServiceID === task.ServiceID &&
      other.ID !== task.ID &&
      placeOf(other) === place &&
      isRunning(other),
  );
}
