import {
  createdAt,
  endedByItself,
  indexOf,
  isAvailable,
  isShuttingDown,
  isUnready,
  stateOf,
  stateSince,
} from "../../../model/task-state.ts";
import { TaskState, UpdateConfigOrder, type Service, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { mayRestart, originAfterMove } from "./restart-policy.ts";
import { isLeaving, placeTask, type ServiceContext } from "./service-context.ts";
import { newestOf, orderOf } from "../../../model/newest-task.ts";
import { type Slot } from "./slot.ts";
import type { SortedSlots } from "./steady.ts";

/** How long a drained task waits for a successor that has no node yet. */
export const DRAIN_PLACE_WAIT_MS = 60_000;

/** How long a drained task waits for a successor that has a node but does not run yet. */
export const DRAIN_START_WAIT_MS = 600_000;

/** The same two waits on a machine that is shutting down, which delays its shutdown for them. */
export const SHUTDOWN_PLACE_WAIT_MS = 3_000;
export const SHUTDOWN_START_WAIT_MS = 60_000;

/** After this many failures of its successor, a drained task stops waiting. */
export const DRAIN_ATTEMPTS_MAX = 5;

/**
 * Moves running tasks away from nodes that are drained or shut down. `unsettled` holds the slots that may have such tasks. With
 * start-first order, each task runs until its successor does, and {@link planSurplus} then ends it. With stop-first
 * order, the service keeps its last running task until another one runs. Both waits are limited, so that a drained
 * node always becomes empty. An unready task does not count as running.
 */
export function planDrain(
  ctx: ServiceContext,
  unsettled: readonly Slot[],
  sorted: Pick<SortedSlots, "all">,
  draft: Draft,
): void {
  const leaving = unsettled.filter((slot) => slot.wanted.some((task) => isLeaving(ctx, task)));
  if (leaving.length === 0) return;
  const slots = sorted.all;
  const startFirst = startsFirst(ctx.service);
  let running = countRunning(slots);
  // Unready tasks go first, so that the last ready one can wait for their successors.
  const rank = ({ wanted }: Slot): number => Number(wanted.some(isAvailable));
  for (const slot of leaving.sort((a, b) => rank(a) - rank(b))) {
    const task = slot.wanted.find((other) => isLeaving(ctx, other));
    if (!task || draft.full) return;
    if (startFirst) moveStartFirst(ctx, slot, task, draft);
    else if (isUnready(task)) moveStopFirst(ctx, slot, task, draft);
    else if (running > 1 || slots.length === 1 || waitedForOthers(ctx, slots, task, draft)) {
      moveStopFirst(ctx, slot, task, draft);
      running--;
    }
  }
}

/**
 * Whether two tasks of one slot may run at the same time: always, unless the update configuration says stop-first.
 */
function startsFirst({ spec }: Service): boolean {
  return !spec?.update || spec.update.order === UpdateConfigOrder.START_FIRST;
}

function countRunning(slots: readonly Slot[]): number {
  let running = 0;
  for (const slot of slots) if (slot.wanted.some(isAvailable)) running++;
  return running;
}

function moveStartFirst(ctx: ServiceContext, slot: Slot, task: Task, draft: Draft): void {
  const successor = slot.wanted.find((other) => other !== task && !isLeaving(ctx, other));
  if (successor) {
    if (isAvailable(successor)) return;
    const attempts = restartsOf(ctx, successor) - restartsOf(ctx, task);
    const hasGivenUp = attempts >= DRAIN_ATTEMPTS_MAX;
    if (hasGivenUp || isWaitOver(ctx, task, successor, draft))
      draft.end(slot, task, TaskState.SHUTDOWN);
    return;
  }
  const isLater = (other: Task): boolean => orderOf(other) > orderOf(task);
  const tried = newestOf(slot.past, (other) => endedByItself(other) && isLater(other));
  if (!mayRestart(tried ?? task, ctx.service)) {
    draft.end(slot, task, TaskState.SHUTDOWN);
    return;
  }
  placeTask(ctx, slot, draft, originAfterMove(task, ctx.service, reasonOf(ctx, task)));
  draft.wake(ctx.now + waitMs(ctx, task, false));
  draft.awaitRunning();
}

function moveStopFirst(ctx: ServiceContext, slot: Slot, task: Task, draft: Draft): void {
  const follows = slot.wanted.length === 1 && mayRestart(task, ctx.service);
  draft.end(slot, task, TaskState.SHUTDOWN);
  if (follows) placeTask(ctx, slot, draft, originAfterMove(task, ctx.service, reasonOf(ctx, task)));
}

/** Restarts counted under the current specification. */
function restartsOf({ service }: ServiceContext, task: Task): number {
  const current = indexOf(task.specVersion) === indexOf(service.specVersion);
  return current ? (task.origin?.restarts ?? 0) : 0;
}

/** Whether the last running task has waited long enough for another one to run. */
function waitedForOthers(
  ctx: ServiceContext,
  slots: readonly Slot[],
  last: Task,
  draft: Draft,
): boolean {
  const coming = slots
    .flatMap((slot) => slot.wanted)
    .filter((task) => stateOf(task) < TaskState.RUNNING || isUnready(task));
  return coming.every((task) => isWaitOver(ctx, last, task, draft));
}

/** How long `leaving` waits for another task, depending on whether that task has a node. */
function waitMs({ node }: ServiceContext, leaving: Task, isPlaced: boolean): number {
  if (isShuttingDown(node(leaving.nodeId)))
    return isPlaced ? SHUTDOWN_START_WAIT_MS : SHUTDOWN_PLACE_WAIT_MS;
  return isPlaced ? DRAIN_START_WAIT_MS : DRAIN_PLACE_WAIT_MS;
}

/** Whether `leaving` has waited long enough for `coming`. */
function isWaitOver(ctx: ServiceContext, leaving: Task, coming: Task, draft: Draft): boolean {
  const placed = stateOf(coming) >= TaskState.ASSIGNED;
  const since = isUnready(coming) ? stateSince(coming) : createdAt(coming, ctx.now);
  const until = ctx.timeline.deadline(since, waitMs(ctx, leaving, placed));
  if (ctx.now >= until) return true;
  draft.wake(until);
  draft.awaitRunning();
  return false;
}

function reasonOf(ctx: ServiceContext, task: Task): string {
  const node = ctx.node(task.nodeId);
  const name = node?.description?.hostname || task.nodeId;
  return `moved: node ${name} ${isShuttingDown(node) ? "shuts down" : "is drained"}`;
}
