import { isRetryable, messageOf } from "../../lib/errors.ts";
import {
  Interruption,
  RestartPolicyCondition,
  TaskState,
  type Task,
} from "../../proto/generated.ts";
import { interruptionOf, saysNeverRan } from "../runtime/interruption.ts";
import type { TaskExit } from "../runtime/runtime.ts";

/** A task that is not yet running is abandoned when one step has kept failing for this long. */
export const STALL_MS = 120_000;

export type Step =
  /** Nothing to do until the desired state changes. */
  | { readonly kind: "none" }
  /** Only the state changes. */
  | { readonly kind: "advance"; readonly to: Progress }
  /** The runtime has to act. */
  | { readonly kind: "prepare" | "start" | "wait" | "shutdown" };

export interface Progress {
  readonly state: TaskState;
  readonly message: string;
  readonly err: string;
  /** @default the task was not interrupted */
  readonly interruption?: Interruption;
  /** The runtime has refused to start it. @default false */
  readonly neverRan?: boolean;
}

function progress(state: TaskState, message: string, err = ""): Progress {
  return { state, message, err };
}

const NONE: Step = { kind: "none" };

/**
 * The next step of a task in the state `actual` with the desired state `desired`, as in SwarmKit's agent. A task
 * that should be READY is pulled and created but not started. PREPARING, STARTING and RUNNING are completed even if
 * that leads beyond the desired state.
 */
export function nextStep(actual: TaskState, desired: TaskState): Step {
  if (desired >= TaskState.SHUTDOWN)
    return actual >= TaskState.COMPLETE ? NONE : { kind: "shutdown" };
  if (actual > desired) return NONE;
  if (actual === TaskState.PREPARING) return { kind: "prepare" };
  if (actual === TaskState.STARTING) return { kind: "start" };
  if (actual === TaskState.RUNNING) return { kind: "wait" };
  if (actual === desired) return NONE;
  if (actual <= TaskState.ASSIGNED)
    return { kind: "advance", to: progress(TaskState.ACCEPTED, "accepted") };
  if (actual === TaskState.ACCEPTED)
    return { kind: "advance", to: progress(TaskState.PREPARING, "preparing") };
  if (actual === TaskState.READY)
    return { kind: "advance", to: progress(TaskState.STARTING, "starting") };
  return NONE;
}

/**
 * Whether a task's resources can be removed: it has ended, and the managers will drop it as soon as they know. Waiting
 * for that would keep the resources for two more commits and a message.
 */
export function isClearable(actual: TaskState, desired: TaskState): boolean {
  return desired >= TaskState.REMOVE && actual >= TaskState.COMPLETE;
}

/** The state after a successful step of the runtime; for `wait`, see {@link exited}. */
export function succeeded(kind: "prepare" | "start" | "shutdown"): Progress {
  if (kind === "prepare") return progress(TaskState.READY, "prepared");
  if (kind === "start") return progress(TaskState.RUNNING, "started");
  return progress(TaskState.SHUTDOWN, "shutdown");
}

/** The state after the task's program has ended. */
export function exited(exit: TaskExit): Progress {
  if (exit.code === 0 && exit.error === "") return progress(TaskState.COMPLETE, "finished");
  const cause = exit.error === "" ? "" : `: ${exit.error}`;
  return progress(TaskState.FAILED, "started", `task: non-zero exit (${exit.code})${cause}`);
}

export type Setback = Progress & { readonly retry: boolean };

/** The state of a task that its node has stopped: SHUTDOWN, because the task did not exit by itself. */
function endedByNode(error: unknown): Setback {
  const ended = progress(TaskState.SHUTDOWN, "interrupted", messageOf(error));
  return { ...ended, interruption: Interruption.NODE, retry: false };
}

/** The state `to`, except that an interrupted job has failed if it had begun and must not run twice. */
export function asEndOf({ desiredState, spec }: Task, from: TaskState, to: Progress): Progress {
  const runsOnce =
    desiredState === TaskState.COMPLETE && spec?.restart?.condition === RestartPolicyCondition.NONE;
  const isCut = to.interruption === Interruption.NODE && from >= TaskState.STARTING && !to.neverRan;
  return runsOnce && isCut ? { ...to, state: TaskState.FAILED } : to;
}

/** After an error during shutdown the state stays the same: the task may still be running, so the step is retried. */
export function stillRuns(current: Progress, error: unknown): Setback {
  if (interruptionOf(error) === Interruption.NODE) return endedByNode(error);
  return { ...current, err: messageOf(error), retry: true };
}

/**
 * The state after a failed step: REJECTED before STARTING, FAILED from then on. After a temporary error the state
 * stays the same, the status shows the reason, and the step is retried, unless a task that does not run yet has been
 * getting such errors for {@link STALL_MS}. A task that has ended does not change.
 */
export function failed(current: Progress, error: unknown, failingMs: number = 0): Setback {
  if (current.state >= TaskState.COMPLETE) return { ...current, retry: false };
  const kind = interruptionOf(error);
  const unstarted = saysNeverRan(error) && { neverRan: true };
  if (kind === Interruption.NODE) return { ...endedByNode(error), ...unstarted };
  const err = messageOf(error);
  const isStalled =
    current.state < TaskState.RUNNING && (kind === Interruption.STALLED || failingMs >= STALL_MS);
  if (isRetryable(error) && !isStalled) return { ...current, err, retry: true };
  const state = current.state < TaskState.STARTING ? TaskState.REJECTED : TaskState.FAILED;
  const ended = { ...progress(state, current.message, err), ...unstarted, retry: false };
  return isStalled ? { ...ended, interruption: Interruption.STALLED } : ended;
}
