/** State of a volume on this node. It is unknown after a restart, and after a call that failed. */
export type VolumePlace = "unknown" | "unstaged" | "staged" | "published";

/** The next step of a volume: a call to its driver, a report to the managers that it is taken down, or nothing. */
export type VolumeStep = "stage" | "publish" | "unpublish" | "unstage" | "report" | "none";

/**
 * The next step of a volume that the managers want, or no longer want, on this node. From an unknown state all
 * steps are repeated: CSI calls are idempotent. Pure.
 */
export function nextVolumeStep(place: VolumePlace, isWanted: boolean): VolumeStep {
  switch (place) {
    case "unknown":
      return isWanted ? "stage" : "unpublish";
    case "unstaged":
      return isWanted ? "stage" : "report";
    case "staged":
      return isWanted ? "publish" : "unstage";
    case "published":
      return isWanted ? "none" : "unpublish";
  }
}

export function volumePlaceAfter(step: Exclude<VolumeStep, "report" | "none">): VolumePlace {
  switch (step) {
    case "stage":
    case "unpublish":
      return "staged";
    case "publish":
      return "published";
    case "unstage":
      return "unstaged";
  }
}
