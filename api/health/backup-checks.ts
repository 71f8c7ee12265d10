import { serviceName } from "../../client/views/swarm.ts";
import { humanDuration } from "../../lib/ago.ts";
import { nextRunAt, type Schedule } from "../../lib/cron.ts";
import type { Service } from "../../lib/docker-api/service-types.ts";
import type { KnownFinding } from "../../lib/docker-api/skep-types.ts";
import { aboutService, type Check } from "./check.ts";
import type { FindingCode } from "../../lib/docker-api/finding-codes.ts";

/** A backup is overdue after a grace period of one schedule interval, within these limits. */
const GRACE_MS = { min: 120_000, max: 3 * 3_600_000 };

const LIST = "swarm volume backups";

function scheduleOf({ Spec: { Labels } }: Service): Schedule | undefined {
  const cron = Labels?.["skep.backup.schedule"];
  return cron === undefined
    ? undefined
    : { cron, timeZone: Labels?.["skep.backup.time-zone"] ?? "" };
}

/** Why the next backup should have been made by now; empty if it is not overdue. */
function lateness(service: Service, schedule: Schedule, nowMs: number): string {
  const { LastSuccessAt, TriedAt } = service.BackupStatus ?? {};
  const lastMs = Date.parse(LastSuccessAt ?? TriedAt ?? service.UpdatedAt);
  if (lastMs > nowMs + GRACE_MS.min)
    return LastSuccessAt === undefined
      ? ""
      : "its time is in the future, so a clock was wrong, and its age is not known";
  const dueMs = nextRunAt(schedule, lastMs);
  if (dueMs >= nowMs) return "";
  const graceMs = Math.min(
    GRACE_MS.max,
    Math.max(GRACE_MS.min, nextRunAt(schedule, dueMs) - dueMs),
  );
  return nowMs > dueMs + graceMs
    ? `one was due ${humanDuration(nowMs - dueMs).toLowerCase()} ago`
    : "";
}

function findingsOf(service: Service, nowMs: number): readonly KnownFinding[] {
  const { Error: error, LastSuccessAt, Warning, NotCopied } = service.BackupStatus ?? {};
  const [name, schedule] = [serviceName(service), scheduleOf(service)];
  const last =
    LastSuccessAt === undefined ? "there is none yet" : `the last one is from ${LastSuccessAt}`;
  const found = (
    Code: FindingCode,
    Cause: string,
    Evidence: string | undefined,
    Next: string,
  ): readonly KnownFinding[] =>
    Evidence
      ? [{ Code, Level: "warning", Subject: aboutService(service), Cause, Evidence, Next }]
      : [];
  return [
    ...found(
      "volume-backup-failed",
      `the volumes of service ${name} were not backed up; ${last}`,
      error,
      "swarm volume ls",
    ),
    ...found(
      "volume-backup-overdue",
      `the backup of service ${name} is overdue; ${last}`,
      schedule && lateness(service, schedule, nowMs),
      LIST,
    ),
    ...found(
      "volume-backup-not-copied",
      `the last backup of service ${name} is only on the same machine as its volume`,
      NotCopied,
      "swarm node ls",
    ),
    ...found(
      "volume-backup-warning",
      `the last backup of service ${name} had a warning`,
      Warning,
      LIST,
    ),
  ];
}

/** Finds scheduled backups of volumes that have failed, are overdue, or would be lost with their volume. */
export const backups: Check = ({ services = [], nowMs }) => ({
  well: "",
  findings: services.flatMap((service) => findingsOf(service, nowMs)),
});
