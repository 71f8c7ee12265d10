/**
 * Decides when `depends_on` lets a task start. The first task of a new spec needs its dependencies fully updated and
 * healthy. A task that only replaces another needs less, so that restarts are not held up.
 */
import { COMPOSE_LABEL } from "../contract/api/labels.ts";
import { groupBy } from "../lib/group-by.ts";
import {
  RestartPolicyCondition,
  ServiceDependencyCondition as Condition,
  type Node,
  type Service,
  type ServiceDependency,
  type Task,
} from "../proto/generated.ts";
import { importedCompletions } from "./imported.ts";
import { newestOf } from "./newest-task.ts";
import { labelOf } from "./owner.ts";
import { awaitsSteps, isRolledBack } from "./pre-start.ts";
import { replicasOf } from "./scale.ts";
import { slotIdOf } from "./stop-rule.ts";
import {
  endedByItself,
  hasEnded,
  hasSucceeded,
  indexOf,
  isAvailable,
  isLive,
  isLost,
  isWanted,
  keepsRunning,
} from "./task-state.ts";
import { dirtyTest } from "./up-to-date.ts";
import { isHalted, isUpdating } from "./update-options.ts";
import { hasStarted } from "./data/volume-use.ts";
import { isJob } from "./workload.ts";
import { precedesStart } from "./stopped.ts";

/**
 * How long before a dependent's update the rollback of its dependency still counts as part of the same deployment.
 * Services are updated one after the other, so a migration may fail before the dependent's turn.
 */
const DEPLOYMENT_MS = 60_000;

export interface DependencyView {
  readonly service: { named(name: string): Iterable<Service> };
  readonly task: { by(index: "service", key: string): Iterable<Task> };
  readonly node: { get(id: string): Node | undefined };
}

export interface Unmet {
  readonly dependency: ServiceDependency;
  /** Whether the dependency delays a spec that has never run, rather than the replacement of a task. */
  readonly holdsRelease: boolean;
  /**
   * Why the dependency cannot be met unless a user acts, phrased to follow "service NAME"; empty if it still may be
   * met.
   */
  readonly failure: string;
  /** When the other service last changed. */
  readonly sinceMs: number;
  /** Whether the other service is running a migration or being updated. */
  readonly isBusy: boolean;
}

/**
 * The dependencies that keep tasks of `dependent` from starting now.
 * @param isEarlier whether its spec is the one before an update: that of a rollback, or of slots that the update holds back
 */
export function unmetDependencies(
  dependent: Service,
  view: DependencyView,
  isEarlier: boolean = isRolledBack(dependent),
): readonly Unmet[] {
  const dependencies = dependent.spec?.dependsOn ?? [];
  if (dependencies.length === 0 || dependent.spec?.stopped) return [];
  const holdsRelease = isNewRelease(dependent, view, isEarlier);
  const isStarting = isStartingAgain(dependent, view);
  return dependencies.flatMap((dependency) => {
    const [service] = view.service.named(dependency.serviceName);
    // In Compose mode, a missing dependency does not delay replacements: `down` can remove it alone, and its dependents
    // must still come back after a crash or a reboot.
    if (!service && !holdsRelease && labelOf(dependent.spec, COMPOSE_LABEL) === "true") return [];
    if (!service) return { dependency, holdsRelease, failure: "", sinceMs: 0, isBusy: false };
    // A stopped dependency counts as met, because nothing would end the wait. The exception is a new spec that needs
    // the dependency, such as a migration, to have completed.
    const needsRun = holdsRelease && dependency.condition === Condition.COMPLETED;
    if (service.spec?.stopped && !needsRun) return [];
    const other = new Dependency(service, dependency.condition, view);
    const isUndone = holdsRelease && wasRolledBackUnder(service, dependent);
    const isMet = holdsRelease ? other.allowsRelease : other.allowsReplacement(dependent);
    if (isMet && !isUndone && !(isStarting && other.isRunningAgain)) return [];
    const failure = isUndone ? "was rolled back" : other.failure;
    const sinceMs = service.meta?.updatedAtMs ?? 0;
    return { dependency, holdsRelease, failure, sinceMs, isBusy: other.isBusy };
  });
}

/** Whether the service has yet to start a task of its current spec. An earlier spec has run before, if anything has. */
function isNewRelease(service: Service, view: DependencyView, isEarlier: boolean): boolean {
  const isDirty = dirtyTest(service, (id) => view.node.get(id));
  const started: Task[] = [];
  for (const task of view.task.by("service", service.id)) {
    if (!hasStarted(task)) continue;
    if (isEarlier || (isWanted(task) && !isDirty(task))) return false;
    started.push(task);
  }
  // Only the last started task counts, so that a release that is deployed a second time waits for its migration again.
  const last = newestOf(started);
  return !last || isDirty(last);
}

/** Whether the service was stopped, and has yet to run a task since its start. */
function isStartingAgain(service: Service, view: DependencyView): boolean {
  if (service.starts === 0) return false;
  for (const task of view.task.by("service", service.id))
    if (hasStarted(task) && !precedesStart(task, service)) return false;
  return true;
}

/**
 * Whether the dependency `service` was rolled back while the new spec of `dependent` waited for it. That spec was meant
 * for the dependency's new version.
 */
function wasRolledBackUnder(service: Service, dependent: Service): boolean {
  if (!isRolledBack(service)) return false;
  const waitsSinceMs = dependent.updateStatus?.startedAtMs || (dependent.meta?.updatedAtMs ?? 0);
  const earlierMs = service.preStart?.error ? DEPLOYMENT_MS : 0;
  return (service.updateStatus?.startedAtMs ?? 0) >= waitsSinceMs - earlierMs;
}

class Dependency {
  readonly #service: Service;
  readonly #condition: Condition;
  /** The dependency's tasks, without those that may still run on lost nodes. For a job, only those of its current run. */
  readonly #tasks: readonly Task[];
  /** Those of {@link #tasks} that have the current spec. */
  readonly #current: readonly Task[];

  constructor(service: Service, condition: Condition, view: DependencyView) {
    this.#service = service;
    this.#condition = condition;
    const run = indexOf(service.jobStatus?.jobIteration ?? null);
    this.#tasks = [...view.task.by("service", service.id)].filter(
      (task) =>
        (task.nodeId === "" || hasEnded(task) || !isLost(view.node.get(task.nodeId))) &&
        (isJob(service.spec)
          ? indexOf(task.jobIteration) === run
          : isWanted(task) || !precedesStart(task, service)),
    );
    const isDirty = dirtyTest(service, (id) => view.node.get(id));
    this.#current = isJob(service.spec) ? this.#tasks : this.#tasks.filter((one) => !isDirty(one));
  }

  /**
   * Whether a new spec of the dependent may start: the dependency's init steps have succeeded, and tasks of its current
   * spec meet the condition.
   */
  get allowsRelease(): boolean {
    const service = this.#service;
    const imported = importedCompletions(service);
    if (imported !== undefined && this.#condition !== Condition.HEALTHY)
      return imported >= (this.#condition === Condition.STARTED ? 1 : totalOf(service));
    if (awaitsSteps(service)) return false;
    if (this.#condition === Condition.STARTED) return this.#current.some(hasRun);
    if (this.#condition === Condition.COMPLETED) return hasCompleted(service, this.#current);
    // A task with a health check is RUNNING only once it is healthy.
    const live = this.#tasks.filter(isLive);
    const healthy = new Set(live.filter(isAvailable).map(slotIdOf));
    const isWhole = healthy.size >= this.#least && live.every((one) => healthy.has(slotIdOf(one)));
    return isWhole && (live.length === 0 || this.#current.some(isHealthy));
  }

  /**
   * Whether a replacement task of `dependent` may start. One task of any release of the dependency is enough. A
   * replacement waits for no job, because the migration ran before its spec first started.
   */
  allowsReplacement(dependent: Service): boolean {
    const isOneShot = isJob(this.#service.spec) || this.#condition === Condition.COMPLETED;
    // If the dependent is itself a job, each of its runs waits like a new release.
    if (isOneShot) return !isJob(dependent.spec) || this.allowsRelease;
    if (this.#condition === Condition.STARTED) return this.#tasks.some(hasRun);
    return this.#least === 0 || this.#tasks.some(isHealthy);
  }

  /**
   * Whether the dependency has to complete, and is running again after a stop and start. Dependents that are started
   * with it wait for that run, unless it fails.
   */
  get isRunningAgain(): boolean {
    const { starts, spec } = this.#service;
    if (this.#condition !== Condition.COMPLETED || starts === 0 || spec?.schedule) return false;
    return !this.allowsRelease && this.failure === "";
  }

  get failure(): string {
    const service = this.#service;
    if (service.spec?.stopped) return "is stopped";
    if (awaitsSteps(service) && service.preStart?.error && isHalted(service))
      return "has a failed init step";
    if (this.#condition !== Condition.COMPLETED)
      return isHalted(service) ? "has a paused update" : "";
    // A failed task stays wanted until the restart policy has been asked, which replaces it in the same transaction.
    const hasFailed = this.#current.some((task) => endedByItself(task) && !hasSucceeded(task));
    const isOver = this.#current.every((task) => !isWanted(task) || hasSucceeded(task));
    return hasFailed && isOver ? "has failed" : "";
  }

  get isBusy(): boolean {
    const { spec } = this.#service;
    const condition = spec?.task?.restart?.condition ?? RestartPolicyCondition.ANY;
    const runsOnce = isJob(spec) || condition !== RestartPolicyCondition.ANY;
    const migrates =
      this.#condition === Condition.COMPLETED && runsOnce && this.#current.some(keepsRunning);
    return migrates || isUpdating(this.#service) || awaitsSteps(this.#service);
  }

  get #least(): number {
    return this.#service.spec?.mode === "replicated" ? replicasOf(this.#service) : 1;
  }
}

/** The minimum number of slots that have to complete. */
function totalOf({ spec }: Service): number {
  return spec?.mode === "replicatedJob" ? spec.replicatedJob.totalCompletions : 1;
}

function hasCompleted(service: Service, tasks: readonly Task[]): boolean {
  const slots = groupBy(tasks, slotIdOf);
  if (slots.size < totalOf(service)) return false;
  for (const slot of slots.values()) {
    const last = newestOf(slot, isWanted) ?? newestOf(slot);
    if (!last || !hasSucceeded(last)) return false;
  }
  return true;
}

function isHealthy(task: Task): boolean {
  return isAvailable(task) && isWanted(task);
}

function hasRun(task: Task): boolean {
  return keepsRunning(task) || hasSucceeded(task);
}
