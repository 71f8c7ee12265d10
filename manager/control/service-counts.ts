import { make } from "../../proto/codec.ts";
import {
  NodeState,
  TaskState,
  type Service,
  type ServiceSpec,
  type ServiceTaskCounts,
  type Task,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { isMet } from "../../model/dependencies.ts";
import { importedCompletions } from "../../model/imported.ts";
import { scaledSpec } from "../../model/scale.ts";
import { isJob } from "../../model/workload.ts";
import { stateOf, type NodeLookup } from "../../model/task-state.ts";

/** Whether a service without a fixed number of tasks should have this one now. */
function isDue({ mode }: ServiceSpec, task: Task): boolean {
  if (mode === "global") return task.desiredState === TaskState.RUNNING;
  return task.desiredState === TaskState.COMPLETE && stateOf(task) < TaskState.COMPLETE;
}

/** Counts the tasks of a service one by one, and for a job only those of its current iteration. */
export class TaskTally {
  readonly #service: Service;
  readonly #isJob: boolean;
  #due = 0;
  #running = 0;
  #completed: number;

  constructor(service: Service) {
    this.#service = service;
    this.#isJob = service.spec !== null && isJob(service.spec);
    this.#completed = importedCompletions(service) ?? 0;
  }

  /** @param node finds a node: the last report of one that is down does not count */
  add(task: Task, node: NodeLookup): void {
    const { spec, jobStatus } = this.#service;
    const iteration = jobStatus?.jobIteration?.index ?? 0;
    if (this.#isJob && (task.jobIteration?.index ?? 0) !== iteration) return;
    const state = stateOf(task);
    if (spec && isDue(spec, task)) this.#due++;
    if (state === TaskState.RUNNING && node(task.nodeId)?.status?.state !== NodeState.DOWN)
      this.#running++;
    if (this.#isJob && state === TaskState.COMPLETE) this.#completed++;
  }

  /** Tasks of a job that are under way, or of a global service that should run. */
  get due(): number {
    return this.#due;
  }

  /** How many tasks the service should have, as Docker counts them: for a replicated job always its parallelism. */
  get desired(): number {
    const spec = scaledSpec(this.#service);
    return spec ? (fixedCount(spec) ?? this.#due) : 0;
  }

  get running(): number {
    return this.#running;
  }

  get completed(): number {
    return this.#completed;
  }
}

/** Counts the tasks of a service, and judges its dependencies. All counts are zero when it does not exist. */
export function countTasks(view: StoreView, serviceId: string): ServiceTaskCounts {
  const service = view.service.get(serviceId);
  if (!service) return make("ServiceTaskCounts", { serviceId });
  const tally = new TaskTally(service);
  const node: NodeLookup = (id) => view.node.get(id);
  for (const task of view.task.by("service", serviceId)) tally.add(task, node);
  const { desired, running, completed } = tally;
  const dependencies = (service.spec?.dependsOn ?? []).map((dependency) => ({
    dependency,
    met: isMet(dependency, view),
  }));
  return make("ServiceTaskCounts", { serviceId, desired, running, completed, dependencies });
}

/** How many tasks the service should have, if its mode says so. */
function fixedCount(spec: ServiceSpec): number | undefined {
  switch (spec.mode) {
    case "replicated":
      return spec.replicated.replicas;
    case "replicatedJob":
      return spec.replicatedJob.maxConcurrent;
    case "global":
    case "globalJob":
      return undefined;
    case undefined:
      return 0;
  }
}
