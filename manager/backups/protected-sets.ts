/**
 * Decides which backup sets (each is one backup of all volumes of a replica) are protected from deletion because newer
 * ones may contain damaged data. Pure.
 */
import { parseBackupId } from "../../contract/backup-id.ts";
import { setOf, volumeOf } from "../../model/backup-sets.ts";
import { activeClaims, volumeKey } from "../../model/data/volume-copies.ts";
import { newestOf } from "../../model/newest-task.ts";
import { ownerOf } from "../../model/owner.ts";
import { TaskState, type Service, type StoredBackup } from "../../proto/generated.ts";
import { slotKey } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";
import { usesOf, type CopyUse } from "../store/volume-uses.ts";

/** For this long after a task has failed, its replica counts as failing. */
const FAILING_MS = 15 * 60_000;

/** Stands for the failure time of a replica that keeps failing. Only {@link failingSince} knows when that began. */
const IN_CRASH_LOOP = Infinity;

/**
 * When the replica's last task failed; {@link IN_CRASH_LOOP} if any task failed recently; -Infinity if the replica has
 * not failed.
 */
function failedAtMs(view: StoreView, service: Service, slot: number, nowMs: number): number {
  if (service.spec?.mode !== "replicated") return -Infinity;
  const tasks = [...view.task.by("slot", slotKey({ serviceId: service.id, slot, nodeId: "" }))];
  const failed = tasks.filter(({ status }) => status?.state === TaskState.FAILED);
  if (failed.some(({ status }) => nowMs - (status?.timestampMs ?? 0) < FAILING_MS))
    return IN_CRASH_LOOP;
  const newest = newestOf(tasks);
  if (!newest || !failed.includes(newest)) return -Infinity;
  // The later of the node's time and the leader's, since either clock may be behind.
  return Math.max(newest.status?.timestampMs ?? 0, newest.meta?.updatedAtMs ?? 0);
}

/** The replicas of the team's other services that write to the file's data, and have no schedule of their own. */
function sharersOf(view: StoreView, covering: Service, file: StoredBackup): readonly CopyUse[] {
  const key = volumeKey({ runtime: file.runtime, name: volumeOf(file) });
  return [...view.volumeCopy.by("volume", key)]
    .filter(({ dataId }) => dataId === file.dataId)
    .flatMap((copy) =>
      [...new Set(activeClaims(copy).map(({ service }) => service))]
        .flatMap((name) => [...view.service.named(name)])
        .filter(({ id, spec, isOneOff }) => id !== covering.id && !isOneOff && !spec?.volumeBackup)
        .filter(({ spec }) => ownerOf(spec) === ownerOf(covering.spec))
        .flatMap((service) => usesOf(view, service))
        .filter(
          (use) => use.isWritten && use.nodeId === copy.nodeId && volumeKey(use.volume) === key,
        ),
    );
}

/** {@link failedAtMs} for all replicas that write to the file's data. For one that was stopped, it is the time of the stop. */
function failureTimesOf(
  view: StoreView,
  service: Service,
  file: StoredBackup,
  nowMs: number,
): readonly number[] {
  // A set's `wasStopped` covers only the service that made it. For another stopped service, use its last update, which is
  // no earlier than the stop.
  const ofSharers = sharersOf(view, service, file).flatMap(({ service: other, slot }) => [
    failedAtMs(view, other, slot, nowMs),
    other.spec?.stopped ? (other.meta?.updatedAtMs ?? 0) : -Infinity,
  ]);
  const slot = Number(parseBackupId(file.id)?.slot);
  return [failedAtMs(view, service, slot, nowMs), ...ofSharers];
}

/**
 * Computes `BackupStatus.failingSinceMs` after a backup. It is stored because the task history is too short to show
 * when a crash loop began.
 * @param places the slots (node IDs for a global service) of all replicas that are backed up
 * @param made the files of the new sets
 */
export function failingSince(
  view: StoreView,
  service: Service,
  { places, made }: { readonly places: readonly string[]; readonly made: readonly StoredBackup[] },
  nowMs: number,
): Readonly<Record<string, number>> {
  const { failingSinceMs: noted = {}, madeAtMs = 0 } = service.backupStatus ?? {};
  const entries = places.flatMap((place) => {
    const files = made.filter(({ id }) => parseBackupId(id)?.slot === place);
    const isFailing =
      files.length === 0
        ? place in noted
        : files.some((file) => failureTimesOf(view, service, file, nowMs).includes(IN_CRASH_LOOP));
    // A clock that is behind must not date the failures before the last sound set.
    return isFailing ? [[place, noted[place] ?? Math.max(nowMs, madeAtMs)] as const] : [];
  });
  return Object.fromEntries(entries);
}

/**
 * Whether the file may be the last sound backup of its data, and must be kept. That holds for the last set that passed
 * a restore drill (a test restore), and for sets from before a failure of any replica that writes to the data. During a
 * crash loop, only the first new set is protected too.
 */
export function mayBeLastSound(
  view: StoreView,
  service: Service,
  file: StoredBackup,
  nowMs: number,
): boolean {
  const name = parseBackupId(file.id);
  if (!name) return false;
  if (service.spec?.volumeBackup?.check && service.drillStatus?.passedSets.includes(setOf(file)))
    return true;
  // Until a backup has noted the crash loop, all sets stay.
  const sinceMs = service.backupStatus?.failingSinceMs[name.slot] ?? Infinity;
  return failureTimesOf(view, service, file, nowMs).some(
    (atMs) => name.madeAtMs <= (atMs === IN_CRASH_LOOP ? sinceMs : atMs),
  );
}
