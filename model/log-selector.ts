import type { LogSelector, Task } from "../proto/generated.ts";

export function selectsTask(selector: LogSelector, task: Task): boolean {
  return (
    selector.taskIds.includes(task.id) ||
    selector.serviceIds.includes(task.serviceId) ||
    selector.nodeIds.includes(task.nodeId)
  );
}
