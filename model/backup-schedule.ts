/** Since when the backup schedule of a service counts. */
import type { Service } from "../proto/generated.ts";
import { withRuleChangeNoted } from "./backup-retention.ts";

/** 0 if the last backup is all that is known. Versions before 0.6.0 stored no time, so their last update stands in. */
export function scheduleSetAtMs({ backupScheduleSetAtMs, backupStatus, meta }: Service): number {
  return backupScheduleSetAtMs || (backupStatus ? 0 : (meta?.updatedAtMs ?? 0));
}

/** `service` as the successor of `stored`. Whoever writes a spec calls this, so a rollback is a change like any other. */
export function withScheduleNoted(
  written: Service,
  stored: Service | undefined,
  nowMs: number,
): Service {
  const service = withRuleChangeNoted(written, stored, nowMs);
  const [rule, old] = [service.spec?.volumeBackup, stored?.spec?.volumeBackup];
  if (!rule) return service;
  // One that was created stopped has had nothing to back up.
  const isFirstStart = stored?.spec?.stopped && !service.spec?.stopped && !stored.backupStatus;
  const isKept =
    stored && rule.cron === old?.cron && rule.timeZone === old.timeZone && !isFirstStart;
  return { ...service, backupScheduleSetAtMs: isKept ? scheduleSetAtMs(stored) : nowMs };
}
