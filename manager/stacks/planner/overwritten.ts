/** Finds the changes of other people that a deployment would overwrite. */
import type { Revision } from "../../../contract/api/skep-types.ts";
import type { StackRelease } from "../../../contract/api/stack-record-types.ts";
import type { FieldChange, PlanEffect } from "../../../contract/api/stack-types.ts";
import { verifiedName } from "../../../contract/local-user.ts";
import { serviceChanges } from "../../../contract/views/service-changes.ts";

/** The values after `changes`, or before them, by setting. Each environment variable is a setting, and shows only whether it exists. */
function settings(changes: readonly FieldChange[], side: "Before" | "After"): Map<string, unknown> {
  const added = side === "After" ? "+" : "-";
  return new Map(
    changes.flatMap((change): (readonly [string, unknown])[] => {
      const { Field, Entries } = change;
      if (Entries === undefined) return [[Field, change[side]]];
      // Other lists do not show their values. NaN equals no value, not even itself.
      if (!Field.endsWith("Env")) return [[Field, NaN]];
      return Entries.split(" ").map((word) => [
        `${Field} ${word.replace(/^[+-]/, "")}`,
        /^[+-]/.test(word) ? word.startsWith(added) : NaN,
      ]);
    }),
  );
}

/**
 * One effect for each revision by somebody else whose settings `changes` overwrite, if it is newer than the last
 * release of `person`. An older revision counts if `changes` restore the value from before it, because a release made
 * by editing the stack's stored files preserves changes that the person's local files lack.
 */
export function overwrittenChanges(
  service: string,
  changes: readonly FieldChange[],
  revisions: readonly Revision[],
  { person, releases }: { readonly person: string; readonly releases: readonly StackRelease[] },
): readonly PlanEffect[] {
  const isOwn = (name: string): boolean => verifiedName(name) === person;
  const sinceMs = Date.parse(releases.findLast(({ Person }) => isOwn(Person))?.At ?? "") || 0;
  const open = settings(changes, "After");
  const effects: PlanEffect[] = [];
  // Revisions after the current one were rolled back, so the search starts at the current one.
  for (let at = revisions.findLastIndex(({ Current }) => Current); at > 0 && open.size > 0; at--) {
    const { Spec, Person, Time, Revision: number } = revisions[at]!;
    const made = settings(serviceChanges(revisions[at - 1]!.Spec, Spec, new Map()), "Before");
    const lost = [...made].flatMap(([key, before]) =>
      open.has(key) && (Date.parse(Time) > sinceMs || open.get(key) === before) ? key : [],
    );
    for (const key of made.keys()) open.delete(key);
    if (lost.length === 0 || !Person || isOwn(Person)) continue;
    effects.push({
      Kind: "service",
      Action: "overwrite",
      Service: service,
      Subject: String(number),
      Text: `Service ${service} loses what ${Person} changed at ${Time.slice(0, 19)}Z (revision ${number}): ${lost.toSorted().join(", ")}`,
      Weight: "risky",
    });
  }
  return effects;
}
