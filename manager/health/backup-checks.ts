import { byTime } from "../../contract/views/by-time.ts";
import { operationText } from "../../contract/views/data-operation.ts";
import {
  isBackedUp,
  isLastBackupCopied,
  isLastBackupLost,
  storageText,
  swarmSchedule,
  unsavedVolumes,
} from "../../contract/views/backups.ts";
import type { DataOperation } from "../../contract/api/data-types.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { localPathOf } from "../../contract/offsite/repository.ts";
import { BACKUPS_ON_COMMAND } from "../../contract/options/backup-schedule.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { groupBy } from "../../lib/group-by.ts";
import { shellWord } from "../../lib/words.ts";
import type { Facts } from "./facts.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { humanDuration } from "../../lib/ago.ts";
import { nextRunAt, type Schedule } from "../../lib/cron.ts";
import { dueAt, isAhead } from "../../lib/schedule.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { aboutService, CLUSTER, type Check } from "./check.ts";
import type { FindingCode } from "../../contract/api/finding-codes.ts";
import { isStopped } from "../../contract/views/stopped.ts";

/** A backup is overdue after a grace period of one schedule interval, within these limits. */
const GRACE_MS = { min: 120_000, max: 3 * 3_600_000 };

const LIST = "swarm backup ls";
/**
 * The command to advise for a backup that exceeds the limits of the default schedule. A schedule that a user has set
 * may pause a replica for longer, and take more of the disk.
 */
const SET_SCHEDULE = `swarm update --backup-schedule '${DEFAULTS.backupSchedule}' --backup-pause-limit 5m`;
const OPERATIONS = "swarm backup operations";

/** A step of a data operation is reported as slow when it has lasted this long. */
const SLOW_STEP_MS = 60_000;

/**
 * The service's own backup schedule, or else the swarm's if that makes backups under this service's name. A volume that
 * several services share may be saved under another one's name.
 */
function scheduleOf(service: Service): Schedule | undefined {
  const { Labels } = service.Spec;
  const cron = Labels?.["skep.backup.schedule"];
  if (cron !== undefined) return { cron, timeZone: Labels?.["skep.backup.time-zone"] ?? "" };
  const { Schedule: ofSwarm, TimeZone = "", SavedWith } = service.BackupCoverage ?? {};
  return ofSwarm && SavedWith?.includes(serviceName(service))
    ? { cron: ofSwarm, timeZone: TimeZone }
    : undefined;
}

export function isScheduled(service: Service): boolean {
  return scheduleOf(service) !== undefined;
}

function msOf(time: string | undefined): number | undefined {
  return time === undefined ? undefined : Date.parse(time);
}

/** Why the next backup should have been made by now; empty if it is not overdue. */
function lateness(
  service: Service,
  schedule: Schedule,
  open: DataOperation | undefined,
  nowMs: number,
): string {
  const { LastSuccessAt, TriedAt } = service.BackupStatus ?? {};
  // A service that was created stopped has nothing to back up yet.
  if (!service.BackupStatus && isStopped(service.Spec) && !service.BackupCoverage?.Schedule)
    return "";
  if (isAhead(msOf(LastSuccessAt) ?? 0, nowMs))
    return "its time is in the future, so a clock was wrong, and its age is not known";
  const lastMs = msOf(LastSuccessAt ?? TriedAt);
  const setAtMs = msOf(service.BackupScheduleSetAt);
  const begunMs = msOf(open?.CreatedAt) ?? Infinity;
  // A backup that was begun before the schedule changed is still owed.
  const eventsMs = begunMs < (setAtMs ?? 0) ? [begunMs] : [];
  const dueMs = dueAt({ rule: schedule, lastMs, setAtMs, eventsMs }, nowMs);
  if (dueMs >= nowMs) return "";
  const graceMs = Math.min(
    GRACE_MS.max,
    Math.max(GRACE_MS.min, nextRunAt(schedule, dueMs) - dueMs),
  );
  return nowMs > dueMs + graceMs
    ? `one was due ${humanDuration(nowMs - dueMs).toLowerCase()} ago`
    : "";
}

/**
 * Whether the service's last backup has an off-site copy. A repository that is a local path does not count: it may be
 * on the same disk. If a copy began while the backup ran, another follows at once, and its failure has a finding of its
 * own.
 */
function isOffsite(service: Service, { offsite, offsiteContents }: Facts): boolean {
  const copied = { ...offsiteContents, CopiedAt: offsite?.CopiedAt };
  return (
    localPathOf(offsite?.Repository ?? "") === undefined && isLastBackupCopied(service, copied)
  );
}

function findingsOf(
  service: Service,
  operations: readonly DataOperation[],
  facts: Facts,
): readonly KnownFinding[] {
  const { nowMs } = facts;
  const {
    Error: error,
    LastSuccessAt,
    Warning,
    NotCopied,
    IsOverDefaultLimit,
  } = service.BackupStatus ?? {};
  const { BackupDamage: damage } = service;
  const name = serviceName(service);
  const schedule = scheduleOf(service);
  // A lost backup is reported only while the service has a schedule: a user who has removed the schedule may delete the
  // backups too.
  const isGone =
    isBackedUp(service) && isLastBackupLost(service, facts.nodes, facts.offsiteContents);
  const last =
    LastSuccessAt === undefined ? "there is none yet" : `the last one is from ${LastSuccessAt}`;
  const open = operations.find(
    ({ Kind, Phase }) => Kind === "backup" && (Phase === "running" || Phase === "waiting"),
  );
  const state = open ? `. ${operationText(open, nowMs)}` : "";
  // On a single node, a backup without a second copy is only a note.
  const isAlone = facts.nodes?.length === 1;
  const lowered = service.BackupCoverage?.Lowered;
  const late = schedule && lateness(service, schedule, open, nowMs);
  const found = (
    Code: FindingCode,
    Cause: string,
    Evidence: string | undefined,
    Next: string,
    Level: KnownFinding["Level"] = "warning",
  ): readonly KnownFinding[] =>
    Evidence ? [{ Code, Level, Subject: aboutService(service), Cause, Evidence, Next }] : [];
  return [
    ...found(
      "volume-backup-failed",
      `the volumes of service ${name} were not backed up; ${last}`,
      error && `${error}${state}`,
      IsOverDefaultLimit && service.BackupCoverage?.IsDefault
        ? `${SET_SCHEDULE} && swarm backup create ${shellWord(name)}`
        : `swarm backup create ${shellWord(name)}`,
    ),
    ...found(
      "volume-backup-overdue",
      `the backup of service ${name} is overdue; ${last}`,
      late && `${late}${state}`,
      OPERATIONS,
    ),
    ...found(
      "volume-backup-not-copied",
      `the last backup of service ${name} is only on the same machine as its volume, and would not survive it`,
      isGone || isOffsite(service, facts) ? undefined : NotCopied,
      isAlone ? "swarm backup offsite set --help" : `swarm backup create ${shellWord(name)}`,
      isAlone ? "note" : "warning",
    ),
    ...found(
      "volume-backup-lost",
      `the last backup of service ${name} ${damage ? "has no sound copy" : "is no longer in the swarm"}`,
      isGone
        ? `it was ${damage ? "damaged or " : ""}deleted, or the nodes that had it were removed, and no off-site copy of it is known. "${LIST}" shows what is left`
        : undefined,
      `swarm backup create ${shellWord(name)}`,
    ),
    ...found(
      "volume-backup-damaged",
      `a backup of service ${name} is damaged`,
      damage && `${damage}. Check that node's disk`,
      LIST,
    ),
    ...found(
      "volume-backup-warning",
      `the last ${error ? "attempt to back up" : "backup of"} service ${name} had a warning`,
      Warning,
      LIST,
    ),
    ...found(
      "volume-backups-lowered",
      `service ${name} keeps fewer backups than before, so earlier sets will be deleted`,
      lowered &&
        `it kept ${lowered.Before}, and now keeps ${lowered.After}. The others are deleted from ${lowered.GraceEndsAt} on, unless you raise the numbers again`,
      LIST,
    ),
  ];
}

/** Reports a restore that has replaced only some of a replica's volumes, and is no longer running. */
function halfRestored(
  service: Service,
  operations: readonly DataOperation[],
): readonly KnownFinding[] {
  const restores = operations.filter(({ Kind }) => Kind === "restore");
  if (!service.HalfRestoredSlots || restores.some(({ Phase }) => Phase === "running")) return [];
  const name = serviceName(service);
  // Advise restoring only this replica. The others may be intact, and must not be reset to the backup.
  const [slot] = service.HalfRestoredSlots;
  const replica = slot === 0 ? name : `${name}.${slot}`;
  const last = restores.toSorted((a, b) => byTime(a.CreatedAt, b.CreatedAt)).at(-1);
  const subject = shellWord(last?.Stack ? `project/${last.Stack}` : replica);
  const time = last?.At ? ` --at ${last.At}` : "";
  const options = last?.IsUndo ? `--undo ${subject}` : subject + time;
  return [
    {
      Code: "restore-unfinished",
      Level: "broken",
      Subject: aboutService(service),
      Cause: `replica ${replica} stays stopped, because a restore has replaced only a part of its volumes`,
      Evidence: last?.Error ?? "it was interrupted",
      Next: `swarm backup restore ${options}`,
    },
  ];
}

function slowSteps({ operations = [], nowMs, ...facts }: Facts): readonly KnownFinding[] {
  return operations
    .filter(
      ({ Phase, Step }) =>
        Phase === "running" && Step && nowMs - Date.parse(Step.Since) >= SLOW_STEP_MS,
    )
    .map((operation) => {
      const service = facts.services?.find(({ ID }) => ID === operation.ServiceID);
      return {
        Code: "volume-operation-slow",
        Level: "note",
        Subject: service ? aboutService(service) : CLUSTER,
        Cause: `the ${operation.Kind} of ${operation.Subject} is taking a while`,
        Evidence: operationText(operation, nowMs),
        Next: OPERATIONS,
      };
    });
}

/** One finding for all volumes that no schedule saves, because the swarm's backups are switched off. */
function unsaved({ services = [], swarm }: Facts): readonly KnownFinding[] {
  const lacking = swarmSchedule(swarm) === "" ? unsavedVolumes(services) : [];
  if (lacking.length === 0) return [];
  return [
    {
      Code: "volumes-without-backup",
      Level: "note",
      Subject: CLUSTER,
      Cause: "some volumes have no backup schedule, because the swarm's backups are switched off",
      Evidence: `${storageText(lacking)}. If a service needs none, set the label skep.backup.none=true`,
      Next: BACKUPS_ON_COMMAND,
    },
  ];
}

function damageOfRemoved({ removedBackupDamage: damage }: Facts): readonly KnownFinding[] {
  if (!damage) return [];
  return [
    {
      Code: "volume-backup-damaged",
      Level: "warning",
      Subject: CLUSTER,
      Cause: "a backup of a removed service is damaged",
      Evidence: `${damage}. Check that node's disk`,
      Next: LIST,
    },
  ];
}

function notBegun({ swarm }: Facts): readonly KnownFinding[] {
  if (!swarm.DefaultBackupsWaitFor) return [];
  return [
    {
      Code: "version-differs",
      Level: "warning",
      Subject: CLUSTER,
      Cause:
        "the nightly backups of volumes and of the state do not run until all managers are upgraded",
      Evidence: `release 0.6.0 runs on ${swarm.DefaultBackupsWaitFor.join(", ")}`,
      Next: "swarm node ls -o wide",
    },
  ];
}

/** Finds volumes whose backups are missing, have failed, hang, or would be lost with them. */
export const backups: Check = (facts) => {
  const { services = [], operations = [] } = facts;
  const byService = groupBy(operations, ({ ServiceID }) => ServiceID);
  const byStack = groupBy(operations, ({ Stack }) => Stack);
  const ofServices = services.flatMap((service) => {
    const own = byService.get(service.ID) ?? [];
    const ofStack = byStack.get(service.Spec.Labels?.[STACK_LABEL] ?? "") ?? [];
    return [...findingsOf(service, own, facts), ...halfRestored(service, [...own, ...ofStack])];
  });
  return {
    passed: "",
    findings: [
      ...ofServices,
      ...damageOfRemoved(facts),
      ...slowSteps(facts),
      ...unsaved(facts),
      ...notBegun(facts),
    ],
  };
};
