import { isAbandoned } from "../../../model/stop-rule.ts";
import {
  endedByItself,
  isAvailable,
  isCompleted,
  isProvisional,
} from "../../../model/task-state.ts";
import { isJob } from "../../../model/workload.ts";
import { TaskState, type Task, type TaskOrigin } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { mayRestart } from "./restart-policy.ts";
import { originalIn, placeTask, type ServiceContext } from "./service-context.ts";
import { newestOf, orderOf } from "../../../model/newest-task.ts";
import { type Slot } from "./slot.ts";
import { giveUp } from "./stops.ts";

/**
 * Decides between a task on a lost node and its provisional replacement, which was created without stopping that task.
 * If the replacement runs first, it takes over. If the node is back first, the replacement is removed and the original
 * stays.
 */
export function followProvisional(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const provisional = slot.wanted.find(isProvisional);
  if (!provisional?.origin) return;
  const original = slot.wanted.find(({ id }) => id === provisional.origin?.standsInFor);
  const hasRun = isAvailable(provisional) || isCompleted(provisional);
  if (original && !hasRun) {
    if (originalIn(ctx, slot) === original) return draft.awaitRunning();
    if (!isAbandoned(ctx, original)) return giveUp(ctx, slot, provisional, draft, TaskState.REMOVE);
  }
  if (original) giveUp(ctx, slot, original, draft);
  draft.replace(slot, provisional, {
    ...provisional,
    origin: { ...provisional.origin, standsInFor: "" },
  });
}

/** Creates the provisional replacement for the only task of `slot`, once that task has waited long enough for its node. */
export function beginProvisional(
  ctx: ServiceContext,
  slot: Slot,
  draft: Draft,
  originAfter: (ctx: ServiceContext, task: Task) => TaskOrigin,
): void {
  const original = slot.wanted.length === 1 ? originalIn(ctx, slot) : undefined;
  if (!original) return;
  const isLater = (task: Task): boolean => orderOf(task) > orderOf(original);
  const tried = newestOf(slot.past, (task) => endedByItself(task) && isLater(task));
  if (mayRestart(tried ?? original, ctx.service))
    placeTask(ctx, slot, draft, originAfter(ctx, original));
  // The restart policy allows no replacement. Keep the original in case its node returns, unless a replacement has
  // already failed or a job waits for the original to end.
  else if (tried || isJob(ctx.service.spec)) giveUp(ctx, slot, original, draft);
}
