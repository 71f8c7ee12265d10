/** Which sets stay because newer ones may hold damaged data. Changes nothing. */
import { parseBackupId } from "../../../contract/backup-id.ts";
import { setOf, volumeOf } from "../../../model/backup-sets.ts";
import { activeClaims, volumeKey } from "../../../model/data/volume-copies.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { ownerOf } from "../../../model/owner.ts";
import { TaskState, type Service, type StoredBackup } from "../../../proto/generated.ts";
import { slotKey } from "../../store/schema.ts";
import type { StoreView } from "../../store/tables.ts";
import { usesOf, type CopyUse } from "../../store/volume-uses.ts";

/** For this long after a task has failed, its replica counts as failing. */
const FAILING_MS = 15 * 60_000;

/** The time up to which sets stay because the replica keeps failing, or has failed for good; -Infinity if it does neither. */
function failedAtMs(view: StoreView, service: Service, slot: number, nowMs: number): number {
  if (service.spec?.mode !== "replicated") return -Infinity;
  const tasks = [...view.task.by("slot", slotKey({ serviceId: service.id, slot, nodeId: "" }))];
  const failed = tasks.filter(({ status }) => status?.state === TaskState.FAILED);
  if (failed.some(({ status }) => nowMs - (status?.timestampMs ?? 0) < FAILING_MS)) return Infinity;
  const newest = newestOf(tasks);
  if (!newest || !failed.includes(newest)) return -Infinity;
  // The later of the node's time and the leader's, since either clock may be behind.
  return Math.max(newest.status?.timestampMs ?? 0, newest.meta?.updatedAtMs ?? 0);
}

/** The replicas of the team's other services that write to the file's data, and have no schedule of their own. */
function sharersOf(view: StoreView, saver: Service, file: StoredBackup): readonly CopyUse[] {
  const key = volumeKey({ runtime: file.runtime, name: volumeOf(file) });
  return [...view.volumeCopy.by("volume", key)]
    .filter(({ dataId }) => dataId === file.dataId)
    .flatMap((copy) =>
      [...new Set(activeClaims(copy).map(({ service }) => service))]
        .flatMap((name) => [...view.service.named(name)])
        .filter(({ id, spec, isOneOff }) => id !== saver.id && !isOneOff && !spec?.volumeBackup)
        .filter(({ spec }) => ownerOf(spec) === ownerOf(saver.spec))
        .flatMap((service) => usesOf(view, service))
        .filter(
          (use) => use.isWritten && use.nodeId === copy.nodeId && volumeKey(use.volume) === key,
        ),
    );
}

/** The last set that has passed a drill stays, and so do those from before a failure of any replica that writes to the data. */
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
  if (name.madeAtMs <= failedAtMs(view, service, Number(name.slot), nowMs)) return true;
  // A set records only the stop of the service that it is named after. Another's stop is no later than its last change.
  return sharersOf(view, service, file).some(
    ({ service: other, slot }) =>
      name.madeAtMs <= failedAtMs(view, other, slot, nowMs) ||
      (other.spec?.stopped && name.madeAtMs <= (other.meta?.updatedAtMs ?? 0)),
  );
}
