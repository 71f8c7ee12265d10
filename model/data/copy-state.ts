/**
 * The states of a volume's copy on one node, derived from its stored flags. Its *role* says how replicas use the copy,
 * and its *trust* whether the record and the data are up to date. A *claim* records that a replica uses the copy, or
 * has left it. `copy-transitions.ts` lists the changes.
 */
import { groupBy } from "../../lib/group-by.ts";
import {
  VolumeCopyState as State,
  type VolumeClaim,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { claimOf, isSameReplica, replicaKey, volumeKey, type Replica } from "./volume-copies.ts";

export type Role =
  /** No replica has claimed it, as with a volume that a user has filled. A replica without a copy may take it. */
  | "unclaimed"
  /** It has the current data of the replicas that claim it. */
  | "in-use"
  /** All its replicas now use other copies. It may have writes that exist nowhere else. */
  | "left-behind"
  /** Another copy has taken its place. No task starts on it. */
  | "superseded"
  /** A move or a restore is filling it, or has failed to. No task starts on it. */
  | "incoming";

/** A copy has the first of these that applies. */
export type Trust =
  /**
   * The record is from a restored state of the swarm, or the disk was rolled back, and the record has not been compared
   * with the disks yet.
   */
  | "restored"
  /** Not yet compared with the disks after a restart of all managers, which has most likely lost nothing. */
  | "unconfirmed"
  /** The data is gone after a disk or the swarm's state was rolled back, so it may still be on another node. */
  | "missing"
  /** The data is gone. */
  | "deleted"
  /** It has files, but older ones than its replicas have written. */
  | "gone-back"
  /** It was deleted, and has new files. The loss of the old data is still reported. */
  | "refilled"
  | "confirmed";

export function roleOf({ state, claims }: VolumeCopy): Role {
  if (state === State.INCOMING) return "incoming";
  if (state === State.SUPERSEDED) return "superseded";
  if (state === State.LEFT_BEHIND) return "left-behind";
  return claims.some(({ hasLeft }) => !hasLeft) ? "in-use" : "unclaimed";
}

export function trustOf(copy: VolumeCopy): Trust {
  if (awaitsComparison(copy)) return copy.hasGoneBack ? "restored" : "unconfirmed";
  if (isDeleted(copy)) return copy.hasGoneBack ? "missing" : "deleted";
  if (copy.hasGoneBack) return "gone-back";
  return hasLostData(copy) ? "refilled" : "confirmed";
}

/** `in-use` or `unclaimed`: no newer version of its data is known. Several copies are current if their data is independent. */
export function isCurrent({ state }: VolumeCopy): boolean {
  return state === State.CURRENT;
}

/** Whether the copy is `unclaimed`, without even the claim of a replica that has left it. */
export function isUntouched(copy: VolumeCopy): boolean {
  return isCurrent(copy) && copy.claims.length === 0;
}

/** `superseded` or `incoming`: no task may start on it. */
export function isOutdated({ state }: VolumeCopy): boolean {
  return state === State.SUPERSEDED || state === State.INCOMING;
}

/**
 * `restored` or `unconfirmed`: the record may be older than the disk. `hasLostData`, `isDeleted` and `isMissing` answer
 * regardless.
 */
export function awaitsComparison({ restoredVersion }: VolumeCopy): boolean {
  return restoredVersion > 0;
}

/** Whether a report has shown that data is gone, and no user has accepted that. The copy may have files again. */
export function hasLostData({ lostAtMs }: VolumeCopy): boolean {
  return lostAtMs > 0;
}

/** Whether the data is gone and the volume has no new files: `deleted` or `missing`. */
export function isDeleted(copy: VolumeCopy): boolean {
  return hasLostData(copy) && !hasFiles(copy);
}

export function isMissing(copy: VolumeCopy): boolean {
  return isDeleted(copy) && copy.hasGoneBack;
}

/** Whether the volume exists, by its node's last list or a recent operation. One that a task is about to create does not yet. */
export function isOnItsNode({ isPresent }: VolumeCopy): boolean {
  return isPresent;
}

export function hasFiles({ isPresent, isEmpty }: VolumeCopy): boolean {
  return isPresent && !isEmpty;
}

/** Whether the copy may have files on its node's disk. A replica may have written some since the node's list. */
export function holdsData(copy: VolumeCopy): boolean {
  if (copy.isRemote || isDeleted(copy)) return false;
  return copy.claims.length > 0 || !copy.isEmpty;
}

/**
 * The copies of one volume that must be compared with their disks, if any record is unconfirmed. That includes
 * unclaimed copies, which may be newer than the restored state.
 */
export function unconfirmedAmong(copies: readonly VolumeCopy[]): readonly VolumeCopy[] {
  if (!copies.some(awaitsComparison)) return [];
  return copies.filter(
    (copy) => awaitsComparison(copy) || (isUntouched(copy) && !copy.isConfirmed),
  );
}

/**
 * The copies with no comparison pending, which can be marked as unconfirmed. The others keep their mark, because its
 * older store version makes the comparison cover more of the history.
 */
export function confirmedAmong(copies: Iterable<VolumeCopy>): readonly VolumeCopy[] {
  return [...groupBy(copies, volumeKey).values()].flatMap((all) => {
    const open = new Set(unconfirmedAmong(all));
    return all.filter((copy) => !open.has(copy));
  });
}

/** Marks the record as unconfirmed. `version` is that of the state, which may have been rolled back. */
export function doubted(copy: VolumeCopy, version: number): VolumeCopy {
  return { ...copy, restoredVersion: version };
}

/**
 * Marks all records after a restore of the state at `version`. Replicas may have moved since, and machines may lack
 * their volumes.
 */
export function restoredAll(copies: readonly VolumeCopy[], version: number): readonly VolumeCopy[] {
  const confirmed = new Set(confirmedAmong(copies));
  return copies.map((copy) => ({
    ...(confirmed.has(copy) ? doubted(copy, version) : copy),
    hasGoneBack: true,
  }));
}

/** Maximum number of claims on one copy. The oldest is dropped first; its replica is then placed like a new one. */
const CLAIMS_MAX = 1_000;

/**
 * The copy with these claims, and the role that follows from them. A superseded or incoming copy keeps its role until a
 * replica uses it.
 */
export function withClaims(copy: VolumeCopy, claims: readonly VolumeClaim[]): VolumeCopy {
  const isUsed = claims.some(({ hasLeft }) => !hasLeft);
  const unused = claims.length > 0 ? State.LEFT_BEHIND : State.CURRENT;
  return {
    ...copy,
    claims,
    state: isUsed ? State.CURRENT : isOutdated(copy) ? copy.state : unused,
  };
}

function withClaim(copy: VolumeCopy, { service, slot }: Replica, hasLeft: boolean): VolumeCopy {
  const claim = { service, slot, hasLeft };
  if (claimOf(copy, claim)?.hasLeft === hasLeft) return withClaims(copy, copy.claims);
  return withClaims(copy, [...unclaimed(copy, claim).claims, claim].slice(-CLAIMS_MAX));
}

export function usedBy(copy: VolumeCopy, replica: Replica): VolumeCopy {
  return withClaim(copy, replica, false);
}

/** {@link usedBy} before the replica has started. Unless it has had a claim, nothing in the copy is its own data yet. */
export function claimedAhead(copy: VolumeCopy, replica: Replica): VolumeCopy {
  const claimed = usedBy(copy, replica);
  if (claimOf(copy, replica)) return claimed;
  const keys = new Set([...copy.unstartedReplicas, replicaKey(replica)]);
  const unstartedReplicas = claimed.claims.map(replicaKey).filter((key) => keys.has(key));
  return { ...claimed, unstartedReplicas };
}

/** Records that the replica now uses another copy. Its claim stays, so that this copy is reported and not pruned. */
export function leftBy(copy: VolumeCopy, replica: Replica): VolumeCopy {
  return withClaim(copy, replica, true);
}

/**
 * Like {@link leftBy}, after a disk or the state was rolled back. Even a superseded copy then counts as left behind,
 * until a user chooses a copy.
 */
export function leftInDoubt(copy: VolumeCopy, replica: Replica): VolumeCopy {
  const next = leftBy(copy, replica);
  if (roleOf(next) === "in-use") return next;
  // Clear the data ID: how this data relates to the current copy's is unknown, and `swarm doctor` says so for a copy
  // without one.
  const dataId = roleOf(copy) === "left-behind" ? next.dataId : "";
  return { ...next, state: State.LEFT_BEHIND, dataId };
}

export function unclaimed(copy: VolumeCopy, replica: Replica): VolumeCopy {
  return withClaims(
    copy,
    copy.claims.filter((claim) => !isSameReplica(claim, replica)),
  );
}

export function superseded(copy: VolumeCopy): VolumeCopy {
  return { ...copy, claims: [], state: State.SUPERSEDED };
}
