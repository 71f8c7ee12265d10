import { hasPassed } from "../../../model/pre-start.ts";
import { createdAt, hasEnded, isStandIn } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import {
  goalOf,
  heldOrigin,
  isOccupied,
  mayStillRun,
  type ServiceContext,
} from "./service-context.ts";
import type { Slot } from "./slot.ts";
import { updateOptions } from "../../../model/update-options.ts";
import { mayStartAt } from "./restart-policy.ts";

/**
 * How long a prepared task waits for a predecessor that reports nothing. Then it starts beside the predecessor if the
 * service's updates are start-first. Otherwise two tasks of a slot never run at the same time, and the task's origin
 * says what it waits for.
 */
const OLD_TASK_WAIT_MS = 60_000;

/**
 * Starts prepared tasks (desired state READY) when their delay is over, their predecessor has stopped, and the
 * dependencies of the service are met. The origin of a waiting task says what it waits for.
 */
export function planStarts(ctx: ServiceContext, slots: Iterable<Slot>, draft: Draft): void {
  for (const slot of slots) {
    for (const task of slot.wanted) {
      if (task.desiredState !== TaskState.READY || hasEnded(task)) continue;
      if (draft.full) return;
      // The scheduler may assign it to the original's node just as that node returns.
      if (isStandIn(task) && task.nodeId === "") continue;
      if (ctx.held !== "") {
        const known = task.origin?.reason.includes(ctx.held) ?? false;
        if (!known) draft.replace(slot, task, { ...task, origin: heldOrigin(ctx, task.origin) });
        continue;
      }
      // It was prepared for a spec whose init steps did not succeed. The update replaces it.
      if (!hasPassed(ctx.service, task.spec)) continue;
      const at = startTime(ctx, slot, task);
      if (at > ctx.now) draft.wake(at);
      else if (isOccupied(ctx, slot) && !updateOptions(ctx.service).startFirst)
        explainWait(ctx, slot, task, draft);
      else draft.replace(slot, task, { ...task, desiredState: goalOf(ctx) });
    }
  }
}

/** When the task may start, or has to report why it cannot. */
function startTime(ctx: ServiceContext, slot: Slot, task: Task): number {
  const notBefore = mayStartAt(task, ctx);
  if (!isOccupied(ctx, slot)) return notBefore;
  const made = createdAt(task, ctx.now);
  return Math.max(notBefore, ctx.timeline.at(made) + OLD_TASK_WAIT_MS);
}

/** Records which task blocks the start. No wake-up is needed: the end of that task is an event. */
function explainWait(ctx: ServiceContext, slot: Slot, task: Task, draft: Draft): void {
  // Past tasks may be in a different order in the next plan, which must produce the same message.
  const [old] = slot.past
    .filter((other) => mayStillRun(ctx, other))
    .map(({ id }) => id)
    .toSorted();
  const reason = `waits until task ${old} has stopped`;
  if (task.origin?.reason === reason) return;
  draft.replace(slot, task, {
    ...task,
    origin: make("TaskOrigin", { ...task.origin, reason, held: false }),
  });
}
