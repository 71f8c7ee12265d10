/** The settings that say how long the backups of volumes are kept. */
import { DEFAULTS } from "../contract/defaults.ts";
import { CHANGE_GRACE_MS, keepsFewer } from "../contract/kept-backups.ts";
import type { Counts } from "../lib/keep-by-age.ts";
import { isAhead } from "../lib/schedule.ts";
import type { Cluster, LoweredCounts, Service, VolumeBackup } from "../proto/generated.ts";

type Rule = VolumeBackup | null | undefined;

export function countsOf({ keep, keepDaily, keepWeekly, keepMonthly }: VolumeBackup): Counts {
  const last = keep || DEFAULTS.volumeBackupsKept;
  return { last, daily: keepDaily, weekly: keepWeekly, monthly: keepMonthly };
}

/** Whether sets may go sooner under `rule`. Another schedule may make them faster. */
export function mayExpireSooner(rule: Rule, old: Rule): boolean {
  if (!rule || !old) return Boolean(rule) !== Boolean(old);
  return (
    rule.cron !== old.cron ||
    rule.timeZone !== old.timeZone ||
    keepsFewer(countsOf(rule), countsOf(old))
  );
}

/** `service` as the successor of `stored`. */
export function withRuleChangeNoted(
  service: Service,
  stored: Service | undefined,
  nowMs: number,
): Service {
  return stored && mayExpireSooner(service.spec?.volumeBackup, stored.spec?.volumeBackup)
    ? { ...service, backupRuleChangedAtMs: nowMs }
    : service;
}

/** Sets from before this time were made under another rule, or by an earlier service with this name or data. */
export function ruleChangedAtMs(
  { backupRuleChangedAtMs, meta, spec }: Service,
  cluster: Cluster | undefined,
  nowMs: number,
): number {
  const ofSwarmMs = spec?.volumeBackup ? 0 : (cluster?.backupRuleChangedAtMs ?? 0);
  const times = [backupRuleChangedAtMs, ofSwarmMs, meta?.createdAtMs ?? 0];
  // A time from a clock that was far ahead must not hide a real change.
  return Math.max(0, ...times.filter((ms) => ms - nowMs < CHANGE_GRACE_MS));
}

/** When the service's backups last noticed that the leader's clock had gone back; 0 = never. */
export function clockSetBackAtMs({ backupStatus }: Service, nowMs: number): number {
  if (!backupStatus) return 0;
  return isAhead(backupStatus.madeAtMs, nowMs) ? nowMs : backupStatus.clockSetBackAtMs;
}

/** `BackupStatus.keptCounts` after a backup by `rule`. */
export function keptCountsOf(
  service: Service,
  rule: VolumeBackup,
  cluster: Cluster | undefined,
  nowMs: number,
): Counts {
  const [old, counts] = [service.backupStatus?.keptCounts, countsOf(rule)];
  const isInGrace = nowMs - ruleChangedAtMs(service, cluster, nowMs) < CHANGE_GRACE_MS;
  return old && isInGrace && keepsFewer(counts, old) ? old : counts;
}

/** Null unless `rule` keeps fewer sets than the service has been keeping. */
export function loweredCountsOf(
  service: Service,
  rule: VolumeBackup,
  cluster: Cluster | undefined,
  nowMs: number,
): LoweredCounts | null {
  const [before, after] = [service.backupStatus?.keptCounts, countsOf(rule)];
  const graceEndsAtMs = ruleChangedAtMs(service, cluster, nowMs) + CHANGE_GRACE_MS;
  return before && keepsFewer(after, before) ? { before, after, graceEndsAtMs } : null;
}

/** How old an off-site copy must be before it expires. */
export function offsiteMinAgeMs(cluster: Cluster | null | undefined): number {
  const ageNs = cluster?.spec?.offsiteMinAgeNs?.value;
  return ageNs === undefined ? DEFAULTS.offsiteMinAgeMs : ageNs / 1e6;
}
