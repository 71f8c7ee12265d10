import { assert } from "../../../lib/assert.ts";
import { mustWait } from "../../../model/data/volume-policy.ts";
import { importedCompletions } from "../../../model/imported.ts";
import { endedByItself, indexOf, isCompleted, isSchedulable } from "../../../model/task-state.ts";
import type { StoreView } from "../../store/tables.ts";
import { endDataWait } from "./data-waits.ts";
import type { Draft } from "./draft.ts";
import { belongsOn } from "./global.ts";
import { endUnfinished, presentRun, runNumber } from "./job-runs.ts";
import { mayRestart } from "./restart-policy.ts";
import { planRestarts } from "./restarts.ts";
import { placeTask, type ServiceContext } from "./service-context.ts";
import { BY_NODE, BY_NUMBER, newestTask, slotAt, type Slot } from "./slot.ts";
import { planStarts } from "./starts.ts";
import type { ServiceSlots } from "./steady.ts";

/**
 * Plans a replicated job: each of its slots, numbered from 1, has to complete once, with at most `max_concurrent`
 * running at the same time. The restart policy decides about failures; a slot that it has given up stays as it is.
 * A new run ends the tasks of the previous one.
 */
export function planReplicatedJob(
  ctx: ServiceContext,
  { slots }: ServiceSlots,
  draft: Draft,
): void {
  const { spec } = ctx.service;
  assert(spec?.mode === "replicatedJob", "a replicated job");
  const run = presentRun(ctx, slots, BY_NUMBER, draft);
  // The job of an init step (such as a migration before a service starts) is never repeated or moved: the user decides
  // whether half a migration may run again.
  if (ctx.service.stepOf === "") planRestarts(ctx, run.values(), draft);
  // An init step that waits for its data has not begun, so it may follow that data to another node.
  else if (mustWait(ctx)) for (const slot of run.values()) endDataWait(ctx, slot, draft);
  planStarts(ctx, run.values(), draft);
  if (!hasRun(ctx)) return;
  const { maxConcurrent, totalCompletions } = spec.replicatedJob;
  let free = maxConcurrent - [...run.values()].filter(isActive).length;
  for (let number = 1; number <= totalCompletions && free > 0 && !draft.full; number++) {
    const slot = slotAt(run, BY_NUMBER, number);
    if (slot.wanted.length > 0 || isDoneWith(ctx, slot)) continue;
    placeTask(ctx, slot, draft);
    free--;
  }
}

/**
 * Plans a global job: one completion on each node that is ready, active and meets the constraints, including nodes
 * that join while the run is the latest.
 */
export function planGlobalJob(
  ctx: ServiceContext,
  { slots }: ServiceSlots,
  draft: Draft,
  view: StoreView,
): void {
  const run = presentRun(ctx, slots, BY_NODE, draft);
  for (const node of view.node.all()) {
    const slot = slotAt(run, BY_NODE, node.id);
    if (!belongsOn(ctx, node)) {
      endUnfinished(ctx, slot, draft);
      continue;
    }
    planRestarts(ctx, [slot], draft);
    planStarts(ctx, [slot], draft);
    if (!isSchedulable(node) || !hasRun(ctx) || draft.full) continue;
    if (slot.wanted.length === 0 && !isDoneWith(ctx, slot)) placeTask(ctx, slot, draft);
  }
  for (const slot of run.values()) if (!view.node.get(slot.nodeId)) endUnfinished(ctx, slot, draft);
}

/** Whether the job has been started in this swarm. A job with a schedule waits for its time. */
function hasRun({ service }: ServiceContext): boolean {
  if (importedCompletions(service) !== undefined) return false;
  return (service.jobStatus?.lastExecutionMs ?? 0) > 0 || service.spec?.schedule === null;
}

/** Whether a task of the slot has yet to complete. */
function isActive(slot: Slot): boolean {
  return slot.wanted.some((task) => !isCompleted(task));
}

/** Whether the restart policy has given up on the slot in this run. */
function isDoneWith({ service }: ServiceContext, slot: Slot): boolean {
  const last = newestTask(slot);
  if (!last || indexOf(last.jobIteration) !== runNumber(service)) return false;
  return endedByItself(last) && !mayRestart(last, service);
}
