import { NS_PER_MS } from "../lib/units.ts";
import { DEFAULTS } from "../lib/defaults.ts";
import {
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  UpdateStatusState,
  type Service,
} from "../proto/generated.ts";
import { releaseOf } from "./release.ts";

/** How the running update, or rollback, of a service proceeds. */
export interface UpdateOptions {
  /** Slots updated at the same time; Infinity = all. */
  readonly parallelism: number;
  readonly delayMs: number;
  readonly failureAction: UpdateConfigFailureAction;
  readonly monitorMs: number;
  /** How long after its start the end of a new task counts as a failure of the update. */
  readonly failureWindowMs: number;
  /** 0…1 */
  readonly maxFailureRatio: number;
  readonly startFirst: boolean;
  /** How long a new task may take to run before it counts as failed. */
  readonly deadlineMs: number;
}

/** Whether the service is being rolled back to its previous specification. */
export function isRollback(service: Service): boolean {
  return service.updateStatus?.state === UpdateStatusState.ROLLBACK_STARTED;
}

/** Whether an update or a rollback is under way, and not paused. */
export function isUpdating(service: Service): boolean {
  return service.updateStatus?.state === UpdateStatusState.UPDATING || isRollback(service);
}

/**
 * The options in force, with swarm mode's defaults: those of the rollback during one, otherwise those of the
 * update.
 */
export function updateOptions(service: Service): UpdateOptions {
  const { update, rollback } = service.spec ?? { update: null, rollback: null };
  const config = isRollback(service) ? rollback : update;
  const parallelism = config ? config.parallelism : 1;
  const monitorMs = config?.monitorNs
    ? config.monitorNs.value / NS_PER_MS
    : DEFAULTS.updateMonitorMs;
  // The first tasks of a stepwise release are monitored until it ends, which is the purpose of the steps.
  const isInSteps = (releaseOf(service)?.release.steps.length ?? 0) > 0;
  return {
    parallelism: parallelism === 0 ? Infinity : parallelism,
    delayMs: (config?.delayNs ?? 0) / NS_PER_MS,
    failureAction: config?.failureAction ?? UpdateConfigFailureAction.PAUSE,
    monitorMs,
    failureWindowMs: isInSteps ? Infinity : monitorMs,
    maxFailureRatio: config?.maxFailureRatio ?? 0,
    startFirst: config?.order === UpdateConfigOrder.START_FIRST,
    deadlineMs: config?.progressDeadlineNs
      ? config.progressDeadlineNs.value / NS_PER_MS
      : DEFAULTS.updateDeadlineMs,
  };
}
