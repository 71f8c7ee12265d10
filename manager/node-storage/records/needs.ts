/** Which services need the data in a copy of a volume. */
import { holdsData, isOutdated, liveClaims } from "../../../model/volume-copies.ts";
import type { Service, VolumeClaim, VolumeCopy } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { volumeLookupOf } from "../../store/volume-lookup.ts";

/** The replicas of existing services whose data is in the copy, including stopped ones and those that have left it. */
export function neededBy(view: StoreView, copy: VolumeCopy): readonly VolumeClaim[] {
  return liveClaims(copy, volumeLookupOf(view));
}

/** The existing services that mount a volume of that name, and so may be meant to start on the copy. */
export function mayBeNeededBy(view: StoreView, copy: VolumeCopy): readonly Service[] {
  return volumeLookupOf(view).mounting(copy);
}

/** Whether the copy has data that an existing service needs or may need, so that deleting it takes an explicit flag. */
export function isProtected(view: StoreView, copy: VolumeCopy): boolean {
  if (isOutdated(copy) || !holdsData(copy)) return false;
  return neededBy(view, copy).length > 0 || mayBeNeededBy(view, copy).length > 0;
}
