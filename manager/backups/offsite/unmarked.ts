/**
 * Decides which incomplete off-site snapshots are kept. A snapshot is incomplete if no marker (a later, small snapshot)
 * names it. It may be truncated, so it is never read. But it may also have merely lost its marker, and be the only copy
 * of its content. Pure.
 */
import { expiredImages, imagesAmong } from "../../../contract/offsite/image-snapshots.ts";
import type { Entry } from "../../../contract/offsite/entry.ts";
import { claimOf, statesAmong } from "../../../contract/offsite/snapshots.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { setOf } from "../../../model/backup-sets.ts";
import type { StoreView } from "../../store/tables.ts";
import { backupsAmong } from "./copies.ts";
import { neededImageIds } from "./copy-images.ts";
import { expiredCopies } from "./plan.ts";

/** The ID of the backup or image; empty for other snapshots. */
function claimedIdOf(entry: Entry): string {
  return backupsAmong([entry])[0]?.id ?? imagesAmong([entry])[0]?.image.id ?? "";
}

/**
 * The incomplete snapshots of a backup or an image that has no other copy, and would not have expired. Any of them may
 * be truncated, so they do not replace each other; only a successful copy does. Damaged ones are kept too, since most
 * of their files may be readable.
 * @param unreadable the IDs of the snapshots that do not count as another copy
 */
export function unmarkedToKeep(
  view: StoreView,
  all: readonly Entry[],
  unreadable: ReadonlySet<string>,
  nowMs: number,
): readonly Entry[] {
  const entries = all.filter(({ id }) => !unreadable.has(id));
  const present = new Set(["", ...entries.map(claimedIdOf)]);
  const claims = all
    .filter(({ kind }) => kind === "incomplete")
    .map(claimOf)
    .filter((one) => !present.has(claimedIdOf(one)))
    .sort((a, b) => a.timeMs - b.timeMs);
  if (claims.length === 0) return [];
  const whole = backupsAmong(entries);
  const sets = [...groupBy(backupsAmong(claims), setOf).values()];
  const images = expiredImages(imagesAmong(claims), statesAmong(entries), neededImageIds(view));
  const expired = new Set([
    ...sets.flatMap((set) =>
      expiredCopies(view, [...whole, ...set], nowMs)
        .map(({ id }) => id)
        .filter((id) => set.some((own) => own.id === id)),
    ),
    ...images.map(claimedIdOf),
  ]);
  return claims.filter((one) => !expired.has(claimedIdOf(one)));
}
