/** The record changes of volume operations. Each is part of the transaction that restarts the replicas. */
import { assert } from "../../../lib/assert.ts";
import {
  hasFiles,
  isOutdated,
  isUntouched,
  leftBy,
  superseded,
  usedBy,
  withClaims,
} from "../../../model/data/copy-state.ts";
import {
  activeClaims,
  claimOf,
  copyId,
  isUsedBy,
  type Replica,
} from "../../../model/data/volume-copies.ts";
import { VolumeCopyState as State, type VolumeCopy } from "../../../proto/generated.ts";
import type { Transaction } from "../../store/transaction.ts";
import { CopyDraft, type PlacedVolume } from "./copy-draft.ts";
import { NO_TEAM } from "../../../model/data/volume-access.ts";

/** A copy that an operation has just filled, and perhaps created again. */
const FILLED = {
  state: State.CURRENT,
  isPresent: true,
  isEmpty: false,
  lostAtMs: 0,
  instanceId: "",
  restoredVersion: 0,
  generation: 0,
  hasGoneBack: false,
} as const;

/**
 * `current` was reverted to an earlier state, so its outdated copies may have newer data. They lose its id, because a
 * move deletes an outdated copy with the same id, and keeps any other.
 */
export function noteRewound(draft: CopyDraft, current: VolumeCopy): void {
  for (const copy of draft.copiesOf(current))
    if (isOutdated(copy) && copy.dataId === current.dataId) draft.put({ ...copy, dataId: "" });
}

/**
 * A move is about to fill `to`. That gets the moved data's id only if it has no other data, which a later attempt would
 * have to keep.
 * @param isEarlier whether it has an earlier state of the moved data
 */
export function noteIncoming(
  tx: Transaction,
  from: PlacedVolume,
  to: PlacedVolume,
  isEarlier: boolean,
  newId: string,
): void {
  const draft = new CopyDraft(tx.view);
  const copy = draft.getOrMake(to, () => newId);
  const moved = draft.get(from);
  const dataId = moved && (isEarlier || !hasFiles(copy)) ? moved.dataId : newId;
  const teamId = moved?.teamId || (copy.teamId && NO_TEAM);
  draft.put({ ...copy, teamId, state: State.INCOMING, claims: [], dataId });
  draft.write(tx);
}

export function noteLocked(tx: Transaction, placed: PlacedVolume, newId: () => string): void {
  const draft = new CopyDraft(tx.view);
  draft.put({ ...draft.getOrMake(placed, newId), isLocked: true });
  draft.write(tx);
}

/** A recovery is about to replace the volume. No replica may take it until the whole set is there. */
export function noteWithdrawn(tx: Transaction, placed: PlacedVolume, dataId: string): void {
  const draft = new CopyDraft(tx.view);
  draft.put({ ...superseded(draft.getOrMake(placed, () => dataId)), isLocked: true });
  draft.write(tx);
}

/** The recovered replicas give up the copies that they have started on meanwhile. Returns those that nobody claims any more. */
export function noteGivenUp(
  tx: Transaction,
  copies: readonly VolumeCopy[],
  isRecovered: (replica: Replica) => boolean,
): readonly VolumeCopy[] {
  const draft = new CopyDraft(tx.view);
  const changed = copies.map((copy) => {
    const claims = copy.claims.filter((claim) => !isRecovered(claim));
    return claims.length > 0 ? withClaims(copy, claims) : superseded(copy);
  });
  for (const copy of changed) draft.put(copy);
  draft.write(tx);
  return changed.filter(({ claims }) => claims.length === 0);
}

/**
 * The data of `from` has replaced that of `to`. The replicas of `from` continue there.
 * @param isLeftBehind whether `to` has an older version, so that `from` is not superseded
 */
export function handOver(
  tx: Transaction,
  from: PlacedVolume,
  to: PlacedVolume,
  nowMs: number,
  { isLeftBehind = false }: { readonly isLeftBehind?: boolean } = {},
): void {
  const draft = new CopyDraft(tx.view);
  const source = draft.get(from);
  assert(source, "the source of a handover has a record");
  const target = draft.getOrMake(to, () => source.dataId);
  // Replicas that had left the source return to its data only if it was recovered for them, or replaces their data.
  const taken = source.claims.map((claim) => ({
    ...claim,
    hasLeft: claim.hasLeft && !isLeftBehind && !isUsedBy(target, claim),
  }));
  const kept = activeClaims(target).filter((claim) => !claimOf(source, claim));
  const claims = [...kept, ...taken];
  const { owner, dataId } = source;
  // An empty team would let the labels of the target decide, and give the data to the team that it had before.
  const teamId = source.teamId || (target.teamId && NO_TEAM);
  draft.put(
    withClaims({ ...target, ...FILLED, owner, teamId, dataId, lastUsedAtMs: nowMs }, claims),
  );
  const left = source.claims.map((claim) => ({ ...claim, hasLeft: true }));
  // After a move the target has everything, so the source is superseded. After a recovery the source may have writes
  // that the backup lacks: it keeps its claims, which protect it.
  if (isLeftBehind) draft.put({ ...withClaims(source, left), state: State.LEFT_BEHIND });
  else draft.put({ ...superseded(source), lostAtMs: 0 });
  if (isLeftBehind) noteRewound(draft, source);
  draft.write(tx);
}

/** The replica has moved without the data of `from`, which is on a device. It goes on with `to`. */
export function noteSwitched(
  draft: CopyDraft,
  { from, to }: { readonly from: PlacedVolume; readonly to: PlacedVolume },
  replica: Replica,
  newId: () => string,
): void {
  const copy = draft.get(from);
  if (!copy || !claimOf(copy, replica)) return;
  draft.put(leftBy(copy, replica));
  const fresh = draft.getOrMake(to, newId);
  if (!isOutdated(fresh)) draft.put(usedBy(fresh, replica));
}

/** A backup was restored into the volume. Its replicas stay; a copy that was superseded is a candidate again. */
export function noteRestored(
  tx: Transaction,
  placed: PlacedVolume,
  {
    dataId,
    teamId = "",
    nowMs,
  }: { readonly teamId?: string; readonly dataId: string; readonly nowMs: number },
): void {
  const draft = new CopyDraft(tx.view);
  const copy = draft.getOrMake(placed, () => dataId);
  draft.put(withClaims({ ...copy, ...FILLED, dataId, teamId, lastUsedAtMs: nowMs }, copy.claims));
  draft.write(tx);
}

/** A restored volume that no replica claims, because its record was gone, is the data of the replica that was restored. */
export function noteRestoredFor(
  tx: Transaction,
  placed: PlacedVolume,
  replica: Replica,
  owner: string,
): void {
  const draft = new CopyDraft(tx.view);
  const copy = draft.get(placed);
  if (copy && isUntouched(copy))
    draft.put(usedBy({ ...copy, owner: copy.owner || owner }, replica));
  draft.write(tx);
}

/** The volume was removed at a user's request. */
export function forget(tx: Transaction, placed: PlacedVolume): void {
  const copy = tx.view.volumeCopy.get(copyId(placed.nodeId, placed.volume));
  if (copy) tx.remove("volumeCopy", copy);
}
