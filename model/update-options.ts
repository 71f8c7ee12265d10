import { NS_PER_MS } from "../lib/units.ts";
import { DEFAULTS } from "../contract/defaults.ts";
import {
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  UpdateStatusState,
  type Probe,
  type Service,
  type TaskSpec,
} from "../proto/generated.ts";
import { isWaiting, releaseOf } from "./release.ts";
import { workloadOf } from "./workload.ts";

/** How the running update, or rollback, of a service proceeds. */
export interface UpdateOptions {
  /** Slots updated at the same time; Infinity = all. */
  readonly parallelism: number;
  readonly delayMs: number;
  readonly failureAction: UpdateConfigFailureAction;
  readonly monitorMs: number;
  /** The part of the default monitor period that is for probes and health checks. */
  readonly checksMs: number;
  /** Whether other slots follow only when a first new task serves, and has done so for `firstWatchMs`. */
  readonly triesFirst: boolean;
  /** How long the first new task is watched before other slots follow; 0 = not at all. */
  readonly firstWatchMs: number;
  /** How long after its start the end of a new task counts as a failure of the update. */
  readonly failureWindowMs: number;
  /** 0…1 */
  readonly maxFailureRatio: number;
  readonly startFirst: boolean;
  /** How long a new task may take to run before it counts as failed. */
  readonly deadlineMs: number;
}

export function isRollback(service: Service): boolean {
  return service.updateStatus?.state === UpdateStatusState.ROLLBACK_STARTED;
}

/**
 * Whether a failure or a user has paused the update or rollback, as opposed to a planned `wait` step of an update in
 * steps.
 */
export function isHalted(service: Service): boolean {
  const state = service.updateStatus?.state;
  const isPaused = state === UpdateStatusState.PAUSED && !isWaiting(service);
  return isPaused || state === UpdateStatusState.ROLLBACK_PAUSED;
}

/** Whether an update or a rollback is under way, and not paused. */
export function isUpdating(service: Service): boolean {
  return service.updateStatus?.state === UpdateStatusState.UPDATING || isRollback(service);
}

type Check = Pick<Probe, "intervalNs" | "timeoutNs" | "retries">;

/** How long a check takes to give up on a program that no longer answers. */
function failureMs(check: Check, intervalMs: number, timeoutMs: number, retries: number): number {
  const attemptMs =
    (check.intervalNs / NS_PER_MS || intervalMs) + (check.timeoutNs / NS_PER_MS || timeoutMs);
  return (check.retries || retries) * attemptMs;
}

/** How long the slowest probe or health check of a running task takes to fail; 0 without any. */
function checksFailWithinMs(spec: TaskSpec | null | undefined): number {
  const { probeIntervalMs, probeTimeoutMs, probeRetries } = DEFAULTS;
  const { healthIntervalMs, healthTimeoutMs, healthRetries } = DEFAULTS;
  const times = [0];
  for (const probe of [spec?.readiness, spec?.liveness])
    if (probe) times.push(failureMs(probe, probeIntervalMs, probeTimeoutMs, probeRetries));
  const health = workloadOf(spec)?.healthcheck;
  if (health && health.test[0] !== "NONE")
    times.push(failureMs(health, healthIntervalMs, healthTimeoutMs, healthRetries));
  // Without a readiness probe, a task runs before the start period of its liveness probe is over.
  const startMs = spec?.readiness ? 0 : (spec?.liveness?.startPeriodNs ?? 0) / NS_PER_MS;
  return startMs + Math.max(...times);
}

/**
 * The options in force, with swarm mode's defaults: those of the rollback during one, otherwise those of the
 * update.
 */
export function updateOptions(service: Service): UpdateOptions {
  const { update, rollback } = service.spec ?? { update: null, rollback: null };
  const config = isRollback(service) ? rollback : update;
  const parallelism = config ? config.parallelism : 1;
  const setMs = config?.monitorNs ? config.monitorNs.value / NS_PER_MS : undefined;
  // Treat the default value like an unset one: Docker's client sends it whenever a user sets any other option of
  // updates.
  const isDefault = setMs === undefined || setMs === DEFAULTS.updateMonitorMs;
  const checksMs = isDefault && !isRollback(service) ? checksFailWithinMs(service.spec?.task) : 0;
  const monitorMs = (setMs ?? DEFAULTS.updateMonitorMs) + checksMs;
  // The first task is not monitored alone in a rollback, which returns to a spec that worked, or with parallelism 0,
  // which is for releases that cannot run side by side.
  const watchesFirst = !isRollback(service) && parallelism !== 0;
  // The first tasks of a stepwise release are monitored until it ends, which is the purpose of the steps.
  const isInSteps = (releaseOf(service)?.release.steps.length ?? 0) > 0;
  return {
    parallelism: parallelism === 0 ? Infinity : parallelism,
    delayMs: (config?.delayNs ?? 0) / NS_PER_MS,
    failureAction: config?.failureAction ?? UpdateConfigFailureAction.PAUSE,
    monitorMs,
    checksMs,
    triesFirst: watchesFirst && Boolean(setMs || service.spec?.minAvailable),
    firstWatchMs: watchesFirst ? (setMs ?? 0) : 0,
    failureWindowMs: isInSteps ? Infinity : monitorMs,
    maxFailureRatio: config?.maxFailureRatio ?? 0,
    startFirst: config?.order === UpdateConfigOrder.START_FIRST,
    deadlineMs: config?.progressDeadlineNs
      ? config.progressDeadlineNs.value / NS_PER_MS
      : DEFAULTS.updateDeadlineMs,
  };
}
