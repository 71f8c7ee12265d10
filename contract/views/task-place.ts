import type { Task } from "../api/types.ts";

/**
 * A task's slot number within its service, from 1, as in container names. The API counts the tasks of a job from 0.
 * Undefined for a task that is identified by its node.
 */
export function slotOf({ Slot, JobIteration }: Task): number | undefined {
  return Slot !== undefined && JobIteration ? Slot + 1 : Slot || undefined;
}

/** The slot of a task, or its node: the place it shares with its predecessors and successors. */
export function placeOf(task: Task): string {
  return String(slotOf(task) ?? task.NodeID ?? "");
}

/** Milliseconds since the epoch. */
export function createdAt(task: Task): number {
  return Date.parse(task.OrderedAt ?? task.CreatedAt);
}
