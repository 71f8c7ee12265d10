/**
 * Monitors the first task of an update alone, so that a broken release replaces only one replica. It reads all tasks of
 * the current spec, not only those that the update has created: the first task may be moved or lose its node, and
 * scaling a service resumes its paused update as a new update.
 */
import { newestOf } from "../../../model/newest-task.ts";
import {
  createdAt,
  endedByItself,
  hasEnded,
  serves,
  stateSince,
} from "../../../model/task-state.ts";
import type { Task } from "../../../proto/generated.ts";
import type { ServiceContext } from "./service-context.ts";
import type { Slot } from "./slot.ts";
import { runningUpdate } from "./update-origin.ts";
import { awaitDeadline, earlyEnd, type PlanOfUpdate, type UpdateFailure } from "./update-result.ts";
import { endedAsMeant } from "../../../model/completion.ts";

export interface FirstTaskMonitor {
  /**
   * `due`: the update may start replacing one slot. `under way`: it may start on no further slot. `over`: this limit
   * has ended.
   */
  readonly state: "due" | "under way" | "over";
  readonly failure?: UpdateFailure | undefined;
}

/**
 * Monitoring is over when a task of the current spec has served for `firstWatchMs`, or that long after a failure that
 * the update tolerates.
 * @param known a failure that the update has found already
 */
export function monitorFirstTask(
  ctx: ServiceContext,
  slots: readonly Slot[],
  known: UpdateFailure | undefined,
  plan: PlanOfUpdate,
): FirstTaskMonitor {
  const isCurrent = (task: Task): boolean => !ctx.isDirty(task);
  const wanted = slots.flatMap((slot) => slot.wanted.filter(isCurrent));
  const past = slots.flatMap((slot) => slot.past.filter(isCurrent));
  let sinceMs = Infinity;
  for (const task of wanted) sinceMs = Math.min(sinceMs, watchedSince(ctx, task));
  const { firstWatchMs } = plan.options;
  const hasLasted = (task: Task): boolean => lifeMs(ctx, task) > firstWatchMs;
  const hasPassed = (task: Task): boolean => hasLasted(task) || endedAsMeant(task, ctx.service);
  if (sinceMs + firstWatchMs <= ctx.now || [...past, ...wanted].some(hasPassed))
    return { state: "over" };
  const awaited = sinceMs === Infinity ? newestOf(wanted) : undefined;
  const failure = known ?? crashIn(ctx, [...past, ...wanted]) ?? lateness(ctx, awaited, plan);
  if (!failure && wanted.length === 0) return { state: "due" };
  const overAt = Math.min(sinceMs, failure?.at ?? Infinity) + firstWatchMs;
  if (overAt <= ctx.now) return { state: "over", failure };
  plan.draft.wake(overAt);
  return { state: "under way", failure };
}

/** Since when the task is known to serve; Infinity if it does not. It may have crashed unseen while its node was silent. */
function watchedSince({ node, timeline }: ServiceContext, task: Task): number {
  if (!serves(task, node)) return Infinity;
  const backAtMs = node(task.nodeId)?.status?.sinceMs ?? 0;
  return Math.max(timeline.at(stateSince(task)), timeline.at(backAtMs));
}

/**
 * For how long an ended task is known to have served; 0 if unknown. A `settledAtMs` (first seen running) from before
 * the task's creation was inherited from its predecessor, and does not count.
 */
function lifeMs({ node, timeline, now }: ServiceContext, task: Task): number {
  const { settledAtMs = 0, updateFailedTask = "" } = task.origin ?? {};
  if (!hasEnded(task) || settledAtMs === 0 || updateFailedTask !== "") return 0;
  if (timeline.between(createdAt(task, now), settledAtMs) < 0) return 0;
  const backAtMs = node(task.nodeId)?.status?.sinceMs ?? 0;
  const endMs = stateSince(task);
  return Math.min(timeline.between(settledAtMs, endMs), timeline.between(backAtMs, endMs));
}

/**
 * The latest crash among `tasks`. Failures from before the update do not count, so that a user can deploy the same spec
 * again.
 */
function crashIn(
  { service, timeline }: ServiceContext,
  tasks: readonly Task[],
): UpdateFailure | undefined {
  const crashed = newestOf(
    tasks,
    (task) => endedByItself(task) && timeline.between(runningUpdate(service), stateSince(task)) > 0,
  );
  return crashed && earlyEnd(crashed.id, timeline.at(stateSince(crashed)), tasks).failure;
}

function lateness(
  ctx: ServiceContext,
  task: Task | undefined,
  plan: PlanOfUpdate,
): UpdateFailure | undefined {
  if (!task) return undefined;
  const since = Math.max(runningUpdate(ctx.service), createdAt(task, ctx.now));
  return awaitDeadline(ctx, task, since, plan).failure;
}
