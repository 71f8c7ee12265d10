/**
 * Which tasks may preempt which. `priority` and `preemptible` are read from the service's spec, so a change applies to
 * its existing tasks.
 */
import type { ServiceSpec, Task, TaskSpec } from "../proto/generated.ts";
import { storageOf } from "./data/task-storage.ts";

/** Whether a task would leave data behind on its node. */
export function isBoundToData(spec: TaskSpec | null): boolean {
  return storageOf(spec).kind === "node" || spec?.placement?.stickyVolumes === true;
}

/** Whether `task`, of a service with `spec`, may be stopped for a task with `priority`. */
export function yieldsTo(priority: number, task: Task, spec?: ServiceSpec | null): boolean {
  if (!spec?.preemptible || spec.priority >= priority) return false;
  return task.slot !== 0 && !isBoundToData(task.spec);
}

/**
 * Why a task was preempted; empty if it was not. The text names no service, because the preempting one may belong to
 * another team.
 */
export function preemptionText({ preemption }: Task): string {
  return preemption
    ? `preempted by task ${preemption.taskId} with priority ${preemption.priority}`
    : "";
}
