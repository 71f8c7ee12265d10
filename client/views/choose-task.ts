import { failedPrecondition } from "../../lib/errors.ts";
import { slotOf } from "../../contract/views/task-place.ts";
import type { Task } from "../../contract/api/types.ts";

export interface TaskChoice {
  readonly slot?: number;
  readonly nodeId?: string;
  /** An ID or a prefix of one. */
  readonly taskId?: string;
}

/** Whether the task runs and is meant to keep running. */
export function isRunning(task: Task): boolean {
  return task.Status.State === "running" && task.DesiredState === "running";
}

/** Whether the task also takes connections. */
export function isServing(task: Task): boolean {
  return isRunning(task) && !task.NotReady;
}

/**
 * Chooses the task of a service to connect to: a running one that matches the choice, with the lowest slot, so that
 * the same command reaches the same task. Throws `failed-precondition`.
 */
export function chooseTask(service: string, tasks: readonly Task[], choice: TaskChoice): Task {
  const { slot, nodeId, taskId } = choice;
  const fitting = tasks
    .filter(isRunning)
    .filter((task) => slot === undefined || slotOf(task) === slot)
    .filter((task) => nodeId === undefined || task.NodeID === nodeId)
    .filter((task) => taskId === undefined || task.ID.startsWith(taskId))
    .toSorted((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0) || (a.ID < b.ID ? -1 : 1));
  const [first] = fitting;
  if (first) return first;
  const wanted = [
    slot === undefined ? "" : ` in slot ${slot}`,
    nodeId === undefined ? "" : ` on node ${nodeId}`,
    taskId === undefined ? "" : ` with the id ${taskId}`,
  ].join("");
  throw failedPrecondition(
    `service ${service} has no running task${wanted}: "swarm service ps ${service}" shows why`,
    { details: { reason: "no-running-task", name: service } },
  );
}
