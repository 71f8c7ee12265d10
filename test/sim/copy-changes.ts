/** Checks the changes of volumes' records against the table in model/data/copy-transitions.ts. */
import { roleOf, trustOf } from "../../model/data/copy-state.ts";
import {
  TRANSITIONS,
  type Cause,
  type CopyState,
  type Transition,
} from "../../model/data/copy-transitions.ts";
import { activeClaims } from "../../model/data/volume-copies.ts";
import type { VolumeCopy } from "../../proto/generated.ts";
import { demand } from "./violation.ts";

/** @throws Violation if a replica uses a copy whose role says otherwise */
export function checkCopy(copy: VolumeCopy): void {
  const isSound = activeClaims(copy).length === 0 || roleOf(copy) === "in-use";
  demand(isSound, "copy-in-use", () => `a replica uses ${JSON.stringify(copy)}`);
}

/**
 * The rows of the table that lead from `old` to `copy`.
 * @throws Violation if one of `causes` cannot, or {@link checkCopy} fails
 */
export function checkCopyChange(
  old: VolumeCopy | undefined,
  copy: VolumeCopy | undefined,
  causes: readonly Cause[],
): readonly Transition[] {
  if (copy) checkCopy(copy);
  const steps: [CopyState, CopyState][] = [
    [old ? roleOf(old) : "none", copy ? roleOf(copy) : "none"],
  ];
  if (copy) steps.push([old ? trustOf(old) : "confirmed", trustOf(copy)]);
  return steps
    .filter(([before, after]) => before !== after)
    .flatMap(([before, after]) => {
      const rows = causes
        .flatMap((cause): readonly Transition[] => TRANSITIONS[cause])
        .filter(([from, to]) => (from === "any" || from.includes(before)) && to.includes(after));
      demand(
        rows.length > 0,
        "copy-transition",
        () => `${causes.join(" or ")}: ${before} → ${after}`,
      );
      return rows;
    });
}
