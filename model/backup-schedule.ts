/** Which backup schedule applies to a service, and since when it counts. */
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
import { hasRegistered } from "./task-state.ts";

/** The rule of a swarm without a schedule of its own. Nobody has asked for its backups, so their pauses and space are limited. */
export const DEFAULT_RULE: VolumeBackup = make("VolumeBackup", { cron: DEFAULTS.backupSchedule });

/** For a backup that a user requests where nobody has set a schedule. It is not {@link DEFAULT_RULE}, whose limits do not apply. */
const REQUESTED_RULE: VolumeBackup = { ...DEFAULT_RULE };

/** The default schedule waits this long after it has come into force, so that it does not pause services during an upgrade. */
const DEFAULT_DELAY_MS = 3_600_000;

/** The rule for services without a setting of their own; undefined if the swarm's backups are switched off. */
export function swarmRuleOf(spec: ClusterSpec | null | undefined): VolumeBackup | undefined {
  return spec?.volumeBackup ?? (!spec || spec.makesNoBackups ? undefined : DEFAULT_RULE);
}

/** A service that exists for one task has its volumes from another. */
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

/** The managers of release 0.6.0. No default backup runs while one remains, because nobody could switch it off. */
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

/** Since when the swarm's schedule counts, once `spec` has replaced that of `stored`. */
export function swarmScheduleSetAtMs(spec: ClusterSpec, stored: Cluster, nowMs: number): number {
  const [rule, old] = [swarmRuleOf(spec), swarmRuleOf(stored.spec)];
  if (!rule) return 0;
  const isKept = hasSameTimes(rule, old) && (rule === DEFAULT_RULE) === (old === DEFAULT_RULE);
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
