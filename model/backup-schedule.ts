/**
 * Decides which backup rule (schedule and retention) applies to a service, and records since when its schedule is in
 * force.
 */
import { DEFAULTS } from "../contract/defaults.ts";
import { isAhead } from "../lib/schedule.ts";
import { make } from "../proto/codec.ts";
import {
  NodeRole,
  type Cluster,
  type ClusterSpec,
  type Node,
  type Service,
  type VolumeBackup,
} from "../proto/generated.ts";
import { withRuleChangeNoted } from "./backup-retention.ts";
import { storesBackupSwitch } from "./capability.ts";
import { volumeSources } from "./data/volume-mounts.ts";
import { hasRegistered } from "./task-state.ts";

/**
 * The rule of a swarm without a schedule of its own. Nobody has asked for these backups, so the pauses and the disk
 * space that they may take are limited.
 */
export const DEFAULT_RULE: VolumeBackup = make("VolumeBackup", { cron: DEFAULTS.backupSchedule });

/**
 * The rule for a backup that a user requests where nobody has set a schedule. It is a separate object because {@link
 * DEFAULT_RULE} is recognized by identity, and its limits must not apply here.
 */
const REQUESTED_RULE: VolumeBackup = { ...DEFAULT_RULE };

/** The default schedule waits this long after it has come into force, so that it does not pause services during an upgrade. */
const DEFAULT_DELAY_MS = 3_600_000;

/** The rule for services without a setting of their own; undefined if the swarm's backups are switched off. */
export function swarmRuleOf(spec: ClusterSpec | null | undefined): VolumeBackup | undefined {
  return spec?.volumeBackup ?? (!spec || spec.makesNoBackups ? undefined : DEFAULT_RULE);
}

/**
 * Whether the swarm's rule applies to a service without its own. One-off runs and init steps are exempt: their volumes
 * belong to another service.
 */
function followsSwarmRule({ spec, isOneOff, stepOf }: Service): boolean {
  return spec !== null && !spec.needsNoBackup && !isOneOff && stepOf === "";
}

/** The service's own rule, or else the swarm's. */
export function backupRuleOf(
  service: Service,
  cluster: Cluster | undefined,
): VolumeBackup | undefined {
  if (service.spec?.volumeBackup) return service.spec.volumeBackup;
  return followsSwarmRule(service) ? swarmRuleOf(cluster?.spec) : undefined;
}

/** The rule for a backup that a user requests. It needs no schedule. */
export function requestedRuleOf(
  service: Service,
  cluster: Cluster | undefined,
): VolumeBackup | undefined {
  const rule = backupRuleOf(service, cluster);
  if (rule && rule !== DEFAULT_RULE) return rule;
  return followsSwarmRule(service) ? REQUESTED_RULE : undefined;
}

/**
 * The managers that run release 0.6.0, which cannot store the setting that switches backups off. No default backup runs
 * while one remains.
 */
export function managersWithoutSwitch(nodes: Iterable<Node>): readonly Node[] {
  return Iterator.from(nodes)
    .filter((node) => node.role === NodeRole.MANAGER && hasRegistered(node))
    .filter(({ description }) => description && !storesBackupSwitch(description))
    .toArray();
}

export function canSwitchBackupsOff(nodes: Iterable<Node>): boolean {
  return managersWithoutSwitch(nodes).length === 0;
}

/** The time before which the default schedule starts no backup of volumes. */
export function defaultStartsAtMs(cluster: Cluster | undefined, nowMs: number): number {
  const setAtMs = cluster?.backupScheduleSetAtMs ?? 0;
  if (setAtMs === 0) return Infinity;
  return isAhead(setAtMs, nowMs) ? 0 : setAtMs + DEFAULT_DELAY_MS;
}

function hasSameTimes(a: VolumeBackup, b: VolumeBackup | null | undefined): boolean {
  return a.cron === b?.cron && a.timeZone === b.timeZone;
}

/**
 * The new `backupScheduleSetAtMs` of the cluster when `spec` replaces that of `stored`: unchanged if the schedule is,
 * and 0 if backups are off.
 */
export function swarmScheduleSetAtMs(spec: ClusterSpec, stored: Cluster, nowMs: number): number {
  const [rule, old] = [swarmRuleOf(spec), swarmRuleOf(stored.spec)];
  if (!rule) return 0;
  const isKept = hasSameTimes(rule, old) && (rule === DEFAULT_RULE) === (old === DEFAULT_RULE);
  return isKept ? stored.backupScheduleSetAtMs : nowMs;
}

/** Whether `service` mounts a volume that `stored`, which it replaces, does not. */
function addsVolume({ spec }: Service, stored: Service): boolean {
  if (spec?.task === stored.spec?.task) return false;
  const known = new Set(volumeSources(stored.spec?.task ?? null));
  return volumeSources(spec?.task ?? null).some((source) => !known.has(source));
}

/**
 * `written`, which replaces `stored`, with the times of its backup schedule and retention changes updated. Every writer
 * of a spec calls this, so a rollback counts like any other change.
 */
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
    // Postpone the first backup if the update adds a volume: that volume may be old, so its backup would be due at
    // once, and interrupt the update. No other write may postpone the first backup, because a write that recurs at the
    // scheduled time would postpone it for ever.
    const isPostponed = stored && !stored.backupStatus && addsVolume(service, stored);
    const backupScheduleSetAtMs =
      isFreed || isPostponed ? nowMs : (stored?.backupScheduleSetAtMs ?? 0);
    return { ...service, backupScheduleSetAtMs };
  }
  // A service that was created stopped has had nothing to back up, so its schedule begins at its first start.
  const isFirstStart = stored?.spec?.stopped && !service.spec?.stopped && !stored.backupStatus;
  const isKept = stored && hasSameTimes(rule, old) && !isFirstStart;
  return { ...service, backupScheduleSetAtMs: isKept ? stored.backupScheduleSetAtMs : nowMs };
}
