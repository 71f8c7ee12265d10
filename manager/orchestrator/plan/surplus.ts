import { isBlocked, isStoppingFirst } from "../../../model/replacement-phase.ts";
import {
  isAvailable,
  isMoving,
  isRunning,
  isProvisional,
  isStranded,
  isVacated,
} from "../../../model/task-state.ts";
import type { StopCause } from "../../../model/stop-rule.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { isLeaving, placeTask, type ServiceContext } from "./service-context.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { type Slot } from "./slot.ts";
import { markStopsFirst, predecessorIn, stop, cancelSuccessor } from "./stops.ts";

const NO_ROOM = "stop-first: no node has room for it next to task";

/**
 * Reduces each slot to one task that should run: the successor, which is up to date. Of the others, those that do not
 * run end at once, and running ones when the successor serves. Those that have to stop before their successor starts
 * are left to the update or the drain.
 */
export function planSurplus(ctx: ServiceContext, slots: Iterable<Slot>, draft: Draft): void {
  for (const slot of slots) {
    if (slot.wanted.some(isProvisional)) continue;
    if (draft.full) return;
    const successor = successorOf(ctx, slot);
    if (!successor) continue;
    if (isStoppingFirst(successor)) keep(ctx, slot, successor, draft);
    else if (slot.wanted.length > 1) endOthers(ctx, slot, successor, draft);
  }
}

/**
 * Handles a task that was marked to stop before its successor starts, but stays after all: its successor is gone, or
 * the drain or the update was taken back.
 */
function keep(ctx: ServiceContext, slot: Slot, task: Task, draft: Draft): void {
  if (slot.wanted.length === 1) cancelSuccessor(slot, task, draft);
  else if (predecessorIn(slot) !== task) endOthers(ctx, slot, task, draft);
  // Cancel the waiting successor, unless it is needed for a drain. If both tasks are outdated, the running update
  // replaces them.
  else if (!isLeaving(ctx, task) || ctx.isDirty(task)) cancelSuccessor(slot, task, draft);
}

function endOthers(ctx: ServiceContext, slot: Slot, successor: Task, draft: Draft): void {
  for (const task of slot.wanted)
    if (task !== successor && (!isRunning(task) || isAvailable(successor)))
      stop(ctx, slot, { cause: causeOf(ctx, task), task, successor }, draft);
  if (isAvailable(successor)) return;
  draft.awaitRunning();
  turnStopFirst(ctx, slot, successor, draft);
}

function causeOf(ctx: ServiceContext, task: Task): StopCause {
  if (isLeaving(ctx, task)) return "drain";
  return isMoving(task) && !ctx.isDirty(task) ? "rebalance" : "update";
}

/**
 * Turns a start-first replacement into a stop-first one if the successor needs the room or port of its predecessor.
 * Does not apply to moves for rebalancing: a task is never stopped to make room for its own move.
 */
function turnStopFirst(ctx: ServiceContext, slot: Slot, successor: Task, draft: Draft): void {
  const task = predecessorIn(slot);
  const { origin } = successor;
  if (!task || isStoppingFirst(task) || !isBlocked(successor) || isStranded(successor)) return;
  // This was already tried, and the store dropped the stop-first mark because an older manager cannot store it. Do not
  // loop.
  if (origin?.reason.includes(NO_ROOM)) return;
  const why = `${NO_ROOM} ${task.id}`;
  const reason = origin?.reason ? `${origin.reason}; ${why}` : why;
  draft.end(slot, successor, TaskState.REMOVE);
  markStopsFirst(slot, task, draft);
  placeTask(ctx, slot, draft, make("TaskOrigin", { ...origin, reason }));
}

/** Ends the predecessors of a successor once it runs. A successor that never runs ends none. */
export function planSucceeded(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  if (slot.wanted.length < 2) return;
  const successor = successorOf(ctx, slot);
  if (successor && isAvailable(successor)) planSurplus(ctx, [slot], draft);
  else draft.awaitRunning();
}

/** The task that remains in the slot. */
export function successorOf(ctx: ServiceContext, slot: Slot): Task | undefined {
  if (slot.wanted.length < 2) return slot.wanted[0];
  const current = slot.wanted.filter((task) => !ctx.isDirty(task));
  const stays = current.filter(
    (task) => !isVacated(ctx.node(task.nodeId)) && !isLeaving(ctx, task) && !isMoving(task),
  );
  const candidates = [stays, current, slot.wanted].find((tasks) => tasks.length > 0) ?? [];
  return candidates.find(isAvailable) ?? candidates.find(isRunning) ?? newestOf(candidates);
}
