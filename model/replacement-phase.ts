/**
 * Where a task stands in a replacement. It is in one phase, and may have marks beside that. Only this file reads and
 * writes the seven stored booleans behind them. manager/orchestrator/README.md has a diagram.
 */
import { make, type Fields } from "../proto/codec.ts";
import { TaskState, type Task, type TaskOrigin, type TaskStatus } from "../proto/generated.ts";
import { preemptionText } from "./priority.ts";
import { isProvisional, isWanted } from "./task-state.ts";
import { storageOf } from "./data/task-storage.ts";

/** What the managers have decided for a task. How far its node has come with that is the observed state. */
export type ReplacementPhase =
  /**
   * The task has a priority, and is only prepared for now. It preempts nothing yet, because its preparation may still
   * fail.
   */
  | "preflight"
  /**
   * A preflight task on a node that has no room for it. It never starts: once it is prepared, it is replaced with a
   * task that preempts others.
   */
  | "preflight without room"
  /** It is only prepared (its desired state is READY), until the rule in `stop-rule.ts` lets it start. */
  | "preparing"
  | "started"
  /** It has writable storage, and was told to stop before it was told to start. So it has not written. */
  | "cancelled"
  /** Any other task that was told to stop. */
  | "stopped";

/**
 * Flags that a task may have in several phases, and in combination. A waiting successor may be `blocked` by its
 * predecessor's resources, or `held` by a dependency. Its predecessor may be `stopping first` or `preempted`.
 * `provisional` and `after preemption` say why a successor exists.
 */
export type Mark =
  | "blocked"
  | "held"
  | "stopping first"
  | "preempted"
  | "provisional"
  | "after preemption";

/** In the phases `from`, a task may enter the phase `to`, or gain (+) or lose (-) that mark. */
export type Transition = readonly [
  from: readonly (ReplacementPhase | "new")[],
  to: ReplacementPhase | `${"+" | "-"}${Mark}`,
  cause: string,
];

const UNSTARTED = ["preflight", "preflight without room", "preparing"] as const;
const WITH_ROOM = ["preflight", "preparing", "started"] as const;

/**
 * Every allowed transition. The simulations check each commit against this table. One exception is not listed: while a
 * manager is too old to store a flag, the store leaves the flag out.
 */
export const TRANSITIONS: readonly Transition[] = [
  [["new"], "preflight", "it has a priority and reserves resources"],
  [["new"], "preparing", "the stop rule does not let it start yet, or it needs a node first"],
  [["new"], "started", "nothing delays its start"],
  [["preflight"], "preflight without room", "the scheduler finds room for it only by preemption"],
  [["preflight"], "started", "it has a node with room, and the stop rule lets it start"],
  [["preparing"], "started", "the stop rule lets it start"],
  [UNSTARTED, "cancelled", "a plan ends it, and it has writable storage"],
  [[...UNSTARTED, "started"], "stopped", "it is ended in any other way"],
  [WITH_ROOM, "+blocked", "the scheduler finds no node, but would without its predecessor"],
  [WITH_ROOM, "-blocked", "the scheduler finds a node, or another obstacle"],
  [["new", ...UNSTARTED], "+held", "its service waits for a dependency or an init step"],
  [UNSTARTED, "-held", "it starts, ends, may preempt, or waits only for a predecessor that hangs"],
  [["started"], "+stopping first", "an update or a drain replaces it without an overlap"],
  [["started"], "-stopping first", "its successor is gone, or is cancelled"],
  [WITH_ROOM, "+preempted", "the scheduler needs its room for a task with a higher priority"],
  [["new"], "+provisional", "the task that it replaces is on a lost node, which may return"],
  [[...UNSTARTED, "started"], "-provisional", "it runs, or the task on the lost node is given up"],
  [["new"], "+after preemption", "the task that it replaces was preempted"],
];

export function replacementPhase(task: Task): ReplacementPhase {
  if (!isWanted(task)) return task.origin?.wasOnlyPrepared ? "cancelled" : "stopped";
  if (task.desiredState !== TaskState.READY) return "started";
  if (task.lacksRoom) return "preflight without room";
  return task.origin?.isTrial ? "preflight" : "preparing";
}

/** Whether the task may have been told to start. If not, it has not written, whatever its node reports. */
export function mayHaveStarted(task: Task): boolean {
  const phase = replacementPhase(task);
  return phase === "started" || phase === "stopped";
}

/**
 * Whether the task may start only once its node is known. The scheduler may assign a preflight task to a full node, and
 * a provisional replacement to the original's node just as that node returns.
 */
export function needsNodeToStart(task: Task): boolean {
  switch (replacementPhase(task)) {
    case "preflight":
    case "preflight without room":
      return true;
    case "preparing":
      return isProvisional(task);
    case "started":
    case "cancelled":
    case "stopped":
      return false;
  }
}

/** Whether the task is in the phase `preflight without room`, or has ended in it. It reserves nothing on its node. */
export function takesNoRoom(task: Task): boolean {
  return task.lacksRoom;
}

/** Whether the task finds no node only because its predecessor has the place, port or memory that it needs. */
export function isBlocked(task: Task): boolean {
  return task.blockedByPredecessor;
}

/** Whether the task waits for a dependency or an init step of its service. It preempts nothing meanwhile. */
export function waitsForDependency({ desiredState, origin }: Task): boolean {
  return desiredState === TaskState.READY && origin?.held === true;
}

/**
 * Whether the task is replaced stop-first: it runs only until its successor is prepared, and the scheduler may give its
 * resources to that successor. It keeps the mark when it stops.
 */
export function isStoppingFirst(task: Task): boolean {
  return task.stopsFirst;
}

/** Whether the task replaces one that was preempted. */
export function isAfterPreemption(task: Task): boolean {
  return task.origin?.afterPreemption === true;
}

/** The origin of a new task. A task that may preempt others begins as a preflight task. */
export function newOrigin(fields: Fields<TaskOrigin>, mayDisplace: boolean): TaskOrigin {
  return make("TaskOrigin", { ...fields, isTrial: mayDisplace });
}

/**
 * The origin of the preempting task that replaces a preflight task. `held` is cleared, because a task that waits for a
 * dependency preempts nothing.
 */
export function originAfterPreflight(origin: TaskOrigin | null): TaskOrigin | null {
  return origin && { ...origin, isTrial: false, held: false };
}

export function originAfterPreemption(origin: TaskOrigin, victim: Task): TaskOrigin {
  return { ...origin, afterPreemption: true, reason: `replaced: ${preemptionText(victim)}` };
}

/** The origin of a task that waits for the dependencies of its service, with `why` in its reason. */
export function originWaitingForDependency(origin: TaskOrigin | null, why: string): TaskOrigin {
  if (origin?.reason.includes(why)) return { ...origin, held: true };
  const reason = origin?.reason ? `${origin.reason}; ${why}` : why;
  return make("TaskOrigin", { ...origin, reason, held: true });
}

export function releasedOrigin(fields: Fields<TaskOrigin>): TaskOrigin {
  return make("TaskOrigin", { ...fields, held: false });
}

/** The task after the scheduler has found no node for it. */
export function asRefused(task: Task, status: TaskStatus, blockedByPredecessor: boolean): Task {
  return { ...task, status, blockedByPredecessor };
}

/** What the scheduler gives a task. */
export interface Allotment {
  readonly nodeId: string;
  readonly genericResources: Task["assignedGenericResources"];
  readonly volumes: Task["volumes"];
  /** Whether the task is a preflight task, and is assigned only to be prepared. @default false */
  readonly takesNoRoom?: boolean;
}

/**
 * The task after the scheduler has found a node for it. All fields are set in one spread, because a second copy of the
 * object would cost memory for each task.
 */
export function asAssigned(task: Task, status: TaskStatus | null, given: Allotment): Task {
  const { nodeId, genericResources, volumes, takesNoRoom: lacksRoom = false } = given;
  return {
    ...task,
    nodeId,
    blockedByPredecessor: false,
    lacksRoom,
    assignedGenericResources: genericResources,
    volumes,
    status,
  };
}

export function asStoppingFirst(task: Task): Task {
  return { ...task, stopsFirst: true };
}

/** The task after its stop-first replacement was taken back. */
export function asStaying(task: Task): Task {
  return { ...task, stopsFirst: false };
}

/** The task after a plan has ended it. */
export function asEnded(task: Task, desiredState: TaskState): Task {
  const wasOnlyPrepared = task.desiredState === TaskState.READY && storageOf(task.spec).isWritable;
  const origin = wasOnlyPrepared
    ? make("TaskOrigin", { ...task.origin, wasOnlyPrepared })
    : task.origin;
  return { ...task, desiredState, origin };
}
