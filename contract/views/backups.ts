/** Which volumes of services have scheduled backups. */
import type { OffsiteContents } from "../api/offsite-types.ts";
import type { Node, SwarmInfo } from "../api/types.ts";
import type { Service } from "../api/service-types.ts";
import { DEFAULTS } from "../defaults.ts";
import { SWARM_SCHEDULE_LABEL } from "../options/backup-schedule.ts";
import { groupBy } from "../../lib/group-by.ts";
import { serviceName } from "./swarm.ts";
import { localVolumes } from "./volumes.ts";

/** How many services a text lists. */
const NAMED_MAX = 10;

export interface ServiceStorage {
  readonly service: Service;
  readonly volumes: readonly string[];
}

/** The cron expression by which the swarm backs up services that have no setting of their own; empty if it does not. */
export function swarmSchedule({ Cluster, HasDefaultBackups }: SwarmInfo): string {
  if (HasDefaultBackups) return DEFAULTS.backupSchedule;
  return Cluster?.Spec.Labels?.[SWARM_SCHEDULE_LABEL] ?? "";
}

/** `every night at 03:00 UTC (default)`, `0 * * * * (Europe/Paris)`, `off`. */
export function swarmScheduleText(swarm: SwarmInfo): string {
  if (swarm.DefaultBackupsWaitFor)
    return `none until the upgrade of ${swarm.DefaultBackupsWaitFor.join(", ")}`;
  if (swarm.HasDefaultBackups) return "every night at 03:00 UTC (default)";
  const zone = swarm.Cluster?.Spec.Labels?.["skep.backup.time-zone"] ?? "UTC";
  return swarmSchedule(swarm) === "" ? "off" : `${swarmSchedule(swarm)} (${zone})`;
}

/** Whether the service's own schedule or the swarm's saves its volumes. */
export function isBackedUp({ Spec, BackupCoverage }: Service): boolean {
  return Boolean(Spec.Labels?.["skep.backup.schedule"] ?? BackupCoverage?.Schedule);
}

/** The service's volumes whose files are worth a backup. */
export function volumesToSave({ Spec, BackupCoverage }: Service): readonly string[] {
  const { ImageVolumes = [], DisposableVolumes = [] } = BackupCoverage ?? {};
  return [...localVolumes(Spec), ...ImageVolumes].filter((one) => !DisposableVolumes.includes(one));
}

/** The volumes that no schedule saves, and that no label declares to need none. */
export function unsavedVolumes(services: readonly Service[]): readonly ServiceStorage[] {
  const isSettled = (service: Service): boolean =>
    isBackedUp(service) || service.Spec.Labels?.["skep.backup.none"] === "true";
  const settled = new Set(services.filter(isSettled).flatMap(volumesToSave));
  return services
    .map((service) => ({
      service,
      volumes: volumesToSave(service).filter((one) => !settled.has(one)),
    }))
    .filter(({ volumes }) => volumes.length > 0);
}

/** `pgdata (db), uploads (web, worker)`. */
export function storageText(all: readonly ServiceStorage[]): string {
  const shared = groupBy(all.slice(0, NAMED_MAX), ({ volumes }) => volumes.join(", "));
  const named = [...shared].map(
    ([volumes, users]) => `${volumes} (${users.map((one) => serviceName(one.service)).join(", ")})`,
  );
  const more =
    all.length > NAMED_MAX ? `, and those of ${all.length - NAMED_MAX} more services` : "";
  return named.join(", ") + more;
}

type Copied = Pick<OffsiteContents, "CopiedAt" | "LackingServiceIDs" | "IsRestoring">;

/** Whether the service's last backup is in the off-site repository. */
export function isLastBackupCopied(
  { ID, BackupStatus }: Service,
  offsite: Copied | undefined,
): boolean {
  const isOlder =
    Date.parse(offsite?.CopiedAt ?? "") >= Date.parse(BackupStatus?.LastSuccessAt ?? "");
  return isOlder && !offsite?.LackingServiceIDs?.includes(ID);
}

/**
 * Whether the latest backup of some replica's volumes is on no node of the swarm, and is not off-site. False while that
 * is not known.
 */
export function isLastBackupLost(
  service: Service,
  nodes: readonly Pick<Node, "ID">[] | undefined,
  offsite: Copied | undefined,
): boolean {
  if (!nodes || !offsite || offsite.IsRestoring || isLastBackupCopied(service, offsite))
    return false;
  const isGone = (ids: readonly string[]): boolean => !nodes.some(({ ID }) => ids.includes(ID));
  return service.BackupStatus?.Keepers?.some(isGone) ?? false;
}
