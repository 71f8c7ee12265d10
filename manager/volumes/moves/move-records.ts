/**
 * What a move writes to the store, besides the holds that keep its replicas stopped. Each "copy" (a volume on one node)
 * has a `VolumeCopy` record, which says whether it is current or outdated.
 */
import { failedPrecondition } from "../../../lib/errors.ts";
import { isOutdated } from "../../../model/data/copy-state.ts";
import { nameOf } from "../../../model/owner.ts";
import { hasEnded } from "../../../model/task-state.ts";
import { copyId, volumeKey } from "../../../model/data/volume-copies.ts";
import { volumesOf } from "../../../model/data/volume-mounts.ts";
import { isRecorded } from "../../../model/data/volume-use.ts";
import type { Task, VolumeName } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";
import { endsOf, mustBeFree, type MovePlan } from "./move-plan.ts";
import { CopyDraft, type Moment } from "../records/copy-draft.ts";
import { handOver, noteIncoming, noteSwitched } from "../records/operation-records.ts";
import { replicaName } from "../replicas.ts";
import { mayMountImageVolume } from "../../../model/data/image-volumes.ts";

/** How a node may treat the existing data of the target's volume. */
export interface Replacement {
  readonly overwrite: boolean;
  /** Whether the existing data is an earlier state of the moved data, and may be deleted. */
  readonly dropReplaced: boolean;
}

/** How the target's volume for `from` is replaced. An outdated copy of other data is kept under another name. */
export function replacementOf(view: StoreView, plan: MovePlan, from: VolumeName): Replacement {
  const { source, target, overwrite } = plan;
  const old = view.volumeCopy.get(copyId(target.id, endsOf(plan, from).to.volume));
  if (!old || !isOutdated(old)) return { overwrite, dropReplaced: false };
  const moved = view.volumeCopy.get(copyId(source.id, from));
  const dropReplaced = old.dataId !== "" && old.dataId === moved?.dataId;
  return {
    overwrite: true,
    dropReplaced,
  };
}

/**
 * Records the target's volume as incoming (being filled, so that no task starts on it) before it gets the new data, so
 * that it does not look current if the move fails.
 */
export function markIncoming(
  tx: Transaction,
  plan: MovePlan,
  volume: VolumeName,
  newId: string,
): Replacement {
  mustBeFree(tx.view, plan, volume);
  const replacement = replacementOf(tx.view, plan, volume);
  const { from, to } = endsOf(plan, volume);
  noteIncoming(tx, from, to, replacement.dropReplaced, newId);
  return replacement;
}

/** The tasks on the source that mount one of the copied volumes, also those that have ended. */
export function tasksOnSource(view: StoreView, { group, source }: MovePlan): readonly Task[] {
  const keys = new Set(group.copied.map(volumeKey));
  return [...view.task.by("node", source.id)].filter(
    (task) =>
      volumesOf(task, source).some((volume) => keys.has(volumeKey(volume))) ||
      group.copied.some(({ name }) => mayMountImageVolume(task, name)),
  );
}

/** Throws if a task may have written to the source since `known` was read, at which time all its tasks had ended. */
export function mustBeUntouched(view: StoreView, plan: MovePlan, known: readonly Task[]): void {
  const ids = new Set(known.filter(hasEnded).map(({ id }) => id));
  const late = tasksOnSource(view, plan).find(({ id }) => !ids.has(id));
  if (late)
    throw failedPrecondition(
      `${replicaName(late)} has started on the old copy during the move: try again`,
      { details: { reason: "changed-meanwhile", kind: "replica", name: replicaName(late) } },
    );
}

/** Makes the target's copies the current ones, and notes that the replicas have left the volumes that were not copied. */
export function handOverAll(tx: Transaction, plan: MovePlan, { nowMs, newId }: Moment): void {
  const { group } = plan;
  // Refuse while a task's use of the volume is unrecorded. Recording it later would make the old copy current again.
  const unnoted = tasksOnSource(tx.view, plan).find((task) => !isRecorded(task));
  if (unnoted)
    throw failedPrecondition(`${replicaName(unnoted)} has only just used the volume: try again`);
  for (const { from, to } of group.copied.map((volume) => endsOf(plan, volume)))
    handOver(tx, from, to, nowMs);
  const draft = new CopyDraft(tx.view);
  for (const volume of group.devices)
    for (const { service, slot } of group.members)
      noteSwitched(draft, endsOf(plan, volume), { service: nameOf(service), slot }, newId);
  draft.write(tx);
}
