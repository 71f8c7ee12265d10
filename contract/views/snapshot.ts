import { WAITS_FOR_LABEL } from "../api/labels.ts";
import type { Service } from "../api/service-types.ts";
import { placeOf } from "./task-place.ts";
import type { Task } from "../api/types.ts";
import { createdAt, failureText, type Failures } from "./failures.ts";
import { wantsNoTasks } from "./stopped.ts";

export interface Snapshot {
  readonly service: Service;
  /** Tasks of the service's current spec only (the `_up-to-date` filter). */
  readonly tasks: readonly Task[];
  /**
   * The newest task of each place, of any spec. When the current spec returns to an earlier one, old tasks match it
   * again; they count only if there is no newer task.
   */
  readonly newest: ReadonlyMap<string, Task>;
  /** The tasks of any spec that have not been told to stop. Complete only while {@link needsOtherSpecs}. */
  readonly wanted: readonly Task[];
  /** Host names by ID of the nodes that are not down. */
  readonly activeNodes: ReadonlyMap<string, string>;
}

export interface ProgressLine {
  /** `2/6` or a node's name. */
  readonly id: string;
  /** The state, or the reason why there is no progress. */
  readonly text: string;
  /** Completed steps out of {@link STEPS_TOTAL}; 0 draws no bar. */
  readonly step: number;
}

export interface Tally {
  readonly done: number;
  readonly total: number;
  readonly isConverged: boolean;
  readonly lines: readonly ProgressLine[];
}

/** Task states in their order; the index is the step. */
const STATES = [
  "new",
  "allocated",
  "pending",
  "assigned",
  "accepted",
  "preparing",
  "ready",
  "starting",
  "running",
  "complete",
] as const;

/** Final states. A task in one of them never runs again. */
const STATES_ENDED = ["shutdown", "failed", "rejected", "remove", "orphaned"] as const;

export const STEPS_TOTAL = STATES.indexOf("running") + 1;

/** Position of `state` in a task's life; larger is later. */
export function stateRank(state: string): number {
  return [...STATES, ...STATES_ENDED].indexOf(state as "new");
}

export function newestTasks(tasks: readonly Task[]): ReadonlyMap<string, Task> {
  const newest = new Map<string, Task>();
  for (const task of tasks) {
    const known = newest.get(placeOf(task));
    if (!known || createdAt(known) < createdAt(task)) newest.set(placeOf(task), task);
  }
  return newest;
}

/**
 * The progress of `task`: while it does not run, the failures in its place; otherwise its error, or its state and
 * completed steps.
 */
export function taskLine(id: string, task: Task | undefined, failures: Failures): ProgressLine {
  if (!task) return { id, text: "", step: 0 };
  const failure = failures.get(placeOf(task));
  if (failure && failure.times > 0 && stateRank(task.Status.State) !== stateRank("running"))
    return { id, text: failureText(failure), step: 0 };
  const reason = task.Status.Err || task.NotReady || task.Labels?.[WAITS_FOR_LABEL] || "";
  if (reason !== "") return { id, text: reason.replaceAll("\n", " "), step: 0 };
  const step = Math.min(stateRank(task.Status.State) + 1, STEPS_TOTAL);
  return { id, text: task.Status.State, step };
}

/** Whether the task's node, if it has one, is not down. */
export function isOnActiveNode(task: Task, { activeNodes }: Snapshot): boolean {
  return !task.NodeID || activeNodes.has(task.NodeID);
}

export function isOfThisRun(task: Task, { service }: Pick<Snapshot, "service">): boolean {
  return (task.JobIteration?.Index ?? 0) === (service.JobStatus?.JobIteration.Index ?? 0);
}

export function hasEnded({ Status: { State: state } }: Task): boolean {
  return stateRank(state) > stateRank("running");
}

/** Whether the task should run, now or after it is prepared. */
export function isToRun(task: Task): boolean {
  return stateRank(task.DesiredState) <= stateRank("running");
}

/** The parts of a snapshot that come from the tasks of all specs. */
export function ofAllSpecs(tasks: readonly Task[]): Pick<Snapshot, "newest" | "wanted"> {
  return { newest: newestTasks(tasks), wanted: tasks.filter(isToRun) };
}

export function isPaused({ UpdateStatus: update }: Service): boolean {
  return update?.State === "paused" || update?.State === "rollback_paused";
}

/** Whether an update has begun and not ended, so that some tasks may be outdated. */
export function isHalfUpdated(service: Service): boolean {
  return isUpdating(service) || isPaused(service);
}

export function isUpdating({ UpdateStatus: update }: Service): boolean {
  return update?.State === "updating" || update?.State === "rollback_started";
}

/**
 * Whether tasks of other specs matter besides `tasks`, which is rare: one has ended, all are to end, or only they show
 * how many nodes an update has yet to reach.
 */
export function needsOtherSpecs(service: Service, tasks: readonly Task[]): boolean {
  const { Mode: mode } = service.Spec;
  if (mode?.Global && isHalfUpdated(service)) return true;
  return wantsNoTasks(service.Spec) || tasks.some(hasEnded);
}
