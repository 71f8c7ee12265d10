import { newestOf } from "../../../model/newest-task.ts";
import { startsFirst } from "../../../model/stop-rule.ts";
import { hasEnded, stateOf } from "../../../model/task-state.ts";
import { isHalted } from "../../../model/update-options.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { planDrain } from "./drain.ts";
import { planMoves } from "./moves.ts";
import { planRestarts } from "./restarts.ts";
import { contextAt, isLeaving, placeTask, type ServiceContext } from "./service-context.ts";
import type { Slot } from "./slot.ts";
import { planStarts } from "./starts.ts";
import { steadyOf, type SortedSlots } from "./steady.ts";
import { predecessorIn, cancelSuccessor } from "./stops.ts";
import { planSurplus } from "./surplus.ts";
import { planUpdate } from "./update.ts";

/** Plans the next step of a service's slots: restarts, moves, drains, starts and the rolling update. */
export function reconcileSlots(ctx: ServiceContext, slots: SortedSlots, draft: Draft): void {
  const unsettled: Slot[] = [];
  for (const slot of slots.others)
    if (!slot.steady && !steadyOf(slot, ctx.node)) unsettled.push(slot);
  if (isHalted(ctx.service)) {
    const starting = [...slots.groups].flatMap((group) =>
      group.isRunning ? [] : [...group.slots],
    );
    for (const slot of [...slots.others, ...starting]) cancelUpdate(ctx, slot, draft);
  }
  const reached: Slot[] = [];
  const unreached = [...(slots.excluded ?? [])];
  for (const slot of unsettled) (contextAt(ctx, slot) === ctx ? reached : unreached).push(slot);
  if (reached.length > 0) settle(ctx, reached, slots, draft);
  if (ctx.previousSpecContext && unreached.length > 0) {
    settle(ctx.previousSpecContext, unreached, slots, draft);
    for (const slot of unreached) cancelUnneeded(ctx.previousSpecContext, slot, draft);
  }
  planUpdate(ctx, slots, draft);
}

/**
 * Cancels a successor that waits for a stop that will never come. In a slot that the update has not reached, a task may
 * have a spec that is newer than the last good one but is not the current one. It counts as outdated, but only a drain
 * would stop it. Must run after the restarts, which need the successor if the task's node is lost.
 */
function cancelUnneeded(previousSpecContext: ServiceContext, slot: Slot, draft: Draft): void {
  const task = predecessorIn(slot);
  if (
    !task ||
    draft.full ||
    !previousSpecContext.isDirty(task) ||
    isLeaving(previousSpecContext, task)
  )
    return;
  if (!startsFirst(previousSpecContext, "update", task)) cancelSuccessor(slot, task, draft);
}

/**
 * Cancels the slot's pending replacement, because a paused update stops no more tasks. A task that has to leave its
 * node gets a successor with its own spec instead.
 */
function cancelUpdate(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  if (draft.full || slot.wanted.every((one) => ctx.isDirty(one))) return;
  const task = predecessorIn(slot);
  if (!task) return restoreRelease(ctx, slot, draft);
  // Once a rollback is paused, it follows `--update-order`. So a successor that was created start-first may have to
  // wait for its predecessor's stop, and is then cancelled too.
  if (!ctx.isDirty(task) || startsFirst(ctx, "update", task)) return;
  if (ctx.previousSpecContext || !isLeaving(ctx, task)) cancelSuccessor(slot, task, draft);
}

/**
 * Gives the slot a task of the previous spec again, if its old task has ended during the update and the new one could
 * not even be prepared.
 */
function restoreRelease(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const last = newestOf([...slot.past, ...slot.wanted], hasStarted);
  const isUnprepared = (task: Task): boolean =>
    !ctx.isDirty(task) && (stateOf(task) < TaskState.READY || hasEnded(task));
  if (!ctx.previousSpecContext || !last || !ctx.isDirty(last) || !slot.wanted.every(isUnprepared))
    return;
  for (const task of slot.wanted)
    draft.end(slot, task, hasEnded(task) ? TaskState.SHUTDOWN : TaskState.REMOVE);
  placeTask(
    ctx.previousSpecContext,
    slot,
    draft,
    make("TaskOrigin", { reason: "restored: its update has failed" }),
  );
}

function settle(
  ctx: ServiceContext,
  unsettled: readonly Slot[],
  slots: SortedSlots,
  draft: Draft,
): void {
  planRestarts(ctx, unsettled, draft);
  planSurplus(ctx, unsettled, draft);
  planMoves(ctx, unsettled, slots, draft);
  planDrain(ctx, unsettled, slots, draft);
  planStarts(ctx, unsettled, draft);
}
