import {
  ServiceDependencyCondition,
  TaskState,
  type Node,
  type Service,
  type ServiceDependency,
  type Task,
} from "../proto/generated.ts";
import { importedCompletions } from "./imported.ts";
import { newestOf } from "./newest-task.ts";
import { replicasOf } from "./scale.ts";
import { hasEnded, indexOf, isAvailable, isLost, isWanted, stateOf } from "./task-state.ts";
import { isJob } from "./workload.ts";

/** The part of the store that is needed to evaluate dependencies. */
export interface DependencyView {
  readonly service: { named(name: string): Iterable<Service> };
  readonly task: { by(index: "service", key: string): Iterable<Task> };
  readonly node: { get(id: string): Node | undefined };
}

/** Whether tasks that have this dependency may start now. */
export function isMet(
  { serviceName, condition }: ServiceDependency,
  view: DependencyView,
): boolean {
  const [service] = view.service.named(serviceName);
  if (!service) return false;
  const imported = importedCompletions(service);
  if (imported !== undefined && condition !== ServiceDependencyCondition.HEALTHY)
    return imported >= (condition === ServiceDependencyCondition.STARTED ? 1 : totalOf(service));
  const tasks = currentTasks(service, view);
  switch (condition) {
    case ServiceDependencyCondition.STARTED:
      return tasks.some((task) => runs(task) || hasSucceeded(task));
    case ServiceDependencyCondition.HEALTHY:
      return isHealthy(service, tasks);
    case ServiceDependencyCondition.COMPLETED:
      return hasCompleted(service, tasks);
  }
}

/** The tasks of the service, without those that may run on lost nodes; for a job, those of its current run. */
function currentTasks(service: Service, view: DependencyView): readonly Task[] {
  const tasks = [...view.task.by("service", service.id)].filter(
    (task) => task.nodeId === "" || hasEnded(task) || !isLost(view.node.get(task.nodeId)),
  );
  if (!isJob(service.spec)) return tasks;
  const run = indexOf(service.jobStatus?.jobIteration ?? null);
  return tasks.filter((task) => indexOf(task.jobIteration) === run);
}

/** Whether every wanted task runs and is ready. A task with a health check is RUNNING only once it is healthy. */
function isHealthy(service: Service, tasks: readonly Task[]): boolean {
  const wanted = tasks.filter((task) => isWanted(task) && !hasEnded(task));
  const least = service.spec?.mode === "replicated" ? replicasOf(service) : 1;
  return wanted.length >= least && wanted.every(isAvailable);
}

/** The minimum number of slots that have to complete. */
function totalOf({ spec }: Service): number {
  return spec?.mode === "replicatedJob" ? spec.replicatedJob.totalCompletions : 1;
}

function hasCompleted(service: Service, tasks: readonly Task[]): boolean {
  const { spec } = service;
  const perNode = spec?.mode === "global" || spec?.mode === "globalJob";
  const slots = new Map<number | string, Task[]>();
  for (const task of tasks) {
    const key = perNode ? task.nodeId : task.slot;
    const slot = slots.get(key);
    if (slot) slot.push(task);
    else slots.set(key, [task]);
  }
  if (slots.size < totalOf(service)) return false;
  for (const slot of slots.values()) {
    const last = newestOf(slot, isWanted) ?? newestOf(slot);
    if (!last || !hasSucceeded(last)) return false;
  }
  return true;
}

function runs(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING && isWanted(task);
}

function hasSucceeded(task: Task): boolean {
  return stateOf(task) === TaskState.COMPLETE;
}
