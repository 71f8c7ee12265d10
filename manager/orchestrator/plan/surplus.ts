import {
  isAvailable,
  isMoving,
  isStandIn,
  isStranded,
  isVacated,
  stateOf,
} from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import type { ServiceContext } from "./service-context.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { type Slot } from "./slot.ts";

/**
 * Reduces each slot to one wanted task, the successor, which is up to date. Running tasks end when the successor is ready,
 * others at once. If the successor fits nowhere without their resources, they end first.
 */
export function planSurplus(ctx: ServiceContext, slots: Iterable<Slot>, draft: Draft): void {
  for (const slot of slots) {
    if (slot.wanted.length < 2 || slot.wanted.some(isStandIn)) continue;
    if (draft.full) return;
    const successor = successorOf(ctx, slot);
    const runs = successor !== undefined && isAvailable(successor);
    const needsRoom = successor !== undefined && isBlocked(successor);
    const others = slot.wanted.filter((task) => task !== successor);
    for (const task of others)
      if (runs || needsRoom || !isRunning(task)) draft.end(slot, task, TaskState.SHUTDOWN);
    if (needsRoom) explainStopFirst(slot, successor, others, draft);
    if (!runs) draft.awaitRunning();
  }
}

/**
 * Whether the successor needs the resources of its predecessor. Does not apply to moves: a task is never stopped to
 * make room for its own move.
 */
function isBlocked(successor: Task): boolean {
  return successor.blockedByPredecessor && !isStranded(successor);
}

function explainStopFirst(
  slot: Slot,
  successor: Task,
  others: readonly Task[],
  draft: Draft,
): void {
  const ids = others.map(({ id }) => id).join(", ");
  const why = `stop-first: no node has room for it next to task ${ids}`;
  const reason = successor.origin?.reason ? `${successor.origin.reason}; ${why}` : why;
  const origin = make("TaskOrigin", { ...successor.origin, reason });
  draft.replace(slot, successor, { ...successor, origin });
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
  const current = slot.wanted.filter((task) => !ctx.isDirty(task));
  const stays = current.filter((task) => !isVacated(ctx.node(task.nodeId)) && !isMoving(task));
  const candidates = [stays, current, slot.wanted].find((tasks) => tasks.length > 0) ?? [];
  return candidates.find(isAvailable) ?? candidates.find(isRunning) ?? newestOf(candidates);
}

function isRunning(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING;
}
