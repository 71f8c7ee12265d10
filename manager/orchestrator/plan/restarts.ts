import { originAfterPreemption } from "../../../model/replacement-phase.ts";
import { isAbandoned } from "../../../model/stop-rule.ts";
import {
  endedByItself,
  hasEnded,
  isCompleted,
  isDrained,
  isLost,
  isShuttingDown,
  isVacated,
  stateOf,
} from "../../../model/task-state.ts";
import { TaskState, type Task, type TaskOrigin } from "../../../proto/generated.ts";
import { endDataWait, returnToData, returnToImageData } from "./data-waits.ts";
import type { Draft } from "./draft.ts";
import { replaceableAt } from "./interruptions.ts";
import { mayRestart, mayStartAt, originAfterFailure, originAfterMove } from "./restart-policy.ts";
import {
  isLeaving,
  isMisplaced,
  originalIn,
  placeTask,
  type ServiceContext,
} from "./service-context.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { type Slot } from "./slot.ts";
import { beginProvisional, followProvisional } from "./provisional-replacements.ts";
import { giveUp, stop } from "./stops.ts";
import { inheritUpdate, runningUpdate, updateOrigin } from "./update-origin.ts";
import { endedAsMeant } from "../../../model/completion.ts";

/**
 * Replaces every wanted task that has ended, has to leave its node or has waited long enough for it, as far as the
 * restart policy allows. A task is "wanted" until it is told to stop.
 */
export function planRestarts(ctx: ServiceContext, slots: Iterable<Slot>, draft: Draft): void {
  for (const slot of slots) {
    if (draft.full) return;
    followProvisional(ctx, slot, draft);
    if (slot.wanted.some((task) => mustBeReplaced(ctx, slot, task))) replace(ctx, slot, draft);
    beginProvisional(ctx, slot, draft, originAfter);
    endDataWait(ctx, slot, draft);
    returnToData(ctx, slot, draft);
    returnToImageData(ctx, slot, draft);
  }
}

/**
 * Ends the slot's tasks that are due for replacement, and creates a successor unless another task of the slot is
 * already taking over.
 */
function replace(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const [going, waiting] = dueAndNot(ctx, slot, draft);
  const healthy = slot.wanted.some((task) => takesOver(ctx, slot, task, going));
  for (const task of going) {
    // The stop rule (model/stop-rule.ts) may keep a preempted task for availability. The stop is then tried again when
    // another task starts running.
    if (!task.preemption || isAbandoned(ctx, task)) giveUp(ctx, slot, task, draft);
    else if (!stop(ctx, slot, { cause: "preemption", task }, draft)) return;
  }
  // A start-first successor may complete before it is ever seen running. Its outdated predecessor must still stop.
  if (going.some((task) => endedAsMeant(task, ctx.service) && !ctx.isDirty(task)))
    for (const task of slot.wanted.filter((one) => ctx.isDirty(one)))
      stop(ctx, slot, { cause: "update", task, minimum: 0 }, draft);
  // Tasks that wait for their retry time are replaced then, with their back-off.
  if (healthy || waiting.length > 0) return;
  const last = newestOf(going, (task) => !ctx.isDirty(task)) ?? newestOf(going);
  if (last && mayRestart(last, ctx.service)) placeTask(ctx, slot, draft, originAfter(ctx, last));
}

/** The tasks of `slot` to replace now, and those to replace later. */
function dueAndNot(ctx: ServiceContext, slot: Slot, draft: Draft): readonly [Task[], Task[]] {
  const due: Task[] = [];
  const notYet: Task[] = [];
  for (const task of slot.wanted)
    if (mustBeReplaced(ctx, slot, task)) (isDue(ctx, task, draft) ? due : notYet).push(task);
  return [due, notYet];
}

/**
 * Whether `task` takes over from the tasks that are `going`, so that they need no new successor. An outdated running
 * task does not take over from an up-to-date one: it stays only until an up-to-date successor runs.
 */
function takesOver(ctx: ServiceContext, slot: Slot, task: Task, going: readonly Task[]): boolean {
  if (mustBeReplaced(ctx, slot, task) || isLeaving(ctx, task)) return false;
  if (task === originalIn(ctx, slot)) return false;
  if (stateOf(task) !== TaskState.RUNNING || !ctx.isDirty(task)) return true;
  return going.every((other) => ctx.isDirty(other));
}

/** Whether a wanted task has to be replaced at once. {@link planDrain} handles running tasks of drained nodes. */
function mustBeReplaced(ctx: ServiceContext, slot: Slot, task: Task): boolean {
  if (hasEnded(task)) return !isCompleted(task);
  if (task.preemption) return true;
  if (task.nodeId === "" || isLeaving(ctx, task)) return false;
  if (isVacated(ctx.node(task.nodeId)) || isMisplaced(ctx, task)) return true;
  return isAbandoned(ctx, task) && task !== originalIn(ctx, slot);
}

/**
 * Whether a task is replaced now. A task that failed while it was prepared waits until its own delay is over;
 * otherwise a bad image would be retried without any delay.
 */
function isDue(ctx: ServiceContext, task: Task, draft: Draft): boolean {
  const { now } = ctx;
  const notBefore = Math.max(mayStartAt(task, ctx), replaceableAt(ctx, task));
  if (notBefore <= now || !hasEnded(task)) return true;
  draft.wake(notBefore);
  return false;
}

function originAfter(ctx: ServiceContext, task: Task): TaskOrigin {
  const origin = plainOriginAfter(ctx, task);
  return task.preemption && !endedByItself(task) ? originAfterPreemption(origin, task) : origin;
}

function plainOriginAfter(ctx: ServiceContext, task: Task): TaskOrigin {
  const update = runningUpdate(ctx.service);
  if (update !== 0 && ctx.isDirty(task)) return updateOrigin(update);
  const origin = endedByItself(task)
    ? originAfterFailure(task, ctx.service, ctx.now)
    : originAfterMove(task, ctx.service, reasonToMove(ctx, task));
  return inheritUpdate(ctx.service, task, origin, ctx.timeline);
}

function reasonToMove({ node }: ServiceContext, task: Task): string {
  const host = node(task.nodeId);
  if (!host) return "moved: its node is gone";
  const name = host.description?.hostname || host.id;
  if (isShuttingDown(host)) return `replaced: node ${name} shuts down`;
  if (isLost(host)) return `moved: node ${name} is down`;
  if (isDrained(host)) return `moved: node ${name} is drained`;
  return task.status?.interruption
    ? `replaced: interrupted on node ${name}`
    : "replaced after it was stopped";
}
