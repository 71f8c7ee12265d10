/** Which services need the data in a copy of a volume. */
import { holdsData, isOutdated } from "../../../model/data/copy-state.ts";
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
import { volumeLookupOf } from "../../store/volume-lookup.ts";

/**
 * The replicas that wait for the copy, but have never used it, as those of a renamed service. They wait because its node
 * is lost, or because their other data is on another node.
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
    // A recovery holds them, and the next leader has to find them too.
    return [...new Set([...unplaced, ...(isAway ? service.holds : [])].map(({ slot }) => slot))]
      .filter((slot) => locator.volumesAt(slot).some(isIt))
      .map((slot) => ({ service: nameOf(service), slot, hasLeft: false }));
  });
}

/** The replicas of existing services whose data is in the copy, including stopped ones and those that have left it. */
export function neededBy(view: StoreView, copy: VolumeCopy): readonly VolumeClaim[] {
  return [...liveClaims(copy, volumeLookupOf(view)), ...newcomersTo(view, copy)];
}

/** The same without those that have left it. */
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
