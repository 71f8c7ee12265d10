/** What users are told when a change keeps fewer backups of volumes. */
import { DAY_MS, type Counts } from "../lib/keep-by-age.ts";

/**
 * For this long after a service's backup retention is changed, its earlier backups stay. That is time to notice a
 * mistake, also on a weekend.
 */
export const CHANGE_GRACE_MS: number = 3 * DAY_MS;

/** Whether any of `counts` is below that of `old`. */
export function keepsFewer(counts: Counts, old: Counts): boolean {
  return (["last", "daily", "weekly", "monthly"] as const).some((one) => counts[one] < old[one]);
}

export function countsText({ last, ...byAge }: Counts): string {
  const more = Object.entries(byAge).flatMap(([name, count]) => (count ? `${count} ${name}` : []));
  return [`the last ${last}`, ...more].join(", ");
}

/**
 * Says what will be deleted of a service's backups; empty if nothing.
 * @param old undefined if no schedule applied, so that all were kept
 */
export function deletionNotice(counts: Counts, old: Counts | undefined): string {
  if (old && !keepsFewer(counts, old)) return "";
  return (
    `all but ${countsText(counts)} will be deleted (it kept ${old ? countsText(old) : "all"}). ` +
    `Earlier sets have a grace of ${CHANGE_GRACE_MS / DAY_MS} days, in which you can undo this. To see them: swarm backup ls`
  );
}
