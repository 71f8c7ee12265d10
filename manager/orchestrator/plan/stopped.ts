/** Ends the tasks of a service that a user has stopped, and brings them back after its start. */
import { precedesStart } from "../../../model/stopped.ts";
import { isCompleted } from "../../../model/task-state.ts";
import { isHalted } from "../../../model/update-options.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, type Service } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { planHolds } from "./holds.ts";
import { placeTask, type ServiceContext } from "./service-context.ts";
import { newestTask, type Slot } from "./slot.ts";
import type { ServiceSlots } from "./steady.ts";
import { giveUp } from "./stops.ts";
import { runningUpdate } from "./update-origin.ts";

/** The plan of a stopped service of any mode. The tasks stay as history, which keeps each slot and its logs. */
export function planStopped(ctx: ServiceContext, { slots }: ServiceSlots, draft: Draft): void {
  if (planHolds(ctx, slots, draft)) return;
  for (const slot of slots.values())
    for (const task of slot.wanted) {
      if (draft.full) return;
      if (!isCompleted(task)) giveUp(ctx, slot, task, draft);
    }
}

/**
 * Ends the tasks that were created before the service's last start. A restart stops and starts the service in one
 * write, so no plan has seen it stopped. Returns whether there were any. Their successors are left to the next plan.
 */
export function finishStop(ctx: ServiceContext, { slots }: ServiceSlots, draft: Draft): boolean {
  let hasFound = false;
  for (const slot of slots.values())
    for (const task of slot.wanted) {
      if (!precedesStart(task, ctx.service) || isCompleted(task)) continue;
      if (draft.full) return true;
      giveUp(ctx, slot, task, draft);
      hasFound = true;
    }
  return hasFound;
}

/** Whether the service was stopped and started again, and the slot has had no task since. */
export function awaitsStart(slot: Slot, service: Service): boolean {
  if (slot.wanted.length > 0 || service.starts === 0) return false;
  const last = newestTask(slot);
  return last !== undefined && last.desiredState < TaskState.REMOVE && precedesStart(last, service);
}

/**
 * Gives a slot that {@link awaitsStart} its task, whatever the restart policy says. If the spec has changed meanwhile,
 * the slot is left to the update, which watches the new release and can roll it back.
 */
export function startAgain(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const last = newestTask(slot);
  if (!last || draft.full || (ctx.isDirty(last) && !isHalted(ctx.service))) return;
  const updateStartedAtMs = runningUpdate(ctx.service);
  const origin = make("TaskOrigin", { reason: "started after a stop", updateStartedAtMs });
  placeTask(ctx, slot, draft, origin);
}
