/** The settings that say how long the backups of volumes are kept. */
import { DEFAULTS } from "../contract/defaults.ts";
import { DAY_MS, type Counts } from "../lib/keep-by-age.ts";
import type { Cluster, Service, VolumeBackup } from "../proto/generated.ts";

/** For this long after a change of its rule, a service's earlier sets stay. That is time to notice a mistake, also on a weekend. */
export const CHANGE_GRACE_MS: number = 3 * DAY_MS;

type Rule = VolumeBackup | null | undefined;

export function countsOf({ keep, keepDaily, keepWeekly, keepMonthly }: VolumeBackup): Counts {
  const last = keep || DEFAULTS.volumeBackupsKept;
  return { last, daily: keepDaily, weekly: keepWeekly, monthly: keepMonthly };
}

/** Whether any count of `rule` is below that of `old`. */
export function keepsFewer(rule: VolumeBackup, old: VolumeBackup): boolean {
  const [now, before] = [countsOf(rule), countsOf(old)];
  return (["last", "daily", "weekly", "monthly"] as const).some((one) => now[one] < before[one]);
}

/** Whether sets may go sooner under `rule`. Another schedule may make them faster. */
export function mayExpireSooner(rule: Rule, old: Rule): boolean {
  if (!rule || !old) return Boolean(rule) !== Boolean(old);
  return rule.cron !== old.cron || rule.timeZone !== old.timeZone || keepsFewer(rule, old);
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
  cluster?: Cluster,
): number {
  const ofSwarmMs = spec?.volumeBackup ? 0 : (cluster?.backupRuleChangedAtMs ?? 0);
  return Math.max(backupRuleChangedAtMs, ofSwarmMs, meta?.createdAtMs ?? 0);
}

/** How old an off-site copy must be before it expires. */
export function offsiteMinAgeMs(cluster: Cluster | null | undefined): number {
  const ageNs = cluster?.spec?.offsiteMinAgeNs?.value;
  return ageNs === undefined ? DEFAULTS.offsiteMinAgeMs : ageNs / 1e6;
}
