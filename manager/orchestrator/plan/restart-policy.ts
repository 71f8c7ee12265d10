import { DEFAULTS } from "../../../contract/defaults.ts";
import type { Timeline } from "../../../lib/timeline.ts";
import { formatDuration, NS_PER_MS } from "../../../lib/units.ts";
import {
  createdAt,
  endedByItself,
  indexOf,
  stateOf,
  stateSince,
} from "../../../model/task-state.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import { isJob } from "../../../model/workload.ts";
import { make } from "../../../proto/codec.ts";
import {
  Interruption,
  RestartPolicyCondition,
  TaskState,
  type RestartPolicy,
  type Service,
  type Task,
  type TaskOrigin,
} from "../../../proto/generated.ts";
import { mayComplete } from "../../../model/completion.ts";
import { precedesStart } from "../../../model/stopped.ts";

/** A task that ends within this time of its start counts as crashed. */
export const CRASH_LIFETIME_MS = 10_000;

/** Crashes in a row that are restarted after the plain delay. Each further one doubles the delay. */
export const CRASHES_WITHOUT_BACKOFF = 3;

/** Base of the back-off if the policy's own delay is shorter. */
const BACKOFF_BASE_MS = 1_000;

/** Longest delay of the back-off, unless the policy's own delay is longer. */
export const BACKOFF_DELAY_MAX_MS = 300_000;

interface Policy {
  readonly condition: RestartPolicyCondition;
  readonly delayMs: number;
  /** 0 = unlimited. */
  readonly maxAttempts: number;
  /** Period in which attempts are counted; 0 = since the specification changed. */
  readonly windowMs: number;
}

/** Fills in the defaults: condition ANY, a delay of 5 s, unlimited attempts. */
function resolvePolicy(policy: RestartPolicy | null): Policy {
  return {
    condition: policy?.condition ?? RestartPolicyCondition.ANY,
    delayMs: policy?.delayNs ? policy.delayNs.value / NS_PER_MS : DEFAULTS.restartDelayMs,
    maxAttempts: policy?.maxAttempts ?? 0,
    windowMs: (policy?.windowNs?.value ?? 0) / NS_PER_MS,
  };
}

/**
 * Whether the restart policy of `service` allows a successor for `task`. Only restarts after failures under the
 * service's current specification count as attempts; replacing a task of a lost or drained node does not.
 */
export function mayRestart(task: Task, service: Service): boolean {
  const policy = resolvePolicy(service.spec?.task?.restart ?? null);
  if (task.preemption && !endedByItself(task)) return true;
  // The user has stopped and started the service since this task was created, perhaps so quickly that no plan saw the
  // stop. The restart policy does not apply to that.
  if (precedesStart(task, service) && !isJob(service.spec)) return true;
  // The node interrupted the task before its program ran, so the successor is no restart.
  if (task.status?.interruption === Interruption.NODE && !hasStarted(task)) return true;
  if (policy.condition === RestartPolicyCondition.NONE) return false;
  const onlyFailures =
    isJob(service.spec) ||
    mayComplete(service.spec) ||
    policy.condition === RestartPolicyCondition.ON_FAILURE;
  if (onlyFailures && stateOf(task) === TaskState.COMPLETE) return false;
  if (policy.maxAttempts === 0 || !endedByItself(task)) return true;
  return attemptsUsed(task, service, policy) < policy.maxAttempts;
}

function attemptsUsed(task: Task, service: Service, policy: Policy): number {
  if (indexOf(task.specVersion) !== indexOf(service.specVersion)) return 0;
  if (policy.windowMs === 0) return task.origin?.restarts ?? 0;
  return windowAfter(task, policy).windowRestarts;
}

/**
 * The restart window after `task` has ended. The first failure starts a window; a new one starts when its time is
 * over.
 */
function windowAfter(
  task: Task,
  { windowMs, delayMs }: Policy,
): Pick<TaskOrigin, "windowRestarts" | "windowUsedMs"> {
  const { windowRestarts = 0, windowUsedMs = 0 } = task.origin ?? {};
  if (windowRestarts === 0) return { windowRestarts, windowUsedMs };
  const used = windowUsedMs + lifetimeOf(task) + delayMs;
  return used > windowMs
    ? { windowRestarts: 0, windowUsedMs: 0 }
    : { windowRestarts, windowUsedMs: used };
}

/** When the task may start: at once, or after the delay that it was created with. */
export function mayStartAt(
  task: Task,
  {
    service,
    now,
    timeline,
  }: { readonly service: Service; readonly now: number; readonly timeline: Timeline },
): number {
  if (!task.origin?.notBeforeMs) return 0;
  const madeMs = createdAt(task, now);
  const waitMs = task.origin.notBeforeMs - madeMs;
  const { delayMs } = resolvePolicy(service.spec?.task?.restart ?? null);
  // A longer wait comes from an earlier policy, or from a clock change while the task was written.
  const isPossible = waitMs <= Math.max(delayMs, BACKOFF_DELAY_MAX_MS);
  return isPossible ? timeline.at(madeMs) + waitMs : 0;
}

/** The time from when the task was allowed to start to its end. Infinity if the clock was set back by more than that. */
function lifetimeOf(task: Task): number {
  const endMs = stateSince(task);
  const madeMs = createdAt(task, endMs);
  if (endMs < madeMs - CRASH_LIFETIME_MS) return Infinity;
  return Math.max(0, endMs - Math.max(madeMs, task.origin?.notBeforeMs ?? 0));
}

/**
 * Origin of the successor of `task`, which failed. It may start after the policy's delay or, in a crash loop, after
 * an exponential back-off.
 */
export function originAfterFailure(task: Task, service: Service, now: number): TaskOrigin {
  const policy = resolvePolicy(service.spec?.task?.restart ?? null);
  const { delayMs } = policy;
  const sameVersion = indexOf(task.specVersion) === indexOf(service.specVersion);
  const restarts = (sameVersion ? (task.origin?.restarts ?? 0) : 0) + 1;
  const before = sameVersion ? (task.origin?.quickFailures ?? 0) : 0;
  const quickFailures = lifetimeOf(task) < CRASH_LIFETIME_MS ? before + 1 : 0;
  const window = sameVersion && policy.windowMs > 0 ? windowAfter(task, policy) : null;
  const windowRestarts = policy.windowMs > 0 ? (window?.windowRestarts ?? 0) + 1 : 0;
  const windowUsedMs = window?.windowUsedMs ?? 0;
  const waitMs = backoff(delayMs, quickFailures);
  const notBeforeMs = now + waitMs;
  const reason = describe(restarts, quickFailures, waitMs, waitMs > delayMs);
  const counts = { restarts, quickFailures, windowRestarts, windowUsedMs };
  return make("TaskOrigin", { notBeforeMs, ...counts, reason });
}

/** Origin of the successor of `task`, which has to leave its node. */
export function originAfterMove(task: Task, service: Service, reason: string): TaskOrigin {
  const sameVersion = indexOf(task.specVersion) === indexOf(service.specVersion);
  return make("TaskOrigin", {
    restarts: sameVersion ? (task.origin?.restarts ?? 0) : 0,
    quickFailures: sameVersion ? (task.origin?.quickFailures ?? 0) : 0,
    windowRestarts: sameVersion ? (task.origin?.windowRestarts ?? 0) : 0,
    windowUsedMs: sameVersion ? (task.origin?.windowUsedMs ?? 0) : 0,
    reason,
  });
}

function backoff(delayMs: number, crashes: number): number {
  if (crashes <= CRASHES_WITHOUT_BACKOFF) return delayMs;
  const base = Math.max(delayMs, BACKOFF_BASE_MS);
  const grown = base * 2 ** Math.min(crashes - CRASHES_WITHOUT_BACKOFF, 30);
  return Math.max(base, Math.min(grown, BACKOFF_DELAY_MAX_MS));
}

function describe(restarts: number, crashes: number, waitMs: number, backedOff: boolean): string {
  const text = `restart ${restarts} after ${formatDuration(waitMs * NS_PER_MS)}`;
  return backedOff ? `${text}: back-off, ${crashes} quick failures in a row` : text;
}
