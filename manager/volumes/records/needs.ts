/**
 * Which services need the data in a "copy": a volume on one node. The copy's record has a "claim" for each replica that
 * uses it or has left it. A copy is superseded once another one has taken its place.
 */
import { awaitsComparison, holdsData, isOutdated, roleOf } from "../../../model/data/copy-state.ts";
import { Locator, type VolumeLocation } from "../../../model/data/locator.ts";
import { nameOf } from "../../../model/owner.ts";
import { isLost, isWanted } from "../../../model/task-state.ts";
import { isActive, liveClaims, mountsCopy } from "../../../model/data/volume-copies.ts";
import {
  VolumeWait,
  type Service,
  type Task,
  type VolumeClaim,
  type VolumeCopy,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { copiesOf, volumeLookupOf } from "../../store/volume-lookup.ts";

/** For each volume, the records of superseded copies on this many removed nodes are kept. */
const RETIRED_COPIES_MAX = 4;

/**
 * The replicas that wait for the copy without a claim on it, such as those of a renamed service. They wait because its
 * node is lost, or because their other data is on another node.
 */
function newcomersTo(view: StoreView, copy: VolumeCopy): readonly VolumeClaim[] {
  const isAway = isLost(view.node.get(copy.nodeId));
  const lookup = volumeLookupOf(view);
  const isIt = ({ own, found }: VolumeLocation): boolean =>
    !own && found.some(({ id }) => id === copy.id);
  return lookup.mounting(copy).flatMap((service) => {
    if (copy.claims.some((claim) => claim.service === nameOf(service))) return [];
    const locator = new Locator(service, lookup);
    const unplaced = [...view.task.by("service", service.id)].filter(
      (task) =>
        task.nodeId === "" && isWanted(task) && (isAway || task.volumeWait === VolumeWait.SPLIT),
    );
    // Include slots with a hold (a marker that keeps a replica stopped): a recovery has stopped those, and they must
    // still be found after a change of leader.
    return [...new Set([...unplaced, ...(isAway ? service.holds : [])].map(({ slot }) => slot))]
      .filter((slot) => locator.volumesAt(slot).some(isIt))
      .map((slot) => ({ service: nameOf(service), slot, hasLeft: false }));
  });
}

/** The replicas of existing services whose data is in the copy, including stopped ones and those that have left it. */
export function neededBy(view: StoreView, copy: VolumeCopy): readonly VolumeClaim[] {
  return [...liveClaims(copy, volumeLookupOf(view)), ...newcomersTo(view, copy)];
}

/** Like {@link neededBy}, without the replicas that have left the copy. */
export function inUseBy(view: StoreView, copy: VolumeCopy): readonly VolumeClaim[] {
  return neededBy(view, copy).filter(isActive);
}

/** The existing services that mount a volume of that name, and so may be meant to start on the copy. */
export function mayBeNeededBy(view: StoreView, copy: VolumeCopy): readonly Service[] {
  return volumeLookupOf(view).mounting(copy);
}

/** The tasks that mount the copy's volume, and wait until it is clear where their data is. */
export function tasksWaitingFor(view: StoreView, copy: VolumeCopy): readonly Task[] {
  const lookup = volumeLookupOf(view);
  return mayBeNeededBy(view, copy)
    .flatMap(({ id }) => [...view.task.by("service", id)])
    .filter((task) => isWanted(task) && task.volumeWait !== VolumeWait.NONE)
    .filter((task) => mountsCopy(task, copy, lookup));
}

/** Whether the copy has data that an existing service needs or may need, so that deleting it takes an explicit flag. */
export function isProtected(view: StoreView, copy: VolumeCopy): boolean {
  if (isOutdated(copy) || !holdsData(copy)) return false;
  return neededBy(view, copy).length > 0 || mayBeNeededBy(view, copy).length > 0;
}

/** Whether the copy is outdated, and on a node that was removed. Users are not shown such a record. */
export function isRetired(view: StoreView, copy: VolumeCopy): boolean {
  return isOutdated(copy) && !view.node.get(copy.nodeId);
}

/**
 * Whether to keep the record of a superseded copy on a removed node. If that machine rejoins, only this record shows
 * that its data was moved away, rather than left behind.
 */
export function identifiesMachine(view: StoreView, copy: VolumeCopy): boolean {
  // An unconfirmed record (one that has yet to be compared with the disk) is dropped, since a removed node can never
  // confirm it.
  if (roleOf(copy) !== "superseded" || copy.instanceId === "" || awaitsComparison(copy))
    return false;
  const all = copiesOf(view, copy);
  const later = all.filter((one) => isRetired(view, one) && one.lastUsedAtMs > copy.lastUsedAtMs);
  return later.length < RETIRED_COPIES_MAX && all.some((one) => !isOutdated(one));
}
