import { newestOf, orderOf } from "../../../model/newest-task.ts";
import { startsFirst } from "../../../model/stop-rule.ts";
import {
  createdAt,
  endedByItself,
  hostnameOf,
  indexOf,
  isAvailable,
  isDrained,
  isShuttingDown,
  isUnready,
  isVacated,
  stateOf,
  stateSince,
} from "../../../model/task-state.ts";
import { isUpdating } from "../../../model/update-options.ts";
import { TaskState, VolumeWait, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { mayRestart, originAfterMove } from "./restart-policy.ts";
import { isLeaving, placeTask, type ServiceContext } from "./service-context.ts";
import { type Slot } from "./slot.ts";
import type { SortedSlots } from "./steady.ts";
import { markStopsFirst, stop } from "./stops.ts";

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
 * Moves running tasks away from nodes that are drained, shut down or no longer meet their constraints. Only the slots
 * in `unsettled` are checked for them. Each task gets a successor first, and stops when the stop rule
 * (model/stop-rule.ts) allows it. The wait for a successor is limited, so that the node becomes empty. Only
 * `skep.min-available` keeps a task running for longer.
 */
export function planDrain(
  ctx: ServiceContext,
  unsettled: readonly Slot[],
  sorted: Pick<SortedSlots, "all">,
  draft: Draft,
): void {
  const leaving = unsettled.filter((slot) => slot.wanted.some((task) => isLeaving(ctx, task)));
  if (leaving.length === 0) return;
  // Unready tasks go first, so that the last ready one can wait for their successors.
  const rank = ({ wanted }: Slot): number => Number(wanted.some(isAvailable));
  for (const slot of leaving.sort((a, b) => rank(a) - rank(b))) {
    if (draft.full) return;
    beginMove(ctx, slot, draft);
    const task = slot.wanted.find((other) => isLeaving(ctx, other));
    if (!task) continue;
    const successor = slot.wanted.find((other) => other !== task && !isLeaving(ctx, other));
    const isOutOfTime = successor !== undefined && hasHadItsTime(ctx, task, successor, draft);
    const minimum = minimumFor(ctx, task, sorted.all, slot, draft);
    stop(ctx, slot, { cause: "drain", task, successor, isOutOfTime, minimum }, draft);
  }
}

/** Creates the successor of the slot's task, unless it has one or the restart policy allows none. */
function beginMove(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const [task] = slot.wanted;
  if (!task || !slot.wanted.every((one) => isLeaving(ctx, one))) return;
  const isLater = (other: Task): boolean => orderOf(other) > orderOf(task);
  const tried = newestOf(slot.past, (other) => endedByItself(other) && isLater(other));
  if (!mayRestart(tried ?? task, ctx.service)) return;
  for (const one of slot.wanted)
    if (!startsFirst(ctx, "drain", one)) markStopsFirst(slot, one, draft);
  placeTask(ctx, slot, draft, originAfterMove(task, ctx.service, reasonOf(ctx, task)));
}

function hasHadItsTime(ctx: ServiceContext, task: Task, successor: Task, draft: Draft): boolean {
  // During an update the successor has the new spec, and the update's deadline applies instead of the drain's. If the
  // update fails, the drained task gets another successor with its own spec.
  const isForUpdate = isUpdating(ctx.service) && ctx.isDirty(task);
  if (isForUpdate && !isShuttingDown(ctx.node(task.nodeId))) return false;
  const attempts = restartsOf(ctx, successor) - restartsOf(ctx, task);
  return attempts >= DRAIN_ATTEMPTS_MAX || isWaitOver(ctx, task, successor, draft);
}

/**
 * How many other tasks must be available before `task` stops. The service's `skep.min-available` applies without a time
 * limit, unless the drain was forced or the machine shuts down anyway. In those cases, and for the last task of a
 * service without a minimum, the task waits only while another slot is about to become available.
 */
function minimumFor(
  ctx: ServiceContext,
  task: Task,
  slots: readonly Slot[],
  own: Slot,
  draft: Draft,
): number {
  const limit = ctx.service.spec?.minAvailable ?? 0;
  const host = ctx.node(task.nodeId);
  if (limit > 0 && !host?.isDrainForced && !isShuttingDown(host)) return limit;
  const minimum = Math.max(1, limit);
  if (ctx.available().size > minimum) return minimum;
  const isComing = (other: Task): boolean =>
    (stateOf(other) < TaskState.RUNNING || isUnready(other)) &&
    !awaitsLostData(ctx, other) &&
    !isWaitOver(ctx, task, other, draft);
  // Only slots without an available task count. A successor whose predecessor still runs adds no availability, and two
  // such slots would wait for each other.
  const isFilling = (slot: Slot): boolean =>
    slot !== own && !slot.wanted.some(isAvailable) && slot.wanted.some(isComing);
  return slots.some(isFilling) ? minimum : 0;
}

/** Whether the task waits for data that it cannot get to during this drain. */
function awaitsLostData({ node }: ServiceContext, task: Task): boolean {
  if (task.nodeId !== "") return false;
  return task.volumeWait !== VolumeWait.NONE || isVacated(node(task.volumeNodeId));
}

/** Restarts counted under the current specification. */
function restartsOf({ service }: ServiceContext, task: Task): number {
  const current = indexOf(task.specVersion) === indexOf(service.specVersion);
  return current ? (task.origin?.restarts ?? 0) : 0;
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
  const name = hostnameOf(task.nodeId, ctx.node);
  if (isShuttingDown(node)) return `moved: node ${name} shuts down`;
  return `moved: node ${name} ${isDrained(node) ? "is drained" : "no longer meets its constraints"}`;
}
