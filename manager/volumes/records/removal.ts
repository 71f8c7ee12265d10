/**
 * Which copies of volumes may be removed without an explicit flag, and which are pruned. A copy is a volume on one
 * node. It is "outdated" if another copy has taken its place, or a move or restore has not finished filling it.
 */
import { isAnonymousName, originalName } from "../../../contract/local-volume.ts";
import {
  awaitsComparison,
  hasLostData,
  holdsData,
  isOutdated,
  roleOf,
} from "../../../model/data/copy-state.ts";
import { nameOf } from "../../../model/owner.ts";
import {
  NodeState,
  PruneClass,
  type NodeVolume,
  type VolumeCopy,
  type VolumeName,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { copiesOf, volumeLookupOf } from "../../store/volume-lookup.ts";
import { described, unlisted } from "./listing.ts";
import { neededBy } from "./needs.ts";

export type ListedVolume = NodeVolume & { readonly volume: VolumeName };

export function hasName(listed: NodeVolume): listed is ListedVolume {
  return listed.volume !== null;
}

/**
 * The volume's name without the suffix of a temporary volume that receives new data (`.skep-incoming`) or keeps earlier
 * data (`.skep-replaced-TIME`).
 */
export function originalOf({ runtime, name }: VolumeName): VolumeName {
  return { runtime, name: originalName(name) };
}

/** The copies that the replicas use instead of an outdated one. */
export function successorsOf(view: StoreView, volume: VolumeName): readonly VolumeCopy[] {
  return copiesOf(view, originalOf(volume)).filter((copy) => !isOutdated(copy));
}

function isIntact(view: StoreView, copy: VolumeCopy): boolean {
  return (
    copy.isPresent &&
    !hasLostData(copy) &&
    view.node.get(copy.nodeId)?.status?.state === NodeState.READY
  );
}

/**
 * Whether an outdated copy may be the last one with the data: a newer copy is deleted, empty or unreachable, or this
 * copy's record has not been compared with the disk since a restore, a disk rollback or a restart of all managers.
 */
function mayBeLastCopy(view: StoreView, copy: VolumeCopy): boolean {
  if (!isOutdated(copy) || !holdsData(copy)) return false;
  if (awaitsComparison(copy)) return true;
  const successors = successorsOf(view, copy);
  return (
    !successors.some((one) => isIntact(view, one) && !one.isEmpty) ||
    successors.some((one) => !isIntact(view, one) && neededBy(view, one).length > 0)
  );
}

/** The existing services that mount the volume, or its original if it is an incoming or replaced volume. */
function servicesMounting(view: StoreView, volume: VolumeName): readonly string[] {
  return volumeLookupOf(view).mounting(originalOf(volume)).map(nameOf);
}

/** Whether the data may be needed although no replica is known to use it. */
function mayBeNeeded(
  view: StoreView,
  { volume, record, isEmpty, isRemote }: ListedVolume,
): boolean {
  if (record) return mayBeLastCopy(view, record);
  // The store has no `VolumeCopy` record that says whether this volume is outdated, so any named local volume with
  // files may be the current copy.
  return !isAnonymousName(volume.name) && !isEmpty && !isRemote;
}

/** The replicas (`service.slot`), or else the services, that need the copy's data. If any do, removal needs a flag. */
export function protectorsOf(view: StoreView, listed: ListedVolume): readonly string[] {
  if (!listed.isProtected && !mayBeNeeded(view, listed)) return [];
  const replicas = listed.users.map(({ serviceName, slot }) =>
    slot === 0 ? serviceName : `${serviceName}.${slot}`,
  );
  return replicas.length > 0 ? replicas : servicesMounting(view, listed.volume);
}

/** The volume as clients get it: protected also if it is outdated, but may be the last copy of a service's data. */
export function withProtection(view: StoreView, listed: ListedVolume): ListedVolume {
  return { ...listed, isProtected: protectorsOf(view, listed).length > 0 };
}

/**
 * The node's volumes according to their records, with `isProtected` set as in a listing. The removal of a node compares
 * their fingerprint with that of the listing that the user has seen.
 */
export function recordsOn(view: StoreView, nodeId: string): readonly NodeVolume[] {
  return described(view, [...view.volumeCopy.by("node", nodeId)].map(unlisted))
    .filter(hasName)
    .map((one) => withProtection(view, one));
}

/** Whether pruning removes the copy. As in Docker, it keeps the volumes of plugins and those with driver options. */
export function pruneClassOf(view: StoreView, listed: ListedVolume): PruneClass {
  const { volume, record, users, isMounted, hasStoppedContainer, isLocal, isUnlisted } = listed;
  const isUsed = users.length > 0 || isMounted || hasStoppedContainer;
  if (isUsed || !isLocal || isUnlisted || protectorsOf(view, listed).length > 0)
    return PruneClass.KEPT;
  if (record && isOutdated(record))
    return mayBeLastCopy(view, record) && roleOf(record) === "superseded"
      ? PruneClass.UNUSED
      : PruneClass.OUTDATED;
  const isMountable = !isAnonymousName(volume.name) && servicesMounting(view, volume).length > 0;
  return isMountable ? PruneClass.KEPT : PruneClass.UNUSED;
}
