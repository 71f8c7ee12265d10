import { fingerprintsOf } from "../../model/fingerprint.ts";
import type { ServiceIntent } from "../../contract/api/intent-types.ts";
import { parseBackupId, setIdOf } from "../../contract/backup-id.ts";
import { stepName } from "../../contract/api/extra-containers.ts";
import { countsText } from "../../contract/kept-backups.ts";
import { importedCompletions } from "../../model/imported.ts";
import { stepJobName } from "../../model/pre-start.ts";
import { isWaiting, releaseOf } from "../../model/release.ts";
import { scaledSpec } from "../../model/scale.ts";
import {
  type BackupCoverage,
  type BackupKeepers,
  UpdateStatusState,
  type Imported,
  type Service,
  type ServiceTaskCounts,
  UpdateStatusObstacle,
} from "../../proto/generated.ts";
import type { JsonObject } from "../json-object.ts";
import { metaJson, optional, some, timeText, type Docker } from "./common.ts";
import { waitJson } from "./forecast.ts";
import { endpointJson } from "./endpoint.ts";
import { DEPENDENCY_CONDITION } from "../../contract/options/values.ts";
import { Names } from "./names.ts";
import { serviceSpecJson } from "./service-spec.ts";

export const UPDATE_STATES = new Names<UpdateStatusState>("UpdateStatus", {
  updating: UpdateStatusState.UPDATING,
  paused: UpdateStatusState.PAUSED,
  completed: UpdateStatusState.COMPLETED,
  rollback_started: UpdateStatusState.ROLLBACK_STARTED,
  rollback_paused: UpdateStatusState.ROLLBACK_PAUSED,
  rollback_completed: UpdateStatusState.ROLLBACK_COMPLETED,
});

function releaseJson(service: Service): Docker.ReleaseStatus | undefined {
  const running = releaseOf(service);
  if (!running) return undefined;
  const { release, progress } = running;
  const step = release.steps[progress.step];
  const work = step?.action === "pauseNs" ? "pause" : "tasks";
  const phase = progress.gatesSinceMs > 0 ? "gates" : work;
  return {
    Step: progress.step + 1,
    Steps: release.steps.length,
    Phase: isWaiting(service) ? "wait" : phase,
  };
}

function updateStatusJson(service: Service): Docker.Service["UpdateStatus"] {
  const status = service.updateStatus;
  if (!status) return undefined;
  return {
    State: some(UPDATE_STATES.word(status.state)),
    StartedAt: status.startedAtMs === 0 ? undefined : timeText(status.startedAtMs),
    CompletedAt: status.completedAtMs === 0 ? undefined : timeText(status.completedAtMs),
    Message: some(status.message),
    Release: releaseJson(service),
    HeldByDependency: status.obstacle === UpdateStatusObstacle.DEPENDENCY || undefined,
    HasConverged: status.hasConverged || undefined,
    Failure: some(status.failure),
    FailedTaskID: some(status.failedTaskId),
    ChangedSince: status.isChangedSince || undefined,
  };
}

function jobStatusJson(service: Service): Docker.Service["JobStatus"] {
  const status = service.jobStatus;
  if (!status) return undefined;
  return {
    JobIteration: { Index: some(status.jobIteration?.index ?? 0) },
    LastExecution: timeText(status.lastExecutionMs),
    Completions: importedCompletions(service),
  };
}

function coverageJson(coverage: BackupCoverage | null): Docker.Service["BackupCoverage"] {
  if (!coverage) return undefined;
  const { before, after, graceEndsAtMs = 0 } = coverage.lowered ?? {};
  return {
    Schedule: coverage.swarmRule?.cron,
    TimeZone: some(coverage.swarmRule?.timeZone ?? ""),
    IsDefault: coverage.isDefault || undefined,
    FirstDueAt: coverage.firstDueAtMs === 0 ? undefined : timeText(coverage.firstDueAtMs),
    SavedWith: some(coverage.savedWith),
    ImageVolumes: some(coverage.imageVolumes),
    RemoteVolumes: some(coverage.remoteVolumes),
    DisposableVolumes: some(coverage.disposableVolumes),
    Lowered:
      before && after
        ? {
            Before: countsText(before),
            After: countsText(after),
            GraceEndsAt: timeText(graceEndsAtMs),
          }
        : undefined,
  };
}

function latestSetName({ backupId }: Pick<BackupKeepers, "backupId">): string {
  const name = parseBackupId(backupId);
  return name ? setIdOf(name) : backupId;
}

/** The nodes that store the backup set (one backup of all volumes of a replica) without known damage. */
function soundNodeIds(kept: BackupKeepers, { backupDamage }: Service): readonly string[] {
  const damaged = backupDamage?.copies.filter((one) => latestSetName(one) === latestSetName(kept));
  return kept.nodeIds.filter((id) => !damaged?.some(({ nodeId }) => nodeId === id));
}

function backupStatusJson(service: Service): Docker.Service["BackupStatus"] {
  const { backupStatus: status } = service;
  if (!status) return undefined;
  const LastSuccessAt = status.madeAtMs === 0 ? undefined : timeText(status.madeAtMs);
  return {
    TriedAt: timeText(status.triedAtMs),
    LastSuccessAt,
    Error: some(status.error),
    Warning: some(status.warning),
    IsOverDefaultLimit: status.isOverDefaultLimit || undefined,
    NotCopied: some(status.notCopied),
    Keepers: some(Object.values(status.keepers).map((kept) => soundNodeIds(kept, service))),
    LatestSets: some(Object.values(status.keepers).map(latestSetName)),
  };
}

/**
 * The backup status of a service without a schedule: the backup sets that were made still exist and are shown, but
 * errors and warnings are left out.
 */
function unscheduledStatusJson(
  service: Service,
  coverage: BackupCoverage | null,
): Docker.Service["BackupStatus"] {
  const status = backupStatusJson(service);
  if (!status?.LastSuccessAt || coverage?.swarmRule || service.spec?.needsNoBackup)
    return undefined;
  const { TriedAt, LastSuccessAt, Keepers, LatestSets } = status;
  return { TriedAt, LastSuccessAt, Keepers, LatestSets };
}

/** Describes the damage to the service's backups for as long as a damaged copy is recorded. */
function backupDamageText(
  { backupDamage: damage, backupStatus }: Service,
  makesSets: boolean,
): string | undefined {
  if (!damage) return undefined;
  if (damage.copies.length > 0) return damage.text;
  // Skep 0.6.0 recorded damage without naming the copy. Such damage counts until the next backup.
  return makesSets && damage.backupAtMs === (backupStatus?.madeAtMs ?? 0) ? damage.text : undefined;
}

function drillStatusJson({ spec, drillStatus: status }: Service): Docker.Service["DrillStatus"] {
  if (!status) return undefined;
  const FailedSets = some(status.failedSets);
  if (status.check !== spec?.volumeBackup?.check) return FailedSets && { FailedSets };
  const { dueSinceMs, passedAtMs, failure } = status;
  return {
    DueSince: dueSinceMs === 0 ? undefined : timeText(dueSinceMs),
    Error: some(status.error),
    PassedAt: passedAtMs === 0 ? undefined : timeText(passedAtMs),
    PassedSets: some(status.passedSets),
    FailedSets,
    WasOffsite: status.wasOffsite || undefined,
    OffsiteFailure: some(status.offsiteFailure),
    Failure: failure
      ? {
          Set: failure.set,
          At: timeText(failure.atMs),
          Reason: failure.reason,
          ExitCode: some(failure.exitCode),
          Output: some(failure.output),
        }
      : undefined,
  };
}

function preStartJson(service: Service): Docker.Service["PreStart"] {
  const status = service.preStart;
  if (!status?.jobId) return undefined;
  const Step = stepName(status.done);
  return { Step, Job: stepJobName(service, Step, status.jobId), Error: some(status.error) };
}

function countsJson(counts: ServiceTaskCounts | undefined): Docker.Service["ServiceStatus"] {
  if (!counts) return undefined;
  return {
    RunningTasks: counts.running,
    NotReadyTasks: some(counts.notReady),
    DesiredTasks: counts.desired,
    CompletedTasks: counts.completed,
    UnguardedShares: some(counts.unguardedShares),
    DividedDirectories: some(
      counts.dividedDirectories.map(({ path, slot, nodeId, hostname }) => ({
        Path: path,
        Slot: slot,
        Node: hostname || nodeId,
      })),
    ),
    Waits: some(counts.waits.map(waitJson)),
    WaitsForImageVolumes: some(counts.waitsForImageVolumes),
    SharedNodeID: counts.sharedNodeId || undefined,
    CommonShares: some(counts.commonShares),
    Dependencies: some(
      counts.dependencies.map(({ dependency, met }): Docker.DependencyStatus => ({
        Service: dependency?.serviceName ?? "",
        Condition: DEPENDENCY_CONDITION.format(
          dependency?.condition ?? 0,
        ) as Docker.DependencyStatus["Condition"],
        Met: met,
      })),
    ),
  };
}

function intentJson({ intent }: Service): Docker.Service["Intent"] {
  if (!intent) return undefined;
  const { id: ID, action: Action, phase: Phase, error, warning } = intent;
  return { ID, Action, Phase, Error: some(error), Warning: some(warning) } as ServiceIntent;
}

/** A service as `GET /services/{id}` prints it. `counts` adds the fields of a list with `status=true`. */
export function serviceJson(
  service: Service,
  counts?: ServiceTaskCounts,
  coverage: BackupCoverage | null = null,
): Docker.Service {
  const spec = scaledSpec(service);
  const makesSets =
    spec?.volumeBackup || coverage?.savedWith.includes(spec?.annotations?.name ?? "");
  const setAtMs = makesSets ? (coverage?.setAtMs ?? service.backupScheduleSetAtMs) : 0;
  return {
    ID: service.id,
    ...metaJson(service.meta),
    Spec: spec ? serviceSpecJson(spec) : { TaskTemplate: {} },
    PreviousSpec: service.previousSpec ? serviceSpecJson(service.previousSpec) : undefined,
    Endpoint: endpointJson(service.endpoint, Boolean(service.spec?.endpoint)),
    UpdateStatus: updateStatusJson(service),
    ServiceStatus: countsJson(counts),
    JobStatus: jobStatusJson(service),
    PreStart: preStartJson(service),
    StepOf: some(service.stepOf),
    Intent: intentJson(service),
    Fingerprints: counts && fingerprintsJson(service),
    BackupScheduleSetAt: setAtMs === 0 ? undefined : timeText(setAtMs),
    BackupCoverage: coverageJson(coverage),
    BackupStatus: makesSets ? backupStatusJson(service) : unscheduledStatusJson(service, coverage),
    BackupDamage: backupDamageText(service, Boolean(makesSets)),
    DrillStatus: drillStatusJson(service),
    HeldSlots: some(service.holds.map(({ slot }) => slot)),
    HalfRestoredSlots: some(service.holds.filter((one) => one.isPinned).map(({ slot }) => slot)),
  };
}

function fingerprintsJson(service: Service): Docker.Service["Fingerprints"] {
  const { spec, step } = fingerprintsOf(service);
  return { Spec: spec, Step: step };
}

export function readImported(json: JsonObject | undefined): Imported | null {
  if (!json) return null;
  return {
    slotNodes: json.texts("SlotNodes"),
    completions: optional(json.unsignedOf("Completions")),
  };
}
