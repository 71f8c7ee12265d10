import { nodeFits } from "../../../model/constraint.ts";
import { isStoppingFirst } from "../../../model/replacement-phase.ts";
import { endedByItself, isLost, isShuttingDown, isVacated } from "../../../model/task-state.ts";
import { NodeAvailability, type Node } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Draft } from "./draft.ts";
import { reconcileSlots } from "./reconcile-slots.ts";
import { lastGood } from "./release.ts";
import { mayRestart } from "./restart-policy.ts";
import { contextAt, placeTask, type ServiceContext } from "./service-context.ts";
import { BY_NODE, newestTask, slotAt, type Slot } from "./slot.ts";
import { planStarts } from "./starts.ts";
import { unsorted, type ServiceSlots } from "./steady.ts";
import { giveUp, predecessorIn, stop, cancelSuccessor } from "./stops.ts";
import { planSucceeded } from "./surplus.ts";
import { awaitsStart, startAgain } from "./stopped.ts";

/**
 * Plans a global service: one task on each node that is up, not drained and meets the constraints. Paused nodes
 * keep their tasks and start those they have prepared; so do nodes that are down, for the service's grace period. Tasks of removed nodes are removed.
 */
export function planGlobal(
  ctx: ServiceContext,
  { slots }: ServiceSlots,
  draft: Draft,
  view: StoreView,
): void {
  if (planNodeHolds(ctx, slots, draft, view)) return;
  const kept: Slot[] = [];
  const resting: Slot[] = [];
  const excluded: Slot[] = [];
  const isInSteps = lastGood(ctx.service) !== undefined;
  for (const node of view.node.all()) {
    if (ctx.service.holds.some(({ nodeId }) => nodeId === node.id)) continue;
    const slot = slotAt(slots, BY_NODE, node.id);
    const own = contextAt(ctx, slot);
    if (!belongsOn(own, node)) leave(own, slot, node, draft);
    else if (node.spec?.availability === NodeAvailability.PAUSE || isLost(node)) {
      planPaused(own, slot, draft);
      if (slot.wanted.length > 0) resting.push(slot);
    } else
      (own !== ctx && isInSteps && !belongsOn(ctx, node) ? excluded : kept).push(
        fill(own, slot, draft),
      );
  }
  for (const slot of slots.values()) if (!view.node.get(slot.nodeId)) forget(slot, draft);
  reconcileSlots(ctx, { ...unsorted(kept), resting, excluded }, draft);
}

/**
 * Applies the service's holds, each of which keeps the task of one node stopped for work on its data. Starts the task
 * again once its hold is released.
 * @returns whether the service's holds have changed, so that nothing else may write it in this step
 */
function planNodeHolds(
  ctx: ServiceContext,
  slots: ServiceSlots["slots"],
  draft: Draft,
  view: StoreView,
): boolean {
  const { service } = ctx;
  for (const { nodeId, isReleased } of service.holds) {
    const slot = slotAt(slots, BY_NODE, nodeId);
    const node = view.node.get(nodeId);
    const own = contextAt(ctx, slot);
    if (!isReleased)
      for (const task of slot.wanted) stop(ctx, slot, { cause: "copy", task, minimum: 0 }, draft);
    else if (node && slot.wanted.length === 0 && belongsOn(own, node)) placeTask(own, slot, draft);
  }
  const holds = service.holds.filter((hold) => !hold.isReleased && view.node.get(hold.nodeId));
  if (holds.length === service.holds.length) return false;
  draft.updateService({ ...service, holds });
  return true;
}

/**
 * Stops the tasks on a node that the service no longer belongs on. They get no successor, but the service's
 * `skep.min-available` may delay the stop.
 */
function leave(ctx: ServiceContext, slot: Slot, node: Node, draft: Draft): void {
  if (isLost(node) || isShuttingDown(node) || node.isDrainForced) return endAll(ctx, slot, draft);
  for (const task of slot.wanted) if (!draft.full) stop(ctx, slot, { cause: "drain", task }, draft);
}

/** Finishes what has begun on a paused node, but starts nothing new. */
function planPaused(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const task = predecessorIn(slot);
  if (task && isStoppingFirst(task)) cancelSuccessor(slot, task, draft);
  planStarts(ctx, [slot], draft);
  planSucceeded(ctx, slot, draft);
}

export function belongsOn(ctx: ServiceContext, node: Node): boolean {
  const spec = ctx.service.spec?.task ?? null;
  if (isVacated(node) || ctx.isGivenUp(node.id, spec)) return false;
  return nodeFits(node, spec?.placement?.constraints ?? []);
}

/** Creates the task of an empty slot, unless the restart policy has given up on the slot. */
function fill(ctx: ServiceContext, slot: Slot, draft: Draft): Slot {
  if (slot.wanted.length > 0 || draft.full) return slot;
  const last = newestTask(slot);
  const done = last && endedByItself(last) && !mayRestart(last, ctx.service);
  if (awaitsStart(slot, ctx.service)) startAgain(ctx, slot, draft);
  else if (!done) placeTask(ctx, slot, draft);
  return slot;
}

/** Permanently ends all running tasks of `slot`. */
export function endAll(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  for (const task of slot.wanted) {
    if (draft.full) return;
    giveUp(ctx, slot, task, draft);
  }
}

/** Removes the tasks of a node that no longer exists. */
function forget(slot: Slot, draft: Draft): void {
  for (const task of [...slot.wanted, ...slot.past]) {
    if (draft.full) return;
    draft.remove(task);
  }
}
