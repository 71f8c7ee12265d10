import { isDeepStrictEqual } from "node:util";
import { failedPrecondition, invalid, SwarmError } from "../../lib/errors.ts";
import { awaitsSteps } from "../../model/pre-start.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskState,
  UpdateStatusState,
  type JobStatus,
  type Service,
  type ServiceSpec,
  type UpdateStatus,
  type Version,
} from "../../proto/generated.ts";
import { versionOf } from "../store/table.ts";
import type { StoreView } from "../store/tables.ts";
import { asksTheSame, upToDate } from "../../model/up-to-date.ts";
import { withoutNewEmptySections } from "../../model/empty-sections.ts";
import { withUserScale } from "./user-scale.ts";
import { isJob, registryAuthOf, withRegistryAuth } from "../../model/workload.ts";
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import { ownerOf, withLabel } from "../../model/owner.ts";
import { newestOf } from "../../model/newest-task.ts";
import { withoutStop, withStopOf } from "../../model/stopped.ts";
import { hasStarted } from "../../model/data/volume-use.ts";
import { endedProtectionAfter, rollbackTo } from "../../model/site-protection.ts";
import { differsOnlyInStop, withChangeNoted, withStopNoted } from "./stop-and-start.ts";

/** The initial status of a job. A job with a schedule has not run yet. */
export function firstJobStatus(spec: ServiceSpec, nowMs: number): JobStatus | null {
  if (!isJob(spec)) return null;
  const lastExecutionMs = spec.schedule ? 0 : nowMs;
  return make("JobStatus", { jobIteration: { index: 0 }, lastExecutionMs });
}

/**
 * The spec version of a new service: the version of the state it was created from. It is never 0, which means no
 * version, and is smaller than the version that the service gets when it is stored.
 */
export function firstSpecVersion(stateVersion: number): Version {
  return make("Version", { index: Math.max(1, stateVersion) });
}

/** Whether `spec` forces new tasks even if nothing else changes, as `docker service update --force` does. */
function isForced(service: Service, spec: ServiceSpec): boolean {
  return (spec.task?.forceUpdate ?? 0) > (service.spec?.task?.forceUpdate ?? 0);
}

/** An update starts a new run of a job. One with a schedule runs only if the update is forced. */
function nextJobStatus(service: Service, spec: ServiceSpec, nowMs: number): JobStatus | null {
  if (!isJob(spec)) return null;
  if (spec.schedule && !isForced(service, spec))
    return service.jobStatus ?? firstJobStatus(spec, nowMs);
  const index = (service.jobStatus?.jobIteration?.index ?? 0) + 1;
  return make("JobStatus", { jobIteration: { index }, lastExecutionMs: nowMs });
}

function checkIdentity(service: Service, spec: ServiceSpec): void {
  if (service.stepOf !== "")
    throw failedPrecondition(
      `this job runs an init step of service ${service.stepOf}: update that service, or remove the job to cancel the step`,
    );
  if (service.spec?.annotations?.name !== spec.annotations?.name)
    throw new SwarmError("unimplemented", "renaming services is not supported");
  if (service.spec?.mode !== spec.mode)
    throw new SwarmError("unimplemented", "service mode change is not allowed");
}

/** `spec` with the registry credentials of `from`, unless it has its own. */
function carryRegistryAuth(spec: ServiceSpec, from: ServiceSpec | null): ServiceSpec {
  if (registryAuthOf(spec.task) !== "") return spec;
  const task = withRegistryAuth(spec.task, registryAuthOf(from?.task));
  return task === spec.task ? spec : { ...spec, task };
}

function noPreviousSpec(service: Service): SwarmError {
  const details = { reason: "no-previous-spec" } as const;
  return failedPrecondition(`service ${service.id} does not have a previous spec`, { details });
}

export interface ServiceUpdateOptions {
  readonly nowMs: number;
  readonly registryAuthFromPrevious: boolean;
  /**
   * Whether the current spec is a valid rollback target ({@link isProven}). If not, the previous spec stays the
   * rollback target.
   */
  readonly isProven: boolean;
}

/**
 * States of an update whose spec has not been shown to work, or has failed. A rollback in progress is excluded: its
 * target is a spec that worked, or that a user preferred to the one now stored as previous.
 */
const UNPROVEN: ReadonlySet<UpdateStatusState> = new Set([
  UpdateStatusState.UPDATING,
  UpdateStatusState.PAUSED,
  UpdateStatusState.ROLLBACK_PAUSED,
]);

/**
 * Whether the service's current spec is a valid rollback target. A spec that is still being rolled out, or whose update
 * was paused, is not: the previous spec remains the rollback target, whatever else is changed in the meantime.
 */
export function isProven(service: Service, view: StoreView): boolean {
  if (!service.spec || !service.previousSpec || isJob(service.spec)) return true;
  if (awaitsSteps(service)) return false;
  const { updateStatus: status } = service;
  if (status) return !UNPROVEN.has(status.state) || status.hasConverged;
  // While tasks of an earlier spec remain, the update planner has not processed the last update yet.
  const isCurrent = upToDate(() => view);
  if (service.spec.stopped) {
    const last = newestOf([...view.task.by("service", service.id)], hasStarted);
    return !last || isCurrent(last);
  }
  for (const task of view.task.by("service", service.id))
    if (task.desiredState <= TaskState.RUNNING && !isCurrent(task)) return false;
  return true;
}

/** The services that keep an object from being removed. */
export interface Users {
  /** Services whose current spec uses it. */
  readonly now: readonly Service[];
  /** Services that may have to roll back to it, because their current spec is not proven yet. */
  readonly rollback: readonly Service[];
}

export function usersOf(view: StoreView, isUsed: (spec: ServiceSpec | null) => boolean): Users {
  const now: Service[] = [];
  const rollback: Service[] = [];
  for (const service of view.service.all()) {
    if (isUsed(service.spec)) now.push(service);
    else if (isUsed(service.previousSpec) && !isProven(service, view)) rollback.push(service);
  }
  return { now, rollback };
}

/**
 * The service with a new spec. The new spec version is the service's version before the update. That is larger than
 * any earlier spec version, known before the commit, and unique for this service, which suffices because spec
 * versions are only compared with each other for equality.
 */
export function updatedService(
  service: Service,
  wanted: ServiceSpec,
  options: ServiceUpdateOptions,
): Service {
  checkIdentity(service, wanted);
  if (options.registryAuthFromPrevious && !service.previousSpec) throw noPreviousSpec(service);
  const authSource = options.registryAuthFromPrevious ? service.previousSpec : service.spec;
  const { spec: asked, loadScale } = withUserScale(wanted, service);
  const spec = carryRegistryAuth(withoutNewEmptySections(asked, service.spec), authSource);
  if (differsOnlyInStop(service.spec, spec)) {
    const jobStatus = spec.stopped
      ? service.jobStatus
      : nextJobStatus(service, spec, options.nowMs);
    return withStopNoted({ ...service, spec, loadScale, jobStatus }, service, options.nowMs);
  }
  const previous = options.isProven ? service.spec : service.previousSpec;
  const updated: Service = {
    ...service,
    spec,
    specVersion: make("Version", { index: versionOf(service) }),
    loadScale,
    endedProtection: endedProtectionAfter(service, spec),
    // The previous spec gets the new team label, so that a rollback does not change the owner.
    previousSpec: previous && withLabel(withoutStop(previous), TEAM_LABEL, ownerOf(spec)),
    ...(options.isProven && { previousSpecVersion: service.specVersion }),
    updateStatus: staysUnderWay(service, spec) ? withChangeNoted(service.updateStatus) : null,
    jobStatus: nextJobStatus(service, spec, options.nowMs),
  };
  return withStopNoted(updated, service, options.nowMs);
}

/** The stopped service after its start. */
export function startedService(service: Service, nowMs: number): Service {
  if (!service.spec?.stopped) throw invalid("startAgain needs a spec with the label skep.stopped");
  const spec = withoutStop(service.spec);
  const jobStatus = nextJobStatus(service, spec, nowMs);
  return withStopNoted({ ...service, spec, jobStatus }, service, nowMs);
}

/**
 * Whether an update continues although the service gets the new spec `wanted`. A change of labels or replicas does not
 * end it: it is still monitored, and rolled back if it fails. A paused release (an update in steps, with gates that
 * check it) stays paused. If its steps, gates or deadline change, it restarts and keeps the tasks already replaced.
 */
function staysUnderWay({ spec, updateStatus }: Service, wanted: ServiceSpec): boolean {
  if (!spec || !updateStatus || !asksTheSame(spec, wanted)) return false;
  if (updateStatus.state === UpdateStatusState.ROLLBACK_STARTED) return true;
  const runs = updateStatus.state === UpdateStatusState.UPDATING;
  const isHalted = updateStatus.state === UpdateStatusState.PAUSED && updateStatus.release !== null;
  return (runs || isHalted) && isDeepStrictEqual(spec.release, wanted.release);
}

/**
 * The service with its spec and previous spec exchanged. The spec versions are exchanged too, so that tasks which
 * still run the previous spec are up to date immediately.
 */
export function rolledBackService(service: Service, nowMs: number): Service {
  const { previousSpec } = service;
  if (!previousSpec) throw noPreviousSpec(service);
  const { spec, ...remembered } = rollbackTo(previousSpec, service);
  return {
    ...service,
    spec: withStopOf(spec, service.spec),
    ...remembered,
    specVersion: service.previousSpecVersion,
    previousSpec: service.spec && withoutStop(service.spec),
    previousSpecVersion: service.specVersion,
    updateStatus: isJob(previousSpec) ? null : rollbackStatus(nowMs),
    jobStatus: nextJobStatus(service, previousSpec, nowMs),
  };
}

/** Rolls back to an older spec. It gets the current registry credentials, because revisions do not contain any. */
export function planRollbackTo(service: Service, wanted: ServiceSpec, nowMs: number): Service {
  const previousSpec = carryRegistryAuth(
    withLabel(wanted, TEAM_LABEL, ownerOf(service.spec)),
    service.spec,
  );
  const previousSpecVersion = make("Version", { index: versionOf(service) });
  return rolledBackService({ ...service, previousSpec, previousSpecVersion }, nowMs);
}

/** The status of a rollback that the update planner carries out. Jobs have none: they run again immediately. */
function rollbackStatus(nowMs: number): UpdateStatus {
  return make("UpdateStatus", {
    state: UpdateStatusState.ROLLBACK_STARTED,
    startedAtMs: nowMs,
    message: "manually requested rollback",
  });
}
