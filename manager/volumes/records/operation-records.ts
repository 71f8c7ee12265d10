/**
 * How moves, restores, recoveries and removals change the records of volume copies. A copy is a volume on one node. Its
 * "claims" name the replicas that use it or have left it, and copies of the same data share a data ID. Each function
 * writes to the caller's transaction.
 */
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
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";
import { copiesOf } from "../../store/volume-lookup.ts";
import { CopyDraft, type PlacedVolume } from "./copy-draft.ts";
import { NO_TEAM } from "../../../model/data/volume-access.ts";

/** The fields of a copy that an operation has just filled. The volume may have been recreated, so its instance ID is reset. */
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
 * Call this when `current` was reverted to an earlier state, so that outdated copies may have newer data. It clears
 * their data ID, because a move deletes an outdated copy that has the moved data's ID.
 */
export function noteRewound(draft: CopyDraft, current: VolumeCopy): void {
  for (const copy of draft.copiesOf(current))
    if (isOutdated(copy) && copy.dataId === current.dataId) draft.put({ ...copy, dataId: "" });
}

/**
 * Marks `to` as the target of a move. It gets the moved data's ID only if it has no unrelated data, which a retry of
 * the move would then delete. If that data is another team's, no team owns `to` until {@link handOver}, because a failed
 * move may leave either team's data in it.
 * @param isEarlier whether `to` has an earlier state of the moved data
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
  const isFree = moved && (isEarlier || !hasFiles(copy));
  const dataId = isFree ? moved.dataId : newId;
  const isOwn = isFree || copy.teamId === moved?.teamId;
  const teamId = isOwn ? moved?.teamId || (copy.teamId && NO_TEAM) : NO_TEAM;
  draft.put({ ...copy, teamId, state: State.INCOMING, claims: [], dataId });
  draft.write(tx);
}

export function noteLocked(tx: Transaction, placed: PlacedVolume, newId: () => string): void {
  const draft = new CopyDraft(tx.view);
  draft.put({ ...draft.getOrMake(placed, newId), isLocked: true });
  draft.write(tx);
}

/**
 * Marks a volume that a recovery is about to replace as superseded, so that no replica starts on it until all volumes
 * of its replica are restored. Another team loses the volume now, because a failed recovery may leave the data of
 * `lost` in it.
 * @returns whose data the volume had
 */
export function noteRecoveryTarget(
  tx: Transaction,
  placed: PlacedVolume,
  lost: Pick<VolumeCopy, "dataId" | "teamId">,
): Ownership {
  const draft = new CopyDraft(tx.view);
  const copy = draft.getOrMake(placed, () => lost.dataId);
  const teamId = copy.teamId === lost.teamId ? copy.teamId : copy.teamId && NO_TEAM;
  draft.put({ ...superseded(copy), teamId, isLocked: true });
  draft.write(tx);
  return ownershipOf(tx.view, placed);
}

/**
 * Removes the recovered replicas' claims from the copies that they started on after the loss. Returns the copies left
 * without a claim.
 */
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
 * Records that the data of `from` has replaced that of `to`, and that the replicas of `from` continue on `to`.
 * @param isLeftBehind whether `to` got an older version from a backup, so that `from` is left behind instead of
 * superseded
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
  assert(source, "the source of a move or recovery has a record");
  const target = draft.getOrMake(to, () => source.dataId);
  // A replica that had left the source uses the target only after a recovery, or if it already used the target.
  const taken = source.claims.map((claim) => ({
    ...claim,
    hasLeft: claim.hasLeft && !isLeftBehind && !isUsedBy(target, claim),
  }));
  const kept = activeClaims(target).filter((claim) => !claimOf(source, claim));
  const claims = [...kept, ...taken];
  const { owner, dataId } = source;
  // Use NO_TEAM rather than "", which would let the target's old labels give the data to the target's previous team.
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

/** Records that the replica has moved to `to` without the data of `from`, which could not be copied or recovered. */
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

/** Records that a backup was restored into the volume. Its claims stay, and a superseded copy becomes usable again. */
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

export type Ownership = Pick<VolumeCopy, "teamId" | "formerUsers">;

/**
 * Whose data the volume has before it is replaced. A superseded copy has no claims, so those of the copies with the
 * same data ID count too.
 */
export function ownershipOf(view: StoreView, { nodeId, volume }: PlacedVolume): Ownership {
  const { id, dataId, teamId = "" } = view.volumeCopy.get(copyId(nodeId, volume)) ?? {};
  const services = copiesOf(view, volume)
    .filter((one) => one.id === id || (one.dataId !== "" && one.dataId === dataId))
    .flatMap(({ claims }) => claims.map(({ service }) => service));
  return { teamId, formerUsers: { services: [...new Set(services)] } };
}

/**
 * Records who owned the data that a move, restore or recovery has set aside in the volume `placed`. That volume has no
 * labels, so only admins see it until this is recorded. The team cannot be derived from the node's next report, because
 * the original volume may belong to another team by then.
 */
export function noteReplaced(
  tx: Transaction,
  placed: PlacedVolume,
  former: Ownership,
  newId: () => string,
): void {
  const draft = new CopyDraft(tx.view);
  draft.put({ ...superseded(draft.getOrMake(placed, newId)), isPresent: true, ...former });
  draft.write(tx);
}

/** Gives the restored replica a claim on a restored volume that has none, because its record was gone. */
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

/** Deletes the record of a volume that a user has removed. */
export function forget(tx: Transaction, placed: PlacedVolume): void {
  const copy = tx.view.volumeCopy.get(copyId(placed.nodeId, placed.volume));
  if (copy) tx.remove("volumeCopy", copy);
}
