/** What stopping and starting change in a service, beside its spec. */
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

/** Whether `after` only stops or starts the service. That is no release, so its rollback target and its update stay. */
export function differsOnlyInStop(before: ServiceSpec | null, after: ServiceSpec): boolean {
  if (!before || !(before.stopped || after.stopped)) return false;
  return encoded(before).equals(encoded(after));
}

/** The status of an update that outlasts a user's change. Clients would take its rollback for that of the change. */
export function withChangeNoted(status: UpdateStatus | null): UpdateStatus | null {
  const isBack = status?.state === UpdateStatusState.ROLLBACK_STARTED;
  return isBack ? { ...status, isChangedSince: true } : status;
}

/** The time of the stop counts towards no deadline, and the tasks that start now are watched from the beginning. */
function continued(status: UpdateStatus, nowMs: number): UpdateStatus {
  const release = status.release && { ...status.release, stepSinceMs: nowMs, gatesSinceMs: 0 };
  return { ...status, startedAtMs: timeAsId(status.startedAtMs, nowMs), release };
}

/** An update that has reported its success was only watching the tasks that now end. */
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

/** `service` with what follows if its spec stops or starts `stored`. */
export function withStopNoted(service: Service, stored: Service, nowMs: number): Service {
  if (service.spec?.stopped === stored.spec?.stopped) return service;
  const status = isUpdating(service) ? service.updateStatus : null;
  if (service.spec?.stopped) {
    const updateStatus = status?.hasConverged ? finished(status, nowMs) : service.updateStatus;
    return { ...service, updateStatus };
  }
  // Clients would take the result of an earlier update for that of the start.
  const open = service.updateStatus?.completedAtMs ? null : service.updateStatus;
  const updateStatus = status ? withChangeNoted(continued(status, nowMs)) : open;
  const lastStopTimeoutNs = stored.spec?.stopTimeoutNs ?? null;
  return { ...service, updateStatus, starts: stored.starts + 1, lastStopTimeoutNs };
}
