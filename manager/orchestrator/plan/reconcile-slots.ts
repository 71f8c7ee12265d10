import { isHalted } from "../../../model/update-options.ts";
import type { Draft } from "./draft.ts";
import { planDrain } from "./drain.ts";
import { planMoves } from "./moves.ts";
import { planRestarts } from "./restarts.ts";
import { contextAt, isLeaving, type ServiceContext } from "./service-context.ts";
import type { Slot } from "./slot.ts";
import { planStarts } from "./starts.ts";
import { steadyOf, type SortedSlots } from "./steady.ts";
import { predecessorIn, withdraw } from "./stops.ts";
import { planSurplus } from "./surplus.ts";
import { planUpdate } from "./update.ts";

/** Plans the next step of a service's slots: restarts, moves, drains, starts and the rolling update. */
export function reconcileSlots(ctx: ServiceContext, slots: SortedSlots, draft: Draft): void {
  const unsettled: Slot[] = [];
  for (const slot of slots.others)
    if (!slot.steady && !steadyOf(slot, ctx.node)) unsettled.push(slot);
  if (isHalted(ctx.service)) for (const slot of unsettled) withdrawUpdate(ctx, slot, draft);
  const reached: Slot[] = [];
  const heldBack: Slot[] = [];
  for (const slot of unsettled) (contextAt(ctx, slot) === ctx ? reached : heldBack).push(slot);
  if (reached.length > 0) settle(ctx, reached, slots, draft);
  if (ctx.heldBack && heldBack.length > 0) settle(ctx.heldBack, heldBack, slots, draft);
  planUpdate(ctx, slots, draft);
}

/** A paused update stops no more tasks. A task that has to leave its node gets a successor of its own spec instead. */
function withdrawUpdate(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const task = predecessorIn(slot);
  if (!task || draft.full || slot.wanted.every((one) => ctx.isDirty(one))) return;
  if (ctx.isDirty(task) && (ctx.heldBack || !isLeaving(ctx, task))) withdraw(slot, draft);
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
