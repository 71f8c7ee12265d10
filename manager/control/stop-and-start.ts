/** Updates a service's update status and start count when a user stops or starts it. */
import { timeAsId } from "../../lib/timeline.ts";
import { withoutStop } from "../../model/stopped.ts";
import { isUpdating } from "../../model/update-options.ts";
import { codec } from "../../proto/codec.ts";
import {
  UpdateStatusState,
  type Service,
  type ServiceSpec,
  type UpdateStatus,
} from "../../proto/generated.ts";

function encoded(spec: ServiceSpec): Buffer {
  return Buffer.from(codec("ServiceSpec").encode(withoutStop(spec)));
}

/**
 * Whether `after` only stops or starts the service. That is not a new release, so the rollback target and the update
 * status are kept.
 */
export function differsOnlyInStop(before: ServiceSpec | null, after: ServiceSpec): boolean {
  if (!before || !(before.stopped || after.stopped)) return false;
  return encoded(before).equals(encoded(after));
}

/**
 * Marks a running rollback as older than the user's change, so that clients do not report it as a rollback of that
 * change.
 */
export function withChangeNoted(status: UpdateStatus | null): UpdateStatus | null {
  const isBack = status?.state === UpdateStatusState.ROLLBACK_STARTED;
  return isBack ? { ...status, isChangedSince: true } : status;
}

/**
 * Resumes an update after a start. Its deadlines restart, so the time while stopped does not count, and the new tasks
 * are monitored from the beginning.
 */
function continued(status: UpdateStatus, nowMs: number): UpdateStatus {
  const release = status.release && { ...status.release, stepSinceMs: nowMs, gatesSinceMs: 0 };
  return { ...status, startedAtMs: timeAsId(status.startedAtMs, nowMs), release };
}

/** Completes an update that had already converged. It was only monitoring the tasks that the stop now ends. */
function finished(status: UpdateStatus, nowMs: number): UpdateStatus {
  const isBack = status.state === UpdateStatusState.ROLLBACK_STARTED;
  return {
    ...status,
    state: isBack ? UpdateStatusState.ROLLBACK_COMPLETED : UpdateStatusState.COMPLETED,
    message: `${isBack ? "rollback" : "update"} completed`,
    completedAtMs: nowMs,
    hasConverged: false,
  };
}

/** `service` with its update status adjusted if its spec stops or starts `stored`. A start also increments `starts`. */
export function withStopNoted(service: Service, stored: Service, nowMs: number): Service {
  if (service.spec?.stopped === stored.spec?.stopped) return service;
  const status = isUpdating(service) ? service.updateStatus : null;
  if (service.spec?.stopped) {
    const updateStatus = status?.hasConverged ? finished(status, nowMs) : service.updateStatus;
    return { ...service, updateStatus };
  }
  // Drop the status of a completed update, which clients would mistake for the result of the start.
  const open = service.updateStatus?.completedAtMs ? null : service.updateStatus;
  const updateStatus = status ? withChangeNoted(continued(status, nowMs)) : open;
  const lastStopTimeoutNs = stored.spec?.stopTimeoutNs ?? null;
  return { ...service, updateStatus, starts: stored.starts + 1, lastStopTimeoutNs };
}
