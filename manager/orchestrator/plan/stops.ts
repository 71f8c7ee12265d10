/**
 * How plans stop tasks. They ask the stop rule (model/stop-rule.ts), which protects data and availability, and record
 * the reason for a wait on the successor, where users see it.
 */
import {
  asStaying,
  asStoppingFirst,
  isBlocked,
  isStoppingFirst,
} from "../../../model/replacement-phase.ts";
import {
  CONFIRMATION_MS,
  decide,
  slotIdOf,
  type Stop,
  type RuleDecision,
} from "../../../model/stop-rule.ts";
import { hasEnded, isProvisional, serves, stateOf } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import type { ServiceContext } from "./service-context.ts";
import type { Slot } from "./slot.ts";

/**
 * How long a prepared task waits for a predecessor that reports nothing. Then it starts beside the predecessor if the
 * service's updates are start-first. Otherwise it says what it waits for.
 */
export const OLD_TASK_WAIT_MS = 60_000;

/**
 * Stops a task of `slot` if the stop rule allows it, and returns whether it did. Otherwise records on the successor why
 * it waits.
 */
export function stop(
  ctx: ServiceContext,
  slot: Slot,
  request: Omit<Stop, "kind">,
  draft: Draft,
): boolean {
  const { task, successor } = request;
  const decision = decide(ctx, { kind: "stop", earlier: slot.past, ...request });
  if (successor) noteWait(slot, successor, decision, draft);
  if (decision.isAllowed) {
    draft.end(slot, task, TaskState.SHUTDOWN, decision);
    if (successor?.desiredState === TaskState.READY) draft.wake(ctx.now + OLD_TASK_WAIT_MS);
    // Later stops in this plan must count this slot as unavailable.
    if (!slot.wanted.some((other) => serves(other, ctx.node))) ctx.noteDown(slotIdOf(slot));
  } else {
    draft.awaitRunning();
    // A node that has just returned may still report ended tasks. If it has none to report, no event follows, so set a
    // timer.
    if (decision.rule === "stay-available" && ctx.hasUnconfirmed())
      draft.wake(ctx.now + CONFIRMATION_MS);
  }
  return decision.isAllowed;
}

/** Ends a task for which there is no choice: its slot is removed, or its node is given up. */
export function giveUp(
  ctx: ServiceContext,
  slot: Slot,
  task: Task,
  draft: Draft,
  desired: TaskState = TaskState.SHUTDOWN,
): void {
  const decision = decide(ctx, { kind: "stop", cause: "loss", task });
  if (decision.isAllowed) draft.end(slot, task, desired, decision);
}

/**
 * Records on `task` why it waits, or clears that. Only waits that may last long are recorded: the tasks' states explain
 * the others, which saves a write.
 */
export function noteWait(slot: Slot, task: Task, decision: RuleDecision, draft: Draft): void {
  const isLasting =
    !decision.isAllowed &&
    (decision.rule === "stay-available" || decision.rule === "silent-writer");
  const waitsFor = isLasting ? decision.reason : "";
  if (waitsFor === (task.origin?.waitsFor ?? "")) return;
  draft.replace(slot, task, { ...task, origin: make("TaskOrigin", { ...task.origin, waitsFor }) });
}

/**
 * Marks `task` for a stop-first replacement: it keeps running while its successor is prepared, and the successor starts
 * only after it has stopped.
 */
export function markStopsFirst(slot: Slot, task: Task, draft: Draft): void {
  if (!isStoppingFirst(task)) draft.replace(slot, task, asStoppingFirst(task));
}

/** The running task of `slot` that has to stop before the other one may start; undefined if there is no such pair. */
export function predecessorIn({ wanted }: Slot): Task | undefined {
  const [first, second, third] = wanted;
  if (!first || !second || third || wanted.some(isProvisional)) return undefined;
  const predecessor = isPrepared(first) ? second : first;
  return stateOf(predecessor) === TaskState.RUNNING && wanted.some(isPrepared)
    ? predecessor
    : undefined;
}

function isPrepared(task: Task): boolean {
  return task.desiredState === TaskState.READY || isBlocked(task);
}

/** Cancels the successor that waits for `task` to stop. A successor that has failed stays as history. */
export function cancelSuccessor(slot: Slot, task: Task, draft: Draft): void {
  for (const other of slot.wanted)
    if (other !== task)
      draft.end(slot, other, hasEnded(other) ? TaskState.SHUTDOWN : TaskState.REMOVE);
  if (isStoppingFirst(task)) draft.replace(slot, task, asStaying(task));
}
