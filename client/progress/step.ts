import { NS_PER_MS } from "../../lib/units.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import type { ServiceMode } from "../../contract/api/service-types.ts";
import { isJobSpec } from "../../contract/views/mode.ts";
import { isRunning } from "../views/choose-task.ts";
import { releaseText, waitsForUser } from "../../contract/views/rollout.ts";
import { currentTask, slotsOf } from "../../contract/views/swarm.ts";
import { placeOf } from "../../contract/views/task-place.ts";
import type { Task } from "../../contract/api/types.ts";
import { countFailures, type Failures } from "../../contract/views/failures.ts";
import {
  type ProgressLine,
  type Snapshot,
  isOfThisRun,
  isOnActiveNode,
  isUpdating,
  stateRank,
} from "../../contract/views/snapshot.ts";
import { tally, jobTotal } from "./tally.ts";
import { findTrouble, type Trouble } from "./trouble.ts";
import { isStopped, wantsNoTasks } from "../../contract/views/stopped.ts";

const MS_PER_SECOND = 1000;

/** With more lines than this, only the total is shown, as in docker. */
const LINES_MAX = 20;

export interface ProgressState {
  /** Monotonic time in milliseconds since which every task runs; undefined while one does not. */
  readonly convergedSince: number | undefined;
  readonly isRollingBack: boolean;
  /** Whether a rollback has undone the last change. One that began before that change has not. */
  readonly isUndone: boolean;
  /** Whether this watch has seen an update run. A later rollback undoes that, whatever has been changed since. */
  readonly hasSeenUpdate: boolean;
  /** The final message of the rollback. */
  readonly rollbackNote: string | undefined;
  /** Why the update failed, as far as it was seen: the message of a completed rollback no longer says it. */
  readonly cause?: string | undefined;
  /** Whether the user asked for the rollback. Otherwise it means that an update failed. */
  readonly isRollbackWanted: boolean;
  /** Undefined before the first round. */
  readonly failures: Failures | undefined;
}

export interface ProgressView {
  readonly overall: string;
  readonly lines: readonly ProgressLine[];
  /** The message of a rollback. */
  readonly note: string | undefined;
  /** What a release in steps is doing. */
  readonly release?: string | undefined;
  readonly verify: string | undefined;
}

/** Whether the watch goes on, or how it ended. */
export type Outcome =
  | { readonly kind: "waiting" }
  | { readonly kind: "converged" }
  | { readonly kind: "failed"; readonly message: string };

export interface ProgressStep {
  readonly state: ProgressState;
  readonly view: ProgressView;
  readonly outcome: Outcome;
  readonly trouble: Trouble | undefined;
}

export const PROGRESS_START: ProgressState = {
  convergedSince: undefined,
  isRollingBack: false,
  isUndone: false,
  hasSeenUpdate: false,
  rollbackNote: undefined,
  isRollbackWanted: false,
  failures: undefined,
};

const WAITING: Outcome = { kind: "waiting" };

const CONVERGED: Outcome = { kind: "converged" };

/**
 * Evaluates one round. `now` is monotonic milliseconds. The service has converged when it matches its spec for the
 * whole monitor period (a job: when it is complete; tasks that run once: when they are complete). It has failed
 * when the update or its rollback is paused, when the update was rolled back, or when tasks failed that are not
 * restarted.
 */
export function stepProgress(before: ProgressState, snapshot: Snapshot, now: number): ProgressStep {
  const { state, outcome } = afterUpdateStatus(before, snapshot);
  const failures = countFailures(before.failures, snapshot.tasks);
  const counted = tally(snapshot, failures);
  const isJob = isJobSpec(snapshot.service.Spec);
  const since = counted.isConverged ? (state.convergedSince ?? now) : undefined;
  const next: ProgressState = { ...state, convergedSince: since, failures };
  const left = since === undefined ? 0 : since + monitorMs(snapshot) - now;
  const isStable = since !== undefined && (isJob || left <= 0) && !isReleasing(snapshot);
  const stable = isStable ? stableOutcome(next) : endedOutcome(snapshot);
  // Without tasks there is nothing to monitor, and nothing that can fail.
  const isIdle = wantsNoTasks(snapshot.service.Spec);
  const running = outcome.kind === "waiting" ? stable : outcome;
  const final = isIdle ? (counted.isConverged ? CONVERGED : WAITING) : running;
  const trouble = final.kind === "waiting" && !isIdle ? findTrouble(snapshot, failures) : undefined;
  return {
    state: trouble && !next.isRollingBack ? { ...next, cause: trouble.text } : next,
    outcome: final,
    trouble,
    view: {
      overall: overallText(counted.done, counted.total, isJob, next.isRollingBack),
      lines: counted.lines.length > LINES_MAX ? [] : counted.lines,
      note: next.rollbackNote,
      release: isStopped(snapshot.service.Spec)
        ? `the service is stopped. Next: swarm start ${snapshot.service.Spec.Name}`
        : releaseText(snapshot.service),
      verify:
        isJob && !isIdle ? jobText(final) : verifyText(before, next, left, endOf(final, snapshot)),
    },
  };
}

function afterUpdateStatus(
  state: ProgressState,
  { service }: Snapshot,
): { readonly state: ProgressState; readonly outcome: Outcome } {
  const status = service.UpdateStatus;
  const message = status?.Message ?? "";
  const isWaitingForTasks = state.convergedSince === undefined;
  const isUndone = state.isUndone || state.hasSeenUpdate || !status?.ChangedSince;
  const fail = (what: string): Outcome => ({ kind: "failed", message: `${what}: ${message}` });
  switch (status?.State) {
    case "updating":
      return {
        state: { ...state, isRollingBack: false, isUndone: false, hasSeenUpdate: true },
        outcome: WAITING,
      };
    case "completed":
      return { state, outcome: isWaitingForTasks ? CONVERGED : WAITING };
    case "paused":
      if (waitsForUser(service)) return { state, outcome: CONVERGED };
      return { state, outcome: fail("service update paused") };
    case "rollback_started":
      return {
        state: {
          ...state,
          isRollingBack: true,
          isUndone,
          rollbackNote: message || state.rollbackNote,
          cause: message || state.cause,
        },
        outcome: WAITING,
      };
    case "rollback_paused":
      return { state, outcome: fail("service rollback paused") };
    case "rollback_completed":
      return {
        state: {
          ...state,
          isRollingBack: true,
          isUndone,
          rollbackNote: isWaitingForTasks && message !== "" ? message : state.rollbackNote,
        },
        outcome: WAITING,
      };
    default:
      return { state, outcome: WAITING };
  }
}

/** Whether an update has steps or gates left, so that running tasks do not mean that it is complete. */
function isReleasing({ service: { Spec, UpdateStatus } }: Snapshot): boolean {
  const labels = Object.keys(Spec.Labels ?? {});
  return (
    UpdateStatus?.State === "updating" && labels.some((label) => label.startsWith("skep.update."))
  );
}

/** The outcome when every task runs: on the new spec, or on the previous one because the update failed. */
function stableOutcome(state: ProgressState): Outcome {
  if (!state.isUndone || state.isRollbackWanted) return CONVERGED;
  const cause = state.cause ?? state.rollbackNote;
  const why = cause === undefined ? "" : `: ${cause}`;
  return { kind: "failed", message: `the service was rolled back${why}` };
}

function endedOutcome(snapshot: Snapshot): Outcome {
  const ended = endedTasks(snapshot);
  if (!ended) return WAITING;
  const { failed, total, reason } = ended;
  if (failed === 0) return CONVERGED;
  const why = reason === "" ? "" : `: ${reason}`;
  const message = `${failed} of ${total} tasks failed and are not restarted${why}`;
  return { kind: "failed", message };
}

function monitorMs({ service: { Spec } }: Snapshot): number {
  const monitor = Spec.UpdateConfig?.Monitor ?? 0;
  return monitor > 0 ? monitor / NS_PER_MS : DEFAULTS.updateMonitorMs;
}

function overallText(done: number, total: number, isJob: boolean, isRollingBack: boolean): string {
  if (isJob) return `job progress: ${done} out of ${total} complete`;
  const what = isRollingBack ? "rolling back update: " : "";
  return `overall progress: ${what}${done} out of ${total} tasks`;
}

function jobText(outcome: Outcome): string | undefined {
  return outcome.kind === "converged" ? "job complete" : undefined;
}

/** The service's name if it has converged, and does not wait for a user in the middle of a release. */
function endOf(outcome: Outcome, { service }: Snapshot): string | undefined {
  return outcome.kind === "converged" && service.UpdateStatus?.State !== "paused"
    ? (service.Spec.Name ?? service.ID)
    : undefined;
}

/** `leftMs` is how much longer the service must stay converged. */
function verifyText(
  before: ProgressState,
  now: ProgressState,
  leftMs: number,
  converged: string | undefined,
): string | undefined {
  if (converged !== undefined) return `verify: Service ${converged} converged`;
  if (now.convergedSince === undefined)
    return before.convergedSince === undefined ? undefined : "verify: Detected task failure";
  const seconds = Math.max(Math.ceil(leftMs / MS_PER_SECOND), 1);
  return `verify: Waiting ${seconds} seconds to verify that tasks are stable...`;
}

/** Result of tasks that have ended and are not restarted. */
export interface Ended {
  readonly failed: number;
  readonly total: number;
  /** The error of a failed task; empty when none failed. */
  readonly reason: string;
}

/**
 * The result of a service that will make no more progress: each task runs or has ended for good, and at least one
 * has ended. Undefined while there is still something to wait for.
 */
export function endedTasks(snapshot: Snapshot): Ended | undefined {
  if (isUpdating(snapshot.service)) return undefined;
  // A backup or a move starts its replicas again by itself. A restore that was cut off may not.
  if (snapshot.service.HeldSlots && !snapshot.service.HalfRestoredSlots) return undefined;
  const ofThisSpec = snapshot.tasks.filter(
    (task) => isOnActiveNode(task, snapshot) && isOfThisRun(task, snapshot),
  );
  const tasks = slotsOf(ofThisSpec).flatMap((slot) => currentTask(slot.tasks) ?? []);
  const ended = tasks.filter(isOver);
  // If an ended task has a newer one, of another spec or not listed with the others, its successor is still to come.
  if (ended.some((task) => snapshot.newest.get(placeOf(task))?.ID !== task.ID)) return undefined;
  const total = wantedTasks(snapshot.service.Spec.Mode) ?? tasks.length;
  const isAll = tasks.length === total && tasks.every((task) => isOver(task) || isRunning(task));
  if (!isAll || ended.length === 0) return undefined;
  const failed = ended.filter(({ Status }) => Status.State !== "complete");
  return { failed: failed.length, total, reason: failed[0]?.Status.Err ?? "" };
}

/** Undefined means one task for each node. */
function wantedTasks(mode: ServiceMode | undefined): number | undefined {
  const job = mode?.ReplicatedJob;
  return job ? jobTotal(job) : mode?.Replicated?.Replicas;
}

/**
 * Whether the task has ended and is not replaced: a replacement would be newer. Tasks of a job have the desired
 * state `complete` from the start.
 */
function isOver({ DesiredState: desired, Status: { State: state } }: Task): boolean {
  // Withdrawn, such as the stand-in for a task whose node is back. It is deleted next, and its slot goes on.
  if (desired === "remove") return false;
  if (state === "complete") return stateRank(desired) >= stateRank("complete");
  return stateRank(state) > stateRank("complete") && stateRank(desired) > stateRank("complete");
}
