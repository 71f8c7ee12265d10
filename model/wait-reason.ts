import { TaskState, type Task } from "../proto/generated.ts";
import { isBlocked, waitsForDependency } from "./replacement-phase.ts";
import { stateOf } from "./task-state.ts";

/**
 * The wait reason of a task that has preempted others, and gets their room when they have stopped. Stored in place of
 * the name of a refusing filter.
 */
export const PREEMPTION = "preemption";

/** Why a task may wait, besides the filters of the scheduler. */
export const WAIT_REASONS = [
  "dependency",
  "restart-delay",
  "allocator",
  "external-scheduler",
  "predecessor",
  "stop-rule",
  PREEMPTION,
  "scheduler",
] as const;

/**
 * Why a task that should run has no node yet, or may not start there: one of {@link WAIT_REASONS}, or the name of the
 * filter that refuses most nodes. Undefined if it does not wait.
 */
export function waitReason(task: Task): string | undefined {
  const { status, desiredState, origin, spec } = task;
  const state = stateOf(task);
  if (desiredState > TaskState.COMPLETE || state > TaskState.READY) return undefined;
  const isRefused = state === TaskState.PENDING && status?.err !== "";
  if (origin?.waitsFor) return "stop-rule";
  if (desiredState === TaskState.READY && !isRefused) {
    if (waitsForDependency(task)) return "dependency";
    if (origin?.notBeforeMs) return "restart-delay";
  }
  if (state >= TaskState.ASSIGNED) return undefined;
  if (state < TaskState.PENDING) return "allocator";
  if (spec?.placement?.scheduler) return "external-scheduler";
  if (isBlocked(task)) return "predecessor";
  return status?.refusingFilter || "scheduler";
}
