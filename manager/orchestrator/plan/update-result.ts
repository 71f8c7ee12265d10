import { formatDuration, NS_PER_MS } from "../../../lib/units.ts";
import {
  isAfterPreemption,
  waitsForDependency,
  isStoppingFirst,
} from "../../../model/replacement-phase.ts";
import {
  createdAt,
  endedByItself,
  indexOf,
  isAvailable,
  isUnready,
  isWanted,
  notReadyReason,
  stateOf,
  stateSince,
} from "../../../model/task-state.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { mayRestart } from "./restart-policy.ts";
import type { ServiceContext } from "./service-context.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { newestTask, type Slot } from "./slot.ts";
import { successorOf } from "./surplus.ts";
import type { UpdateOptions } from "../../../model/update-options.ts";
import { failedEarly, runningUpdate } from "./update-origin.ts";
import { endedAsMeant } from "../../../model/completion.ts";

/** A task of the update that failed or did not run in time. */
export interface UpdateFailure {
  /** Undefined if the history has dropped it. */
  readonly task: Task | undefined;
  readonly at: number;
  /** The reason, phrased to follow "update paused …". */
  readonly text: string;
  /** Whether the task did not run within the deadline. */
  readonly overdue: boolean;
  /**
   * Whether the task is overdue because the stop rule (model/stop-rule.ts) does not allow its predecessor to stop.
   * @default false
   */
  readonly isBlockedByStopRule?: boolean;
}

/** The options of an update, and the draft for its next step. */
export interface PlanOfUpdate {
  readonly options: UpdateOptions;
  readonly draft: Draft;
  /** For a successor that was prepared ahead: when the slots before it were finished. Its deadline counts from then. */
  readonly turnAt?: number;
}

export interface SlotResult {
  /** When the task ran or failed; undefined if it has done neither. */
  readonly doneAt?: number;
  readonly failure?: UpdateFailure;
}

/** Whether `slot` has no task of the current specification, and should get one. */
export function isOutOfDate(ctx: ServiceContext, slot: Slot): boolean {
  const current = indexOf(ctx.service.specVersion);
  if (current >= 0 && slot.steady?.version === current) return false;
  if (slot.wanted.length > 0)
    return slot.wanted.every((task) => ctx.isDirty(task)) && !isGivenUp(ctx, slot);
  const last = newestTask(slot);
  return last !== undefined && ctx.isDirty(last);
}

/** Whether a task of the current specification failed next to the running one, and may not be restarted. */
function isGivenUp(ctx: ServiceContext, slot: Slot): boolean {
  const last = newestOf(slot.past, (task) => endedByItself(task) && !ctx.isDirty(task));
  return last !== undefined && !mayRestart(last, ctx.service);
}

/**
 * The progress of an up-to-date task that replaces an outdated one but was not created by this update: an earlier
 * update created it, or the node was drained. It has the same deadline as a task of this update. Undefined if there
 * is none.
 */
export function takeoverOf(
  ctx: ServiceContext,
  slot: Slot,
  plan: PlanOfUpdate,
): SlotResult | undefined {
  const { wanted } = slot;
  if (wanted.length < 2 || !wanted.some((task) => ctx.isDirty(task))) return undefined;
  const successor = successorOf(ctx, slot);
  if (!successor || ctx.isDirty(successor)) return undefined;
  // If the successor runs, the next step ends the others.
  if (isAvailable(successor)) return {};
  const made = createdAt(successor, ctx.now);
  const begun = runningUpdate(ctx.service);
  return awaitDeadline(ctx, successor, ctx.timeline.between(made, begun) > 0 ? begun : made, plan);
}

/** The result of the update's task in `slot`; undefined if there is none. */
export function slotResult(
  ctx: ServiceContext,
  slot: Slot,
  update: number,
  plan: PlanOfUpdate,
): SlotResult | undefined {
  const { steady } = slot;
  if (steady?.update === update && steady.settledAtMs !== 0)
    return { doneAt: ctx.timeline.at(steady.settledAtMs) };
  if (steady && steady.update !== update && !steady.hasPast) return undefined;
  const member = memberOf(slot, update);
  return member && judge(ctx, slot, member, plan);
}

function memberOf(slot: Slot, update: number): Task | undefined {
  return newestMember(slot.wanted, update) ?? newestMember(slot.past, update);
}

/**
 * The newest of `tasks` that belongs to the update. It runs for every slot at every step, so the usual case of at most
 * one task avoids the search.
 */
function newestMember(tasks: readonly Task[], update: number): Task | undefined {
  const [task] = tasks;
  if (tasks.length > 1) return newestOf(tasks, (each) => isMember(each, update));
  return task && isMember(task, update) ? task : undefined;
}

function isMember(task: Task, update: number): boolean {
  return task.origin?.updateStartedAtMs === update;
}

function judge(
  ctx: ServiceContext,
  slot: Slot,
  task: Task,
  plan: PlanOfUpdate,
): SlotResult | undefined {
  const { options, draft } = plan;
  const { timeline } = ctx;
  const made = createdAt(task, ctx.now);
  const { settledAtMs, updateFailedTask } = task.origin ?? { settledAtMs: 0, updateFailedTask: "" };
  if (updateFailedTask !== "") {
    const at = timeline.at(settledAtMs);
    if (updateFailedTask === task.id) return turnedUnready(task, at);
    return earlyEnd(updateFailedTask, at, slot.past);
  }
  if (endedAsMeant(task, ctx.service))
    return { doneAt: timeline.at(settledAtMs || stateSince(task)) };
  if (failedEarly(task, options.failureWindowMs, timeline))
    return earlyEnd(task.id, timeline.at(stateSince(task)), [task]);
  if (settledAtMs !== 0 && isWanted(task) && isUnready(task))
    return judgeUnready(ctx, slot, task, plan);
  if (settledAtMs !== 0) return { doneAt: timeline.at(settledAtMs) };
  // The task was on a lost node and has no successor. If the slot is outdated, it counts as not reached, so that the
  // update begins it again.
  if (!isWanted(task)) return isOutOfDate(ctx, slot) ? undefined : { doneAt: timeline.at(made) };
  if (isAvailable(task)) return { doneAt: noteRunning(ctx, slot, task, draft) };
  // A task that was prepared ahead has its full time from when its predecessor stops.
  const stoppedAt = slot.past.filter(isStoppingFirst).map((one) => one.meta?.updatedAtMs ?? 0);
  return awaitDeadline(ctx, task, Math.max(made, ...stoppedAt), plan);
}

/**
 * A task that turns unready within the monitor period has failed, even if it recovers. After that period its slot
 * counts as in progress again, so that the update does not stop more old tasks in the meantime.
 */
function judgeUnready(ctx: ServiceContext, slot: Slot, task: Task, plan: PlanOfUpdate): SlotResult {
  const { origin } = task;
  const since = stateSince(task);
  if (!origin || ctx.timeline.between(origin.settledAtMs, since) > plan.options.failureWindowMs)
    return awaitDeadline(ctx, task, since, plan);
  const failed = { ...origin, updateFailedTask: task.id, settledAtMs: since };
  if (!plan.draft.full) plan.draft.replace(slot, task, { ...task, origin: failed });
  return turnedUnready(task, ctx.timeline.at(since));
}

function turnedUnready(task: Task, at: number): SlotResult {
  const why = notReadyReason(task);
  const text = `because task ${task.id} did not stay ready${why && `: ${why}`}`;
  return { doneAt: at, failure: { task, at, overdue: false, text } };
}

/** Waits for `task` to run, up to the deadline of the update. */
export function awaitDeadline(
  ctx: ServiceContext,
  task: Task,
  since: number,
  { options, draft, turnAt = -Infinity }: PlanOfUpdate,
): SlotResult {
  // The time without room after a preemption is not the fault of the update.
  const waitedUntil = task.nodeId === "" ? ctx.now : stateSince(task);
  const start = isAfterPreemption(task) ? Math.max(since, waitedUntil) : since;
  const deadline = Math.max(
    ctx.timeline.deadline(start, options.deadlineMs),
    turnAt + options.deadlineMs,
  );
  if (ctx.now >= deadline) return { doneAt: deadline, failure: overdue(task, options, deadline) };
  draft.wake(deadline);
  draft.awaitRunning();
  return {};
}

/**
 * Records on the task when it was first seen running, because its status will not show that after it has ended. The
 * monitor period starts then, not when the task started: a failure in between may not have been reported yet.
 */
function noteRunning({ now }: ServiceContext, slot: Slot, task: Task, draft: Draft): number {
  if (task.origin && !draft.full)
    draft.replace(slot, task, { ...task, origin: { ...task.origin, settledAtMs: now } });
  return now;
}

/** The result for a slot whose task failed or ended within the monitor period. */
export function earlyEnd(taskId: string, at: number, among: readonly Task[]): SlotResult {
  const text = `due to failure or early termination of task ${taskId}`;
  const task = among.find(({ id }) => id === taskId);
  return { doneAt: at, failure: { task, at, overdue: false, text } };
}

function overdue(task: Task, options: UpdateOptions, at: number): UpdateFailure {
  const limit = formatDuration(options.deadlineMs * NS_PER_MS);
  const isPrepared = stateOf(task) === TaskState.READY && task.desiredState === TaskState.READY;
  const waits = isPrepared || waitsForDependency(task) ? (task.origin?.reason ?? "") : "";
  const why =
    task.origin?.waitsFor ||
    task.status?.err ||
    waits ||
    task.status?.message ||
    "no reason is known";
  const text = notReadyReason(task)
    ? `because task ${task.id} was not ready within ${limit}: ${notReadyReason(task)}`
    : `because task ${task.id} did not run within ${limit}: ${why}`;
  return { task, at, overdue: true, text, isBlockedByStopRule: Boolean(task.origin?.waitsFor) };
}
