import {
  createdAt,
  hasEnded,
  hostnameOf,
  isAvailable,
  isDrained,
  isLost,
  isMoving,
  isShuttingDown,
  isStranded,
  notReadyReason,
  stateOf,
  stateSince,
} from "../../../model/task-state.ts";
import { decide } from "../../../model/stop-rule.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, UpdateStatusState, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { newTask } from "./new-task.ts";
import { originAfterMove } from "./restart-policy.ts";
import { goalOf, isOccupied, placeTask, type ServiceContext } from "./service-context.ts";
import type { Slot } from "./slot.ts";
import type { SortedSlots } from "./steady.ts";
import { stop } from "./stops.ts";
import { isUpdating, updateOptions, type UpdateOptions } from "../../../model/update-options.ts";

/** How long a move waits until the successor has a node. */
export const MOVE_PLACE_WAIT_MS = 60_000;

/** How long a move waits for the dependencies of its service, counted from the request. */
export const MOVE_DEPENDENCY_WAIT_MS = 60_000;

/**
 * Moves running tasks to the nodes that `task.move` names, start-first: creates the successor for that node, and
 * {@link planSurplus} ends the task when the successor runs. The service's update configuration sets the number of
 * moves at once and the delay between them. A task that cannot be moved stays where it is, with the reason in its
 * `moveRefusal`. All state is on the tasks, so any leader can continue.
 */
export function planMoves(
  ctx: ServiceContext,
  unsettled: readonly Slot[],
  slots: Pick<SortedSlots, "all">,
  draft: Draft,
): void {
  for (const slot of unsettled) if (!draft.full) replaceStranded(ctx, slot, draft);
  const moving = unsettled.filter((slot) => slot.wanted.some(isMoving));
  if (moving.length === 0) return;
  const options = updateOptions(ctx.service);
  const waiting = moving.filter((slot) => !draft.full && !follow(ctx, slot, options, draft));
  const isBusy = isUpdating(ctx.service) || ctx.dependencyWait !== "";
  let free = isBusy ? 0 : options.parallelism - underWay(ctx, slots.all, options, draft);
  for (const slot of waiting.sort((a, b) => a.slot - b.slot)) {
    if (draft.full) return;
    const task = slot.wanted.find(isMoving);
    if (!task?.move) continue;
    const refusal = refusalOf(ctx, slot, task, draft);
    if (refusal !== "") refuse(slot, task, refusal, draft);
    else if (free > 0 && canBegin(ctx, slot, task)) {
      free--;
      begin(ctx, slot, task, draft);
    }
  }
}

/**
 * Replaces a successor that has no node yet and whose predecessor is gone: the new task is not bound to the target
 * node.
 */
function replaceStranded(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const [task, ...others] = slot.wanted;
  if (!task || others.length > 0 || !isStranded(task)) return;
  draft.end(slot, task, TaskState.SHUTDOWN);
  placeTask(ctx, slot, draft, originAfterMove(task, ctx.service, task.origin?.reason ?? ""));
}

/** Checks on a move that has begun, and ends it if it takes too long. @returns false if the move has not begun */
function follow(
  ctx: ServiceContext,
  slot: Slot,
  { deadlineMs }: UpdateOptions,
  draft: Draft,
): boolean {
  const task = slot.wanted.find(isMoving);
  const successor = slot.wanted.find(({ origin }) => task && origin?.movedTaskId === task.id);
  // If the slot has another task that should run, a drain or an update is already replacing the task, and takes
  // precedence.
  if (!task || !successor) return slot.wanted.length > 1;
  if (isAvailable(successor) || hasEnded(successor)) return true;
  const isPlaced = stateOf(successor) >= TaskState.ASSIGNED;
  const until = ctx.timeline.deadline(
    createdAt(successor, ctx.now),
    isPlaced ? deadlineMs : MOVE_PLACE_WAIT_MS,
  );
  draft.awaitRunning();
  if (ctx.now < until) {
    draft.wake(until);
    return true;
  }
  // The successor is overdue, so end it. Even if it runs it is not ready, so stopping it costs no availability.
  if (!stop(ctx, slot, { cause: "update", task: successor }, draft)) return true;
  refuse(slot, task, errorOf(successor, "its successor did not run in time"), draft);
  return true;
}

/** How many moved tasks do not run yet, or have run for less than the delay. */
function underWay(
  ctx: ServiceContext,
  slots: readonly Slot[],
  { delayMs }: UpdateOptions,
  draft: Draft,
): number {
  let count = 0;
  for (const { wanted } of slots) {
    for (const task of wanted) {
      if (!task.origin?.movedTaskId || hasEnded(task)) continue;
      // An unready task counts only while its predecessor waits for it: it may have moved long ago.
      const isRunning = wanted.length > 1 ? isAvailable(task) : stateOf(task) === TaskState.RUNNING;
      const doneAt = isRunning ? ctx.timeline.at(stateSince(task)) + delayMs : Infinity;
      if (doneAt <= ctx.now) continue;
      count++;
      draft.wake(doneAt);
    }
  }
  return count;
}

/** Why a move cannot begin; empty if it can, or has to wait. */
function refusalOf(ctx: ServiceContext, slot: Slot, task: Task, draft: Draft): string {
  const failed = slot.past.find(
    ({ origin }) =>
      origin?.movedTaskId === task.id && origin.moveRequestedAtMs === task.move?.requestedAtMs,
  );
  if (failed) return errorOf(failed, "its successor ended");
  const decision = decide(ctx, { kind: "stop", cause: "rebalance", task });
  if (!decision.isAllowed && decision.rule === "one-writer") return decision.reason;
  const target = ctx.node(task.move?.nodeId ?? "");
  if (isLost(target)) return "the other node is down";
  if (isShuttingDown(target)) return "the other node shuts down";
  if (isDrained(target)) return "the other node is drained";
  // An update may stay paused indefinitely, and a successor would not have the running task's specification.
  if (isPaused(ctx) && ctx.isDirty(task)) return "the update of its service is paused";
  return unmetDependency(ctx, task, draft);
}

/**
 * Why the dependencies of the service prevent the move: a successor may not start while they are not met. Empty
 * during {@link MOVE_DEPENDENCY_WAIT_MS}, as they may be met again soon.
 */
function unmetDependency(ctx: ServiceContext, task: Task, draft: Draft): string {
  if (ctx.dependencyWait === "") return "";
  const until = ctx.timeline.deadline(task.move?.requestedAtMs ?? 0, MOVE_DEPENDENCY_WAIT_MS);
  if (ctx.now >= until) return ctx.dependencyWait;
  draft.wake(until);
  return "";
}

function isPaused({ service }: ServiceContext): boolean {
  const state = service.updateStatus?.state;
  return state === UpdateStatusState.PAUSED || state === UpdateStatusState.ROLLBACK_PAUSED;
}

function errorOf({ status }: Task, otherwise: string): string {
  return status?.err || notReadyReason({ status }) || otherwise;
}

function canBegin(ctx: ServiceContext, slot: Slot, task: Task): boolean {
  const isUp = stateOf(task) === TaskState.RUNNING && !ctx.isDirty(task);
  return isUp && slot.wanted.length === 1 && !isOccupied(ctx, slot);
}

function begin(ctx: ServiceContext, slot: Slot, task: Task, draft: Draft): void {
  const { nodeId = "", requestedAtMs = 0 } = task.move ?? {};
  const reason = `moved: rebalanced from node ${hostnameOf(task.nodeId, ctx.node)}`;
  const moved = originAfterMove(task, ctx.service, reason);
  const origin = { ...moved, movedTaskId: task.id, moveRequestedAtMs: requestedAtMs };
  draft.create(slot, newTask(ctx, { slot: slot.slot, nodeId }, goalOf(ctx), origin));
  draft.wake(ctx.now + MOVE_PLACE_WAIT_MS);
  draft.awaitRunning();
}

function refuse(slot: Slot, task: Task, reason: string, draft: Draft): void {
  const requestedAtMs = task.move?.requestedAtMs ?? 0;
  const moveRefusal = make("MoveRefusal", { requestedAtMs, reason });
  draft.replace(slot, task, { ...task, moveRefusal });
}
