/** What operations on volumes change in the records. Each is part of the transaction that lets the replicas start again. */
import { assert } from "../../../lib/assert.ts";
import { activeClaims, claimOf, withClaims } from "../../../model/volume-copies.ts";
import { VolumeCopyState as State } from "../../../proto/generated.ts";
import type { Transaction } from "../../store/transaction.ts";
import { CopyDraft, type PlacedVolume } from "./copy-draft.ts";

/** A copy that an operation has just filled. */
const FILLED = { state: State.CURRENT, isPresent: true, isEmpty: false, lostAtMs: 0 } as const;

/**
 * The data of `from` is now in `to`, whose own was replaced. The replicas of `from` go on there.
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
  // Replicas that had left the source return to its data only if it was recovered for them, or replaces theirs.
  const taken = source.claims.map((claim) => ({
    ...claim,
    hasLeft: claim.hasLeft && !isLeftBehind && claimOf(target, claim)?.hasLeft !== false,
  }));
  const kept = activeClaims(target).filter((claim) => !claimOf(source, claim));
  const claims = [...kept, ...taken];
  const { owner, dataId } = source;
  draft.put(withClaims({ ...target, ...FILLED, owner, dataId, lastUsedAtMs: nowMs }, claims));
  const left = source.claims.map((claim) => ({ ...claim, hasLeft: true }));
  if (isLeftBehind) draft.put({ ...withClaims(source, left), state: State.LEFT_BEHIND });
  else draft.put({ ...source, claims: [], state: State.SUPERSEDED, lostAtMs: 0 });
  draft.write(tx);
}

/** A backup was restored into the volume. Its replicas stay; a copy that was superseded is a candidate again. */
export function noteRestored(
  tx: Transaction,
  placed: PlacedVolume,
  { dataId, nowMs }: { readonly dataId: string; readonly nowMs: number },
): void {
  const draft = new CopyDraft(tx.view);
  const copy = draft.getOrMake(placed, () => dataId);
  draft.put(withClaims({ ...copy, ...FILLED, dataId, lastUsedAtMs: nowMs }, copy.claims));
  draft.write(tx);
}

/** The volume was removed at a user's request. */
export function forget(tx: Transaction, placed: PlacedVolume): void {
  const draft = new CopyDraft(tx.view);
  const copy = draft.get(placed);
  if (copy) draft.remove(copy);
  draft.write(tx);
}
