import { make } from "../../proto/codec.ts";
import {
  TaskState,
  type Service,
  type ServiceSpec,
  type ServiceTaskCounts,
  type Task,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { unmetDependencies } from "../../model/dependencies.ts";
import { exclusiveShares, waitsForEviction } from "../../model/stop-rule.ts";
import { storageAt } from "../../model/data/bind-sources.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { commonSourcesOf, dividedDirectoriesOf } from "../../model/data/shared-data.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import { importedCompletions } from "../../model/imported.ts";
import { scaledSpec } from "../../model/scale.ts";
import { isJob } from "../../model/workload.ts";
import {
  hasSucceeded,
  isOnNode,
  isOverdue,
  isRunning,
  isWanted,
  stateOf,
  type NodeLookup,
} from "../../model/task-state.ts";
import { groupBy } from "../../lib/group-by.ts";
import { mayComplete } from "../../model/completion.ts";
import { waitsForImageVolumes } from "./data-notices.ts";
import { replicaWaitsOf } from "./replica-waits.ts";
import { newestOf } from "../../model/newest-task.ts";

/** Whether the task is one of a job, and has yet to complete. */
function isDue(task: Task): boolean {
  return task.desiredState === TaskState.COMPLETE && stateOf(task) < TaskState.COMPLETE;
}

/** Counts the tasks of a service one by one, and for a job only those of its current iteration. */
export class TaskTally {
  readonly #service: Service;
  readonly #isJob: boolean;
  /** For a global service. A node counts once: also while its task waits for a restart, or has a successor. */
  readonly #nodes = new Set<string>();
  #due = 0;
  #running = 0;
  #completed: number;

  constructor(service: Service) {
    this.#service = service;
    this.#isJob = service.spec !== null && isJob(service.spec);
    this.#completed = importedCompletions(service) ?? 0;
  }

  /** @param node looks up a node; the last report of an overdue node does not count */
  add(task: Task, node: NodeLookup): void {
    const { spec, jobStatus } = this.#service;
    const iteration = jobStatus?.jobIteration?.index ?? 0;
    if (this.#isJob && (task.jobIteration?.index ?? 0) !== iteration) return;
    const state = stateOf(task);
    if (spec?.mode === "global" && isWanted(task)) this.#nodes.add(task.nodeId);
    if (isDue(task)) this.#due++;
    if (state === TaskState.RUNNING && !isOverdue(node(task.nodeId))) this.#running++;
    if (this.#isJob && state === TaskState.COMPLETE) this.#completed++;
  }

  /** Number of a job's tasks in progress, or of a global service's tasks that should run. */
  get due(): number {
    return this.#isJob ? this.#due : this.#nodes.size;
  }

  /** How many tasks the service should have, as Docker counts them: for a replicated job always its parallelism. */
  get desired(): number {
    const spec = scaledSpec(this.#service);
    return spec && !spec.stopped ? (fixedCount(spec) ?? this.due) : 0;
  }

  get running(): number {
    return this.#running;
  }

  get completed(): number {
    return this.#completed;
  }
}

/** Counts the tasks of services, and checks their dependencies. All counts are zero for an unknown service. */
export function countTasks(
  view: StoreView,
  serviceIds: readonly string[],
): readonly ServiceTaskCounts[] {
  const overdue = tasksOnOverdueNodes(view);
  return serviceIds.map((serviceId) => {
    const service = view.service.get(serviceId);
    if (!service) return make("ServiceTaskCounts", { serviceId });
    const unmet = unmetDependencies(service, view);
    const dependencies = (service.spec?.dependsOn ?? []).map((dependency) => ({
      dependency,
      met: !unmet.some((one) => one.dependency === dependency),
    }));
    const silent = overdue.get(serviceId) ?? [];
    const lost = silent.filter(isRunning).length;
    const { desired, running, completed } = countsOf(service, view, lost);
    const notReady = [...view.task.by("unready", serviceId)].filter(
      ({ nodeId }) => !isOverdue(view.node.get(nodeId)),
    ).length;
    return make("ServiceTaskCounts", {
      serviceId,
      desired,
      running,
      notReady,
      completed,
      dependencies,
      unguardedShares: unguardedShares(service, view),
      dividedDirectories: dividedDirectoriesOf(service, volumeLookupOf(view)),
      sharedNodeId: sharedNodeOf(service, view),
      commonShares: commonShares(service, view),
      waits: replicaWaitsOf(view, service, silent),
      waitsForImageVolumes: waitsForImageVolumes(view, service),
    });
  });
}

/**
 * A node on which two replicas run with the same data; empty if there is none. Only for services in Compose mode, which
 * were deployed with `swarm up`.
 */
function sharedNodeOf({ id }: Service, view: StoreView): string {
  const slots = new Map<string, number>();
  for (const task of view.task.by("running", id)) {
    if (commonSourcesOf(task).length === 0) return "";
    if ((slots.get(task.nodeId) ?? task.slot) !== task.slot) return task.nodeId;
    slots.set(task.nodeId, task.slot);
  }
  return "";
}

function commonShares({ id }: Service, view: StoreView): readonly string[] {
  const running = view.task.by("running", id);
  const [first] = running;
  if (!first || !storageOf(first.spec).isWritable) return [];
  const lookup = volumeLookupOf(view);
  const sharesOf = (task: Task): readonly string[] => storageAt(task, lookup).shared;
  const shares = sharesOf(first).filter((source) => !source.includes("{{"));
  if (shares.length === 0) return [];
  const others = [...running].filter(({ slot, nodeId }) =>
    slot === 0 ? nodeId !== first.nodeId : slot !== first.slot,
  );
  return shares.filter((source) => others.some((task) => sharesOf(task).includes(source)));
}

/**
 * The shared storage that should have one writer, but on which a successor would start without waiting for `swarm node
 * evict`. One running task is checked, because all have the same mounts.
 */
function unguardedShares(service: Service, view: StoreView): readonly string[] {
  const [task] = view.task.by("running", service.id);
  if (!task || !storageOf(task.spec).isWritable) return [];
  const ctx = ruleContextOf(service, view);
  return waitsForEviction(ctx, task) ? [] : exclusiveShares(ctx, task);
}

/** How many replicas of a service that is not a job have exited with 0, and stay so. */
export function completedSlots({ id, spec }: Service, view: StoreView): number {
  if (spec?.mode !== "replicated" || !mayComplete(spec)) return 0;
  const slots = groupBy([...view.task.by("service", id)], ({ slot }) => slot);
  return [...slots.values()].filter((tasks) => {
    const last = newestOf(tasks);
    return hasSucceeded(last) && last?.desiredState === TaskState.SHUTDOWN && !tasks.some(isWanted);
  }).length;
}

/**
 * Counts the tasks of a service. For a replicated service it uses the index and avoids reading them: clients poll these
 * counts, and it may have 100,000 tasks.
 */
function countsOf(
  service: Service,
  view: StoreView,
  lost: number,
): Pick<TaskTally, "desired" | "running" | "completed"> {
  const tally = new TaskTally(service);
  if (service.spec?.mode === "replicated") {
    const running = view.task.by("running", service.id).size - lost;
    const completed = running < tally.desired ? completedSlots(service, view) : 0;
    return { desired: tally.desired, running, completed };
  }
  const node: NodeLookup = (id) => view.node.get(id);
  for (const task of view.task.by("service", service.id)) tally.add(task, node);
  return tally;
}

/** By service, the tasks that an overdue node has not reported as ended. */
function tasksOnOverdueNodes(view: StoreView): ReadonlyMap<string, readonly Task[]> {
  const overdue = [...view.node.all()].filter(isOverdue);
  const tasks = overdue.flatMap(({ id }) => [...view.task.by("node", id)].filter(isOnNode));
  return groupBy(tasks, ({ serviceId }) => serviceId);
}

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
