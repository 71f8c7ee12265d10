import { timeAsId } from "../../lib/timeline.ts";
import { failedPrecondition, invalid, type SwarmError } from "../../lib/errors.ts";
import { isWaiting, progressText } from "../../model/release.ts";
import { make } from "../../proto/codec.ts";
import {
  SteerUpdateRequestAction,
  UpdateStatusObstacle,
  UpdateStatusState,
  type ReleaseProgress,
  type Service,
  type UpdateStatus,
} from "../../proto/generated.ts";
import { withStopOf } from "../../model/stopped.ts";
import { rollbackTo } from "../../model/site-protection.ts";

const { UPDATING, PAUSED, ROLLBACK_STARTED, ROLLBACK_PAUSED } = UpdateStatusState;

/** The update or rollback that a user continues, pauses or aborts. */
interface Steering {
  readonly service: Service;
  readonly status: UpdateStatus;
  readonly nowMs: number;
}

/**
 * Continues, pauses or aborts the update or rollback of `service`.
 * @throws SwarmError `failed-precondition` with the update's current state, `invalid`
 */
export function steered(
  service: Service,
  action: SteerUpdateRequestAction,
  nowMs: number,
): Service {
  // The user now determines the state, so clear the recorded obstacle. The orchestrator records it again if it still
  // exists.
  const status = service.updateStatus && {
    ...service.updateStatus,
    obstacle: UpdateStatusObstacle.NONE,
    hasConverged: false,
  };
  const states: readonly UpdateStatusState[] = [
    UPDATING,
    PAUSED,
    ROLLBACK_STARTED,
    ROLLBACK_PAUSED,
  ];
  if (!status || !states.includes(status.state))
    throw refusal(service, "has no update in progress");
  const steering = { service, status, nowMs };
  switch (action) {
    case SteerUpdateRequestAction.CONTINUE:
      return { ...service, updateStatus: continued(steering) };
    case SteerUpdateRequestAction.PAUSE:
      return { ...service, updateStatus: paused(steering) };
    case SteerUpdateRequestAction.ABORT:
      return aborted(steering);
    default:
      throw invalid(`unknown action ${String(action)}`);
  }
}

function refusal({ spec, id }: Service, text: string): SwarmError {
  return failedPrecondition(`service ${spec?.annotations?.name ?? id} ${text}`);
}

/**
 * Ends a wait or a pause between the steps of an update. After a failure or a manual pause, the update resumes where it
 * was: earlier failures no longer count, and its deadline restarts.
 */
function continued({ service, status, nowMs }: Steering): UpdateStatus {
  const { release } = status;
  const steps = service.spec?.release?.steps ?? [];
  if (isWaiting(service) && release) {
    const step = release.step + 1;
    const next = make("ReleaseProgress", { step, stepSinceMs: nowMs });
    return goesOn(status, progressText(steps, step), next);
  }
  if (status.state === UPDATING) {
    const step = release && steps[release.step];
    if (step?.action !== "pauseNs" || release?.gatesSinceMs !== 0)
      throw refusal(service, "is being updated and does not wait");
    // Ends the pause by moving its start to the epoch, so that it has expired on any clock.
    return { ...status, release: release && { ...release, stepSinceMs: 0 } };
  }
  if (status.state === ROLLBACK_STARTED) throw refusal(service, "is being rolled back already");
  const isRollback = status.state === ROLLBACK_PAUSED;
  const message = isRollback
    ? "rollback continued by a user"
    : progressText(steps, release?.step ?? 0);
  const next = release && { ...release, gatesSinceMs: 0, waits: false };
  return {
    ...goesOn(status, message, next),
    state: isRollback ? ROLLBACK_STARTED : UPDATING,
    // Tasks refer to their update by its start time, so those of the previous attempt no longer count.
    startedAtMs: timeAsId(status.startedAtMs, nowMs),
  };
}

function goesOn(
  status: UpdateStatus,
  message: string,
  release: ReleaseProgress | null,
): UpdateStatus {
  return { ...status, state: UPDATING, message, release };
}

function paused({ service, status }: Steering): UpdateStatus {
  if (status.state === UPDATING)
    return { ...status, state: PAUSED, message: "update paused by a user" };
  if (status.state === ROLLBACK_STARTED)
    return { ...status, state: ROLLBACK_PAUSED, message: "rollback paused by a user" };
  throw refusal(service, `is paused already: ${status.message}`);
}

/** Restores the last good spec, as after a failure. The aborted one does not become the previous spec. */
function aborted({ service, status, nowMs }: Steering): Service {
  if (status.state === ROLLBACK_STARTED || status.state === ROLLBACK_PAUSED)
    throw refusal(
      service,
      "is being rolled back: a rollback cannot be aborted, only paused or continued",
    );
  if (!service.previousSpec) throw refusal(service, "has no previous spec to go back to");
  const { spec, ...remembered } = rollbackTo(service.previousSpec, service);
  return {
    ...service,
    spec: withStopOf(spec, service.spec),
    ...remembered,
    specVersion: service.previousSpecVersion,
    previousSpec: null,
    previousSpecVersion: null,
    updateStatus: make("UpdateStatus", {
      state: ROLLBACK_STARTED,
      startedAtMs: timeAsId(status.startedAtMs, nowMs),
      message: "update aborted by a user",
    }),
  };
}
