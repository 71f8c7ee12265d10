/**
 * Limits the disk space that backup sets of the default schedule take on a node (their "share"). They may take no more
 * than they leave free, apart from the node's reserve: at most half of the space that would be free without them. A set
 * is one backup of all volumes of a replica, and the default schedule applies when no user has set one. A "tree" is an
 * incremental backup, which shares unchanged files with the previous one by hard links.
 */
import { namesText } from "../../lib/counted.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { formatBytes } from "../../lib/units.ts";
import { ID_PRECISION_MS, parseBackupId } from "../../contract/backup-id.ts";
import { correctedMs } from "../../model/backup-retention.ts";
import { completeAmong, setOf, volumeOf } from "../../model/backup-sets.ts";
import { make } from "../../proto/codec.ts";
import {
  BackupFileWorkStep as Step,
  type Node,
  type Service,
  type StoredBackup,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { DataModules } from "../volumes/modules.ts";
import { listNode, onFiles, removeFile } from "./catalog.ts";
import { mayBeLastSound } from "./protected-sets.ts";
import { hasEnded } from "./operation-table.ts";
import { directoryOf, madeAtMs, newestFirst } from "./retention.ts";

/** Half the interval of the default schedule. A set that is younger than this belongs to the current round of backups. */
const ROUND_MS = 12 * 3_600_000;

/** Maximum number of sets that `removalAdvice` names. Its text has to fit into the error field of a backup's status. */
const ADVISED_SETS_MAX = 3;

/** Estimates the space of `files`. A tree shares the files that it has not added with the next older one. */
export function spaceOf(files: readonly StoredBackup[]): number {
  let bytes = 0;
  for (const ofVolume of groupBy(files, directoryOf).values()) {
    const oldestTree = ofVolume
      .filter(({ isIncremental }) => isIncremental)
      .toSorted((a, b) => madeAtMs(a) - madeAtMs(b))[0];
    for (const file of ofVolume)
      bytes += file.isIncremental && file !== oldestTree ? file.addedBytes : file.sizeBytes;
  }
  return bytes;
}

/**
 * Estimates the space that `set` adds to a node that has `stored`. A tree adds the growth of its volume, or as much as
 * the previous tree added if that is more.
 */
function growthOf(set: readonly StoredBackup[], stored: readonly StoredBackup[]): number {
  const growths = set.map((file) => {
    const earlier = stored.filter((one) => directoryOf(one) === directoryOf(file));
    const [last, beforeLast] = newestFirst(earlier, Infinity);
    if (!last?.isIncremental) return file.sizeBytes;
    return Math.max(0, file.sizeBytes - last.sizeBytes, beforeLast ? last.addedBytes : 0);
  });
  return growths.reduce((sum, bytes) => sum + bytes, 0);
}

function serviceOf(view: StoreView, { id }: StoredBackup): Service | undefined {
  const [service] = view.service.named(parseBackupId(id)?.service ?? "");
  return service;
}

/** Advice that names the sets of removed services among `files`, since only a user deletes their last ones; empty if there are none. */
function removalAdvice(view: StoreView, files: readonly StoredBackup[]): string {
  const removed = files.filter((file) => !serviceOf(view, file));
  const sets = [...groupBy(removed, setOf)].toSorted(([, a], [, b]) => spaceOf(b) - spaceOf(a));
  if (sets.length === 0) return "";
  const largest = sets.slice(0, ADVISED_SETS_MAX).map(([id]) => id);
  return `. Removed services have ${formatBytes(spaceOf(removed))} there. If you no longer need their data: swarm backup rm ${largest.join(" ")}`;
}

/** The earliest date that the service's latest sets can have. */
function lastMadeMs(service: Service | undefined): number {
  return (service?.backupStatus?.madeAtMs || Infinity) - ID_PRECISION_MS;
}

/** Whether the service has recorded the file's set as the latest of its replica. */
function isRecordedLatest(service: Service | undefined, file: StoredBackup): boolean {
  return Object.values(service?.backupStatus?.keepers ?? {}).some(
    ({ backupId }) => backupId !== "" && setOf({ ...file, id: backupId }) === setOf(file),
  );
}

/** The sets of the default schedule among a node's files that may be evicted for a new one, the oldest first. The last set of a volume never is. */
export function evictableSets(
  view: StoreView,
  stored: readonly StoredBackup[],
  nowMs: number,
): readonly (readonly StoredBackup[])[] {
  // An unfinished restore or recovery may be retried, and then needs the same set again.
  const operations = [...view.dataOperation.all()];
  if (operations.some((one) => (one.restore || one.recovery) && !hasEnded(one))) return [];
  const sound = completeAmong(stored).filter(({ damage, isEmpty }) => !damage && !isEmpty);
  const soundByVolume = groupBy(sound, directoryOf);
  const mayGo = (file: StoredBackup): boolean => {
    if (!file.isUnasked) return false;
    const service = serviceOf(view, file);
    if (service && mayBeLastSound(view, service, file, nowMs)) return false;
    // A set that is dated in the future can be replaced by one that was made since. Otherwise it could block backups for
    // years.
    const isAhead = madeAtMs(file) > nowMs;
    // If the latest set was dated by a clock that was behind, older sets look newer. So only a set of the current round
    // can replace it.
    const earliestMs = isRecordedLatest(service, file) ? nowMs - ROUND_MS : 0;
    const isLater = (other: StoredBackup): boolean =>
      other.dataId === file.dataId &&
      madeAtMs(other) >= earliestMs &&
      madeAtMs(other) <= nowMs &&
      (madeAtMs(other) > madeAtMs(file) || (isAhead && madeAtMs(other) >= lastMadeMs(service)));
    return soundByVolume.get(directoryOf(file))?.some(isLater) ?? false;
  };
  const timeOf = (file: StoredBackup): number =>
    correctedMs(madeAtMs(file), serviceOf(view, file)?.backupStatus?.setBack, nowMs);
  const oldestFirst = stored.toSorted((a, b) => timeOf(a) - timeOf(b));
  const sets = [...groupBy(oldestFirst, setOf).values()];
  // A set is evictable if newer backups replace all its non-empty volumes, and at least one volume.
  const isReplaced = (set: readonly StoredBackup[]): boolean =>
    set.some(mayGo) && set.every((file) => mayGo(file) || file.isEmpty);
  return sets.filter(isReplaced);
}

/**
 * Makes room for `set` within the share on `node`, by deleting old sets of the default schedule. It deletes none if that would
 * not be enough.
 * @param mayEvict false for a set that is only moved, and so replaces none
 * @returns a warning that names the services whose sets were deleted; empty if none were
 * @throws SwarmError `exhausted` if the set does not fit
 */
export async function makeRoomInShare(
  node: Node,
  set: readonly StoredBackup[],
  modules: DataModules,
  signal: AbortSignal,
  { mayEvict = true }: { readonly mayEvict?: boolean } = {},
): Promise<string> {
  const { store, nodes, clock, log } = modules;
  const { backups: stored, skippedNodes = [] } = await listNode(modules, node, "", signal);
  if (!stored) throw new SwarmError("unavailable", skippedNodes[0]?.reason ?? "");
  const own = stored.filter(({ isUnasked }) => isUnasked);
  const growth = growthOf(set, stored);
  const fitsWithout = (gone: readonly StoredBackup[]): Promise<boolean> => {
    const left = spaceOf(own.filter((file) => !gone.includes(file)));
    const freed = spaceOf(own) - left;
    // Afterwards, the sets take `left + growth`, and the free space has changed by `freed - growth`.
    const backup = make("StoredBackup", { sizeBytes: Math.max(0, left + 2 * growth - freed) });
    return nodes.call(onFiles(node.id, { step: Step.CHECK_ROOM, backup }), signal).then(
      () => true,
      (error: unknown) => (isSwarmError(error, "exhausted") ? false : Promise.reject(error)),
    );
  };
  if (await fitsWithout([])) return "";
  const evictable = mayEvict ? evictableSets(store.view, stored, clock.now()) : [];
  if (!(await fitsWithout(evictable.flat()))) {
    const text = `volume ${set.map(volumeOf).join(", ")} does not fit on node ${nodes.nameOf(node.id)}: it needs ${formatBytes(growth)} beside ${formatBytes(spaceOf(own))} of other default backups, which may take only half of the free disk. Free some space there, or set a schedule, whose backups may take more`;
    throw new SwarmError("exhausted", text + removalAdvice(store.view, own));
  }
  let count = 1;
  while (count < evictable.length && !(await fitsWithout(evictable.slice(0, count).flat())))
    count++;
  const evicted = evictable.slice(0, count).flat();
  for (const file of evicted) {
    await removeFile(modules, file, signal);
    log.warn(
      { backup: file.id, nodeId: node.id },
      "deleted an old backup to make room for a new one",
    );
  }
  const services = new Set(evicted.flatMap(({ id }) => parseBackupId(id)?.service ?? []));
  return `old backups of ${namesText([...services])} were deleted early on node ${nodes.nameOf(node.id)}, because default backups may take only half of the free disk. Free some space there, or set a schedule, whose backups may take more`;
}

/**
 * Evicts old sets after a new tree was stored, since its real size is known only then and may exceed the estimate. If
 * that fails or frees too little, the next backup reports it.
 * @returns as {@link makeRoomInShare}
 */
export async function returnToShare(
  node: Node,
  modules: DataModules,
  signal: AbortSignal,
): Promise<string> {
  return await makeRoomInShare(node, [], modules, signal).catch((error: unknown) => {
    if (signal.aborted || !isSwarmError(error)) throw error;
    return "";
  });
}
