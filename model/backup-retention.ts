/** The settings that say how long the backups of volumes are kept. */
import { ID_PRECISION_MS } from "../contract/backup-id.ts";
import { DEFAULTS } from "../contract/defaults.ts";
import { CHANGE_GRACE_MS, keepsFewer } from "../contract/kept-backups.ts";
import type { Counts } from "../lib/keep-by-age.ts";
import { isAhead } from "../lib/schedule.ts";
import type {
  ClockStep,
  Cluster,
  LoweredCounts,
  Service,
  VolumeBackup,
} from "../proto/generated.ts";

type Rule = VolumeBackup | null | undefined;

export function countsOf({ keep, keepDaily, keepWeekly, keepMonthly }: VolumeBackup): Counts {
  const last = keep || DEFAULTS.volumeBackupsKept;
  return { last, daily: keepDaily, weekly: keepWeekly, monthly: keepMonthly };
}

/**
 * Whether backup sets (each is one backup of all volumes of a replica) may expire sooner under `rule` than under `old`.
 * A different schedule counts, because more frequent backups push old sets out faster.
 */
export function mayExpireSooner(rule: Rule, old: Rule): boolean {
  if (!rule || !old) return Boolean(rule) !== Boolean(old);
  return (
    rule.cron !== old.cron ||
    rule.timeZone !== old.timeZone ||
    keepsFewer(countsOf(rule), countsOf(old))
  );
}

/**
 * `service`, which replaces `stored`, with `backupRuleChangedAtMs` set to now if its backup sets may expire sooner than
 * before.
 */
export function withRuleChangeNoted(
  service: Service,
  stored: Service | undefined,
  nowMs: number,
): Service {
  return stored && mayExpireSooner(service.spec?.volumeBackup, stored.spec?.volumeBackup)
    ? { ...service, backupRuleChangedAtMs: nowMs }
    : service;
}

/**
 * When the retention rule of the service last became stricter. Older backup sets were made under another rule, or by an
 * earlier service with this name or data.
 */
export function ruleChangedAtMs(
  { backupRuleChangedAtMs, meta, spec }: Service,
  cluster: Cluster | undefined,
  nowMs: number,
): number {
  const ofSwarmMs = spec?.volumeBackup ? 0 : (cluster?.backupRuleChangedAtMs ?? 0);
  const times = [backupRuleChangedAtMs, ofSwarmMs, meta?.createdAtMs ?? 0];
  // Ignore times far in the future. They come from a clock that was ahead, and would hide a real change.
  return Math.max(0, ...times.filter((ms) => ms - nowMs < CHANGE_GRACE_MS));
}

/** When the service's backups last noticed that the leader's clock had gone back; 0 = never. */
export function clockSetBackAtMs({ backupStatus }: Service, nowMs: number): number {
  if (!backupStatus) return 0;
  return isAhead(backupStatus.madeAtMs, nowMs) ? nowMs : backupStatus.clockSetBackAtMs;
}

/**
 * The `BackupStatus.setBack` to store when the date of the service's last successful backup becomes `madeAtMs`. It
 * records the latest step back of the clock between two successful backups.
 */
export function setBackOf({ backupStatus }: Service, madeAtMs: number): ClockStep | null {
  if (!backupStatus) return null;
  const { madeAtMs: fromMs, setBack } = backupStatus;
  return isAhead(fromMs, madeAtMs) ? { fromMs, toMs: madeAtMs } : setBack;
}

/**
 * The earliest true time of a backup set that is dated `atMs`, supposing that the clock was set back wrongly by `step`
 * and has been corrected since. If that time would be in the future, the set is from before the step or after the
 * correction, and keeps its date.
 */
export function correctedMs(
  atMs: number,
  step: ClockStep | null | undefined,
  nowMs: number,
): number {
  if (!step || atMs <= step.toMs - ID_PRECISION_MS || atMs > step.fromMs - ID_PRECISION_MS)
    return atMs;
  const laterMs = atMs + step.fromMs - step.toMs + ID_PRECISION_MS;
  return laterMs <= nowMs ? laterMs : atMs;
}

/**
 * The retention counts to record in `BackupStatus.keptCounts` after a backup under `rule`. If the rule has lowered
 * them, the old counts stay for a grace period, so that a mistaken change deletes no backups at once.
 */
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

/**
 * The old and new retention counts, and when the grace period for the old ones ends. Null unless `rule` retains fewer
 * backup sets than the service has been retaining.
 */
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
