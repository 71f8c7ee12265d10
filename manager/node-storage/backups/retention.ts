/** Where backups are kept, for how long, and which ones belong to a copy of a volume. Changes nothing. */
import { parseBackupId } from "../../../contract/backup-id.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { completeAmong, setOf, volumeOf } from "../../../model/backup-sets.ts";
import { hasLostData } from "../../../model/data/copy-state.ts";
import { newestOf } from "../../../model/newest-task.ts";
import {
  claimantsOf,
  leftClaims,
  volumeKey,
  type Replica,
} from "../../../model/data/volume-copies.ts";
import {
  NodeAvailability,
  NodeRole,
  TaskState,
  type Service,
  type StoredBackup,
  type VolumeBackup,
  type VolumeCopy,
} from "../../../proto/generated.ts";
import { slotKey } from "../../store/schema.ts";
import type { StoreView } from "../../store/tables.ts";
import type { BackupNode } from "./catalog.ts";

/** When the backup was made, by the leader's clock at that time. */
export function madeAtMs({ id }: StoredBackup): number {
  return parseBackupId(id)?.madeAtMs ?? 0;
}

/** A backup that is dated in the future was made by a clock that was ahead, so it is older than those made since. */
export function newestFirst(
  backups: readonly StoredBackup[],
  nowMs: number,
): readonly StoredBackup[] {
  const isAhead = (backup: StoredBackup): number => Number(madeAtMs(backup) > nowMs);
  return backups.toSorted((a, b) => isAhead(a) - isAhead(b) || madeAtMs(b) - madeAtMs(a));
}

/**
 * The time beyond which a backup of these services counts as old and wrongly dated. There is none if the last scheduled
 * backup is itself dated in the future: this clock is behind the one that made it, and none was made since.
 */
export function latestPlausibleMs(services: readonly Service[], nowMs: number): number {
  const isBehind = services.some(
    ({ spec, backupStatus }) => spec?.volumeBackup && (backupStatus?.madeAtMs ?? 0) > nowMs,
  );
  return isBehind ? Infinity : nowMs;
}

/** Skep 0.3.0 did not record which copy it had backed up. */
export function hasUnknownOrigin({ sourceNodeId }: StoredBackup): boolean {
  return sourceNodeId === "";
}

/** Whether an operator intended the node to hold other nodes' data. */
export function isTrusted({ node, hasBackupDir }: BackupNode): boolean {
  return hasBackupDir || node.role === NodeRole.MANAGER;
}

/**
 * Ranks the nodes for storing backups: those with a `--backup-dir`, the leader first; then managers; then workers. A
 * drained node may be about to leave, so it comes last in its class.
 */
export function rankKeepers(
  keepers: readonly BackupNode[],
  leaderId: string,
): readonly BackupNode[] {
  const rank = (keeper: BackupNode): number => {
    if (keeper.hasBackupDir) return keeper.node.id === leaderId ? 0 : 1;
    const isDrained = keeper.node.spec?.availability === NodeAvailability.DRAIN;
    return (isTrusted(keeper) ? 2 : 4) + Number(isDrained);
  };
  return keepers.toSorted((a, b) => rank(a) - rank(b) || (a.node.id < b.node.id ? -1 : 1));
}

export interface Retention {
  /** A file for each volume of the set that has just been made. They are included in the list of backups. */
  readonly made: readonly StoredBackup[];
  readonly keep: number;
  /** The nodes with a copy of the file's volume that was left behind, lost or deleted. */
  readonly lostOn: (made: StoredBackup) => ReadonlySet<string>;
  /** The files that stay, however many are newer. @default none */
  readonly isKept?: (file: StoredBackup) => boolean;
  readonly nowMs: number;
}

/** For this long after a task has failed, its replica counts as failing. */
const FAILING_MS = 15 * 60_000;

/** Whether the replica keeps failing, or has failed for good. */
function isFailing(view: StoreView, service: Service, slot: number, nowMs: number): boolean {
  const tasks = [...view.task.by("slot", slotKey({ serviceId: service.id, slot, nodeId: "" }))];
  const newest = newestOf(tasks);
  return tasks.some(
    (task) =>
      task.status?.state === TaskState.FAILED &&
      (task === newest || nowMs - task.status.timestampMs < FAILING_MS),
  );
}

/** Newer sets may hold damaged data. So the last that has passed a drill stays, and all stay while their replica fails. */
function mayBeLastSound(view: StoreView, file: StoredBackup, nowMs: number): boolean {
  const name = parseBackupId(file.id);
  const [service] = view.service.named(name?.service ?? "");
  if (!name || !service) return false;
  if (service.spec?.volumeBackup?.check && service.drillStatus?.passedSets.includes(setOf(file)))
    return true;
  return service.spec?.mode === "replicated" && isFailing(view, service, Number(name.slot), nowMs);
}

/** The retention of a service with this rule, when `made` is its latest set. */
export function retentionOf(
  view: StoreView,
  { keep }: VolumeBackup,
  made: readonly StoredBackup[],
  nowMs: number,
): Retention {
  const lostOn = (file: StoredBackup): ReadonlySet<string> => {
    const copies = view.volumeCopy.by(
      "volume",
      volumeKey({ runtime: file.runtime, name: volumeOf(file) }),
    );
    const lost = [...copies].filter((copy) => hasLostData(copy) || leftClaims(copy).length > 0);
    return new Set(lost.map(({ nodeId }) => nodeId));
  };
  const isKept = (file: StoredBackup): boolean => mayBeLastSound(view, file, nowMs);
  return { made, keep: keep || DEFAULTS.volumeBackupsKept, lostOn, isKept, nowMs };
}

/** The replica and the volume of a backup. */
export const directoryOf = ({ id }: StoredBackup): string => id.slice(0, id.lastIndexOf("/"));

/** Without records, copies can be distinguished only by their node. */
function isSameLineage(a: StoredBackup, b: StoredBackup): boolean {
  if (a.runtime !== b.runtime) return false;
  return a.dataId !== "" && b.dataId !== ""
    ? a.dataId === b.dataId
    : a.sourceNodeId === b.sourceNodeId;
}

/**
 * The files of one volume that expire because of its new backup. It replaces only backups of its own lineage, and those of unknown
 * origin while no data of the volume is known to be lost.
 */
function expiredOfVolume(
  all: readonly StoredBackup[],
  made: StoredBackup,
  { keep, nowMs, ...retention }: Retention,
): readonly StoredBackup[] {
  const lostOn = retention.lostOn(made);
  // Only backups of the same replica and volume compete: an id is `service.slot/volume/time`.
  const beside = all.filter((one) => directoryOf(one) === directoryOf(made));
  const isOnlyLineage =
    lostOn.size === 0 && beside.every((one) => hasUnknownOrigin(one) || isSameLineage(one, made));
  const own = newestFirst(beside, nowMs).filter((one) =>
    hasUnknownOrigin(one) ? isOnlyLineage : isSameLineage(one, made),
  );
  // A backup on several nodes counts once. The new one comes first whatever the dates say, since clocks can be wrong.
  const ids = [...new Set([made, ...own].map(({ id }) => id))];
  // A service may have been stopped because its data is damaged, so the sets of a stop replace only each other.
  const ofStops = new Set([made, ...own].flatMap(({ id, wasStopped }) => (wasStopped ? id : [])));
  const ofRuns = ids.filter((id) => !ofStops.has(id));
  // Beyond `keep`, the newest of each kind stays that later backups may not replace: of unknown origin, with any files,
  // stored away from the volume's node, and from each node where data was lost or left.
  const lasts = [
    own.find(hasUnknownOrigin),
    own.find((one) => !one.isEmpty),
    own.find((one) => one.nodeId !== made.sourceNodeId),
    ...[...lostOn].map((nodeId) => own.find((one) => one.sourceNodeId === nodeId)),
  ];
  const kept = new Set([
    ...ids.slice(0, keep),
    ...ofRuns.slice(0, keep),
    ...lasts.map((one) => one?.id),
  ]);
  return own.filter((one) => !kept.has(one.id) && !retention.isKept?.(one));
}

/** The files that expire because of a new set. A set goes whole or not at all, and an incomplete one does not count. */
export function expired(
  all: readonly StoredBackup[],
  retention: Retention,
): readonly StoredBackup[] {
  const complete = new Set(completeAmong(all));
  // Each volume is judged alone, and only among complete sets: failed attempts must not push out a usable backup.
  const surplus = new Set(
    retention.made.flatMap((made) => expiredOfVolume([...complete], made, retention)),
  );
  // A restore needs the volumes of one moment, so one file that stays keeps its whole set.
  const kept = new Set([...complete].filter((file) => !surplus.has(file)).map(setOf));
  // A part of a set may be all there is of a volume. It goes only once the same data has a complete set.
  const isRemnant = (file: StoredBackup): boolean =>
    !complete.has(file) &&
    retention.made.some(
      (made) => directoryOf(made) === directoryOf(file) && isSameLineage(made, file),
    );
  return all.filter((file) => (surplus.has(file) && !kept.has(setOf(file))) || isRemnant(file));
}

/** The files from which the data of `copy` can be recovered, the best first. */
export function backupsOf(
  copy: VolumeCopy,
  all: readonly StoredBackup[],
  nowMs: number,
): readonly StoredBackup[] {
  const sorted = newestFirst(all, nowMs);
  const isNamed = ({ id }: StoredBackup): boolean => {
    const name = parseBackupId(id);
    const isOwn = ({ service, slot }: Replica): boolean =>
      service === name?.service && String(slot) === name.slot;
    return name?.volume === copy.name && claimantsOf(copy).some(isOwn);
  };
  const known = sorted.filter((one) =>
    one.dataId === ""
      ? one.sourceNodeId === copy.nodeId && isNamed(one)
      : one.dataId === copy.dataId,
  );
  return [...known, ...sorted.filter((one) => hasUnknownOrigin(one) && isNamed(one))];
}
