/**
 * Decides which backups expire, and which belong to a copy of a volume. A backup set has one backup of each volume of a
 * replica. A lineage (`dataId`) identifies data across moves and restores; a volume that starts empty gets a new one.
 * Pure.
 */
import { ID_PRECISION_MS, parseBackupId } from "../../contract/backup-id.ts";
import { CHANGE_GRACE_MS } from "../../contract/kept-backups.ts";
import { groupBy } from "../../lib/group-by.ts";
import {
  clockSetBackAtMs,
  correctedMs,
  countsOf,
  ruleChangedAtMs,
} from "../../model/backup-retention.ts";
import { DEFAULT_RULE } from "../../model/backup-schedule.ts";
import { completeAmong, setOf, volumeOf } from "../../model/backup-sets.ts";
import { hasLostData } from "../../model/data/copy-state.ts";
import {
  claimantsOf,
  leftClaims,
  volumeKey,
  type Replica,
} from "../../model/data/volume-copies.ts";
import type {
  ClockStep,
  Service,
  StoredBackup,
  VolumeBackup,
  VolumeCopy,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { mayBeLastSound } from "./protected-sets.ts";
import { retainedSets, type Dated, type Policy } from "./retained-sets.ts";
import { ruleOf } from "../store/backup-coverage.ts";

/** When the backup was made, by the leader's clock at that time. */
export function madeAtMs({ id }: StoredBackup): number {
  return parseBackupId(id)?.madeAtMs ?? 0;
}

/** Sorts by date, but puts backups that are dated in the future last: a clock that was ahead made them, before the others. */
export function newestFirst(
  backups: readonly StoredBackup[],
  nowMs: number,
): readonly StoredBackup[] {
  const isAhead = (backup: StoredBackup): number => Number(madeAtMs(backup) > nowMs);
  return backups.toSorted((a, b) => isAhead(a) - isAhead(b) || madeAtMs(b) - madeAtMs(a));
}

/**
 * The latest believable date of a backup of these services; normally now. It is Infinity if their last scheduled backup
 * is dated in the future, since then this clock is the one that is behind.
 */
export function latestPlausibleMs(
  view: StoreView,
  services: readonly Service[],
  nowMs: number,
): number {
  const isBehind = services.some(
    (service) => ruleOf(view, service) && (service.backupStatus?.madeAtMs ?? 0) > nowMs,
  );
  return isBehind ? Infinity : nowMs;
}

export interface Retention extends Policy {
  /** A file for each volume of the set that has just been made. They are included in the list of backups. */
  readonly made: readonly StoredBackup[];
  /** The nodes on which a copy of the file's volume was left behind, lost or deleted. */
  readonly lostOn: (made: StoredBackup) => ReadonlySet<string>;
  /** The files that stay, however many are newer. @default none */
  readonly isKept?: (file: StoredBackup) => boolean;
  /** Dates beyond this are wrong; see {@link latestPlausibleMs}. @default `nowMs` */
  readonly latestMs?: number;
  /** A step back of the leader's clock. Sets that were made after it may be newer than their dates. @default none */
  readonly setBack?: ClockStep | null | undefined;
}

/** The retention of a service with this rule, when `made` is its latest set. */
export function retentionOf(
  view: StoreView,
  service: Service,
  rule: VolumeBackup,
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
  const [cluster] = view.cluster.all();
  // No user has asked for the default schedule, so it must not delete backups from before it began.
  const isDefault = ruleOf(view, service) === DEFAULT_RULE;
  const startMs = isDefault ? cluster?.backupScheduleSetAtMs || Infinity : 0;
  // The default schedule's own backups are recognized by `isUnasked`, since a wrong clock can date them before its start.
  const isEarlier = (file: StoredBackup): boolean =>
    !file.isUnasked && madeAtMs(file) < startMs - ID_PRECISION_MS;
  // After the clock has gone back, the sets that are dated in the future are the latest ones, whichever time was right.
  const isJustSetBack = Math.abs(nowMs - clockSetBackAtMs(service, nowMs)) < CHANGE_GRACE_MS;
  const isKept = (file: StoredBackup): boolean =>
    isEarlier(file) ||
    (isJustSetBack && madeAtMs(file) > nowMs) ||
    mayBeLastSound(view, service, file, nowMs);
  const policy = { counts: countsOf(rule), timeZone: rule.timeZone, minAgeMs: 0, nowMs };
  const changedAtMs = ruleChangedAtMs(service, cluster, nowMs);
  return { ...policy, changedAtMs, made, lostOn, isKept, setBack: service.backupStatus?.setBack };
}

/** The directory part of a backup's ID, `SERVICE.SLOT/VOLUME`. */
export const directoryOf = ({ id }: StoredBackup): string => id.slice(0, id.lastIndexOf("/"));

/**
 * Whether two backups are of the same data. Without data IDs, compare their source nodes. A backup that has neither
 * matches nothing.
 */
function isSameLineage(a: StoredBackup, b: StoredBackup): boolean {
  if (a.runtime !== b.runtime) return false;
  return a.dataId !== "" && b.dataId !== ""
    ? a.dataId === b.dataId
    : a.sourceNodeId !== "" && a.sourceNodeId === b.sourceNodeId;
}

/** Whether the file was made of the same data and replica as `made`, while its service had another name. */
function isBeforeRename(file: StoredBackup, made: StoredBackup): boolean {
  const [old, name] = [parseBackupId(file.id), parseBackupId(made.id)];
  const isSameData = file.dataId !== "" && file.dataId === made.dataId;
  const isSamePlace = old?.slot === name?.slot && old?.volume === name?.volume;
  return isSameData && isSamePlace && file.teamId === made.teamId;
}

/** Merges the files of one backup on several nodes. `requestedBy` and `wasStopped` count if any file has them. */
function datedAmong(files: readonly StoredBackup[]): readonly Dated[] {
  return [...groupBy(files, ({ id }) => id)].map(([id, same]) => ({
    id,
    atMs: madeAtMs(same[0]),
    requestedBy: same.find(({ requestedBy }) => requestedBy)?.requestedBy ?? "",
    wasStopped: same.some(({ wasStopped }) => wasStopped),
  }));
}

/**
 * Like {@link retainedSets}; the first of `sets` is the new one, and stays first. After the clock has stepped back,
 * nobody knows whether it was right before or after the step, so a set is retained if it would be in either case.
 */
function retainedByEitherClock(
  sets: readonly Dated[],
  retention: Retention,
): ReadonlyMap<string, string> {
  const { setBack, nowMs } = retention;
  const [made, ...others] = sets;
  const kept = retainedSets(sets, retention);
  if (!made || !setBack || nowMs < setBack.fromMs) return kept;
  const corrected = others
    .map((one) => ({ ...one, atMs: correctedMs(one.atMs, setBack, nowMs) }))
    .toSorted((a, b) => b.atMs - a.atMs);
  return new Map([...retainedSets([made, ...corrected], retention), ...kept]);
}

/**
 * The backups of the same replica, volume and lineage as the new backup `made`, each with the reason why it is
 * retained, or "" if it expires.
 */
function judgeVolume(
  all: readonly StoredBackup[],
  made: StoredBackup,
  retention: Retention,
): readonly (readonly [StoredBackup, string])[] {
  const lostOn = retention.lostOn(made);
  // Only backups of the same replica and volume compete: an id is `service.slot/volume/time`.
  const beside = all.filter(
    (one) => directoryOf(one) === directoryOf(made) || isBeforeRename(one, made),
  );
  const own = newestFirst(beside, retention.latestMs ?? retention.nowMs).filter((one) =>
    isSameLineage(one, made),
  );
  // The new one comes first whatever the dates say, since clocks can be wrong.
  const keptAmong = (files: readonly StoredBackup[]): ReadonlyMap<string, string> =>
    retainedByEitherClock(datedAmong([made, ...files]), retention);
  // Count twice, with and without damaged backups: a damaged one displaces no sound one, but stays for its usual time,
  // since most of its files are usable.
  const kept = new Map([...keptAmong(own.filter(({ damage }) => !damage)), ...keptAmong(own)]);
  // As a safeguard, also retain the newest backup that is not empty, the newest that is stored away from the volume's
  // node, and the newest from each node where data was lost or left behind.
  const lasts = [
    own.find((one) => !one.isEmpty),
    own.find((one) => one.nodeId !== made.sourceNodeId),
    ...[...lostOn].map((nodeId) => own.find((one) => one.sourceNodeId === nodeId)),
  ];
  const isSafeguard = (one: StoredBackup): boolean =>
    lasts.some((last) => last?.id === one.id) || (retention.isKept?.(one) ?? false);
  return own.map((one) => [one, kept.get(one.id) ?? (isSafeguard(one) ? "safeguard" : "")]);
}

/**
 * The reason why each backup is retained, or "". Only complete sets count, so that failed attempts cannot push out a
 * usable backup.
 */
export function judged(
  all: readonly StoredBackup[],
  retention: Retention,
): ReadonlyMap<StoredBackup, string> {
  const complete = completeAmong(all);
  return new Map(retention.made.flatMap((made) => judgeVolume(complete, made, retention)));
}

/** The files that expire because of a new set. A complete set expires as a whole or not at all. */
export function expired(
  all: readonly StoredBackup[],
  retention: Retention,
): readonly StoredBackup[] {
  const complete = new Set(completeAmong(all));
  const surplus = new Set(
    [...judged(all, retention)].flatMap(([file, reason]) => (reason === "" ? file : [])),
  );
  // A restore needs the volumes of one moment, so one file that stays keeps its whole set.
  const kept = new Set([...complete].filter((file) => !surplus.has(file)).map(setOf));
  // An incomplete set may have the only backup of a volume. It expires only once the same data is in a complete set.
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
  // A backup that names no node may be of another copy with that name, so it is the last resort.
  return [...known, ...sorted.filter((one) => one.sourceNodeId === "" && isNamed(one))];
}
