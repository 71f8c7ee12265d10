import { isJobSpec } from "./mode.ts";
import { groupBy } from "../../lib/group-by.ts";
import { createdAt, placeOf } from "./task-place.ts";
import { hasEnded } from "./lifecycle.ts";
import { byName } from "../../lib/by-name.ts";
import type { Service } from "../api/service-types.ts";
import type { NodeLoad } from "../api/skep-types.ts";
import type { Node, Task } from "../api/types.ts";
import { completedOf } from "./completion.ts";
import { isStopped } from "./stopped.ts";

export interface Swarm {
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
  /**
   * The load of each node. Set only if the swarm is so large that `tasks` has just those that need attention, those of
   * jobs, and those of the object that the screen shows.
   */
  readonly loads?: readonly NodeLoad[];
  /** The IDs of the tasks that do not match their service, among those of unfinished updates and rollbacks. */
  readonly outdated?: ReadonlySet<string>;
}

/** The tasks that a slot of a service has had, or a node for a global service; the oldest first, at least one. */
export interface Slot {
  readonly place: string;
  readonly tasks: readonly Task[];
}

/** Name of a service; its id if it has none. */
export function serviceName({ Spec, ID }: Service): string {
  return Spec.Name || ID;
}

/** Name of a node; its id if it has none. */
export function nodeName({ Description, ID }: Node): string {
  return Description.Hostname || ID;
}

/** Milliseconds since the epoch at which the task came into its state. */
export function inStateSince({ Status, UpdatedAt }: Task): number {
  return Date.parse(Status.Timestamp || UpdatedAt);
}

/** Whether the task has ended unexpectedly. */
export function hasFailed({ Status }: Task): boolean {
  return Status.State === "failed" || Status.State === "rejected";
}

/** Whether the swarm wants the task to run. Tasks of jobs are to complete, and count until they have ended. */
export function isWanted(task: Task): boolean {
  const { DesiredState } = task;
  if (DesiredState === "complete") return !hasEnded(task);
  return DesiredState === "running" || DesiredState === "ready";
}

/** Whether the task is wanted, and has not ended. */
export function isLive(task: Task): boolean {
  return isWanted(task) && !hasEnded(task);
}

/**
 * The task that represents a slot, among its `tasks` with the oldest first. It need not be the newest: after a
 * start-first update was rolled back, the old task still runs and its successors have ended.
 */
export function currentTask(tasks: readonly Task[]): Task | undefined {
  return tasks.findLast(isLive) ?? tasks.at(-1);
}

/** States of a task before it has a node. */
const UNPLACED = new Set(["new", "allocated", "pending"]);

/** Whether the task is to run, and has no node yet. */
export function isUnplaced(task: Task): boolean {
  return isWanted(task) && UNPLACED.has(task.Status.State);
}

/** `tasks`, with the state `unknown` for those on nodes that are down or unknown: their last report says nothing about now. */
export function withLostTasks(tasks: readonly Task[], nodes: readonly Node[]): readonly Task[] {
  const lost = nodes.filter(({ Status }) => Status.State === "down" || Status.State === "unknown");
  if (lost.length === 0) return tasks;
  const reasons = new Map(lost.map(({ ID, Status }) => [ID, `its node is ${Status.State}`]));
  return tasks.map((task) => {
    const Err = hasEnded(task) ? undefined : reasons.get(task.NodeID ?? "");
    return Err ? { ...task, Status: { ...task.Status, State: "unknown", Err } } : task;
  });
}

/** How often the task's slot was restarted after failures; 0 with servers that do not report it. */
export function restartsOf({ Labels }: Task): number {
  return Number(Labels?.["skep.restarts"] ?? 0);
}

/** The task's own reason for its state; empty without one. */
export function reasonOf({ Status, NotReady }: Task): string {
  return (Status.Err || NotReady || "").trim();
}

/** The tasks of each service, by its id. */
export function tasksByService(tasks: readonly Task[]): ReadonlyMap<string, readonly Task[]> {
  return groupBy(tasks, ({ ServiceID }) => ServiceID ?? "");
}

/** The tasks that are to run on each node, by its id. */
export function tasksByNode(tasks: readonly Task[]): ReadonlyMap<string, readonly Task[]> {
  const placed = tasks.filter((task) => task.NodeID && isWanted(task));
  return groupBy(placed, ({ NodeID }) => NodeID ?? "");
}

export interface Count {
  readonly running: number;
  readonly goal: number;
}

/** Counts `tasks`, which are those of `service`. A job between its runs has none to run. */
export function countOf(service: Service, tasks: readonly Task[]): Count {
  const { Spec } = service;
  if (isStopped(Spec)) return { running: 0, goal: 0 };
  const wanted = tasks.filter(isWanted);
  const running = wanted.filter(({ Status }) => Status.State === "running").length;
  // During an update, a node has a task and its successor.
  const goal = Spec.Mode?.Replicated?.Replicas ?? new Set(wanted.map(placeOf)).size;
  return { running, goal: goal - completedOf(service) };
}

export function isJob({ Spec }: Service): boolean {
  return isJobSpec(Spec);
}

/**
 * The slots of the service that `tasks` belong to, in order. `nodeNames` has the names by which those of a global
 * service are sorted.
 */
export function slotsOf(
  tasks: readonly Task[],
  nodeNames: ReadonlyMap<string, string> = new Map(),
): readonly Slot[] {
  const label = (place: string): string => nodeNames.get(place) ?? place;
  return [...groupBy(tasks, placeOf)]
    .map(([place, there]) => ({
      place,
      tasks: there.toSorted((a, b) => createdAt(a) - createdAt(b)),
    }))
    // Most places are numbers; names take longer to compare.
    .toSorted(
      (a, b) => Number(a.place) - Number(b.place) || byName(label(a.place), label(b.place)),
    );
}
