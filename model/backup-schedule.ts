/** Which backup schedule applies to a service, and since when it counts. */
import type { Cluster, ClusterSpec, Service, VolumeBackup } from "../proto/generated.ts";
import { withRuleChangeNoted } from "./backup-retention.ts";

/** The service's own rule, or else the swarm's. A service that exists for one task has its volumes from another. */
export function backupRuleOf(
  { spec, isOneOff, stepOf }: Service,
  cluster: Cluster | undefined,
): VolumeBackup | undefined {
  if (spec?.volumeBackup) return spec.volumeBackup;
  if (!spec || spec.needsNoBackup || isOneOff || stepOf !== "") return undefined;
  return cluster?.spec?.volumeBackup ?? undefined;
}

function hasSameTimes(a: VolumeBackup, b: VolumeBackup | null | undefined): boolean {
  return a.cron === b?.cron && a.timeZone === b.timeZone;
}

/** Since when the swarm's schedule counts, once `spec` has replaced that of `stored`. */
export function swarmScheduleSetAtMs(spec: ClusterSpec, stored: Cluster, nowMs: number): number {
  if (!spec.volumeBackup) return 0;
  const isKept = hasSameTimes(spec.volumeBackup, stored.spec?.volumeBackup);
  return isKept ? stored.backupScheduleSetAtMs : nowMs;
}

/** `service` as the successor of `stored`. Whoever writes a spec calls this, so a rollback is a change like any other. */
export function withScheduleNoted(
  written: Service,
  stored: Service | undefined,
  nowMs: number,
): Service {
  const service = withRuleChangeNoted(written, stored, nowMs);
  const [rule, old] = [service.spec?.volumeBackup, stored?.spec?.volumeBackup];
  if (!rule) {
    // The swarm's schedule applies from the moment that the service has no setting of its own.
    const isFreed = old || (stored?.spec?.needsNoBackup && !service.spec?.needsNoBackup);
    const backupScheduleSetAtMs = isFreed ? nowMs : (stored?.backupScheduleSetAtMs ?? 0);
    return { ...service, backupScheduleSetAtMs };
  }
  // One that was created stopped has had nothing to back up.
  const isFirstStart = stored?.spec?.stopped && !service.spec?.stopped && !stored.backupStatus;
  const isKept = stored && hasSameTimes(rule, old) && !isFirstStart;
  return { ...service, backupScheduleSetAtMs: isKept ? stored.backupScheduleSetAtMs : nowMs };
}
