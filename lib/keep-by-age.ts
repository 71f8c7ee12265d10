/** Decides which dated things, such as backups, are kept, by the day, week or month in which they were made. */
import { groupBy } from "./group-by.ts";

export const HOUR_MS = 3_600_000;
export const DAY_MS: number = 24 * HOUR_MS;

/** How many things stay: the newest, and the last of this many days, weeks and months that have any. */
export type Counts = Readonly<Record<"last" | "daily" | "weekly" | "monthly", number>>;

/** A minimum age protects the first thing of each hour, and besides those the first this many of each day. */
const PROTECTED_A_DAY = 10;

/** Gives the date in `timeZone` at a time, as the time at which that date begins in UTC. */
function calendarOf(timeZone: string): (atMs: number) => number {
  const fields = { year: "numeric", month: "numeric", day: "numeric" } as const;
  const format = new Intl.DateTimeFormat("en", { ...fields, timeZone: timeZone || "UTC" });
  return (atMs) => {
    const parts = format.formatToParts(atMs);
    const part = (name: string): number => Number(parts.find(({ type }) => type === name)?.value);
    return Date.UTC(part("year"), part("month") - 1, part("day"));
  };
}

const PERIOD_OF: Readonly<Record<Exclude<keyof Counts, "last">, (dateMs: number) => number>> = {
  daily: (dateMs) => dateMs,
  // Weeks begin on Monday, and 1970 began on a Thursday.
  weekly: (dateMs) => Math.floor((dateMs / DAY_MS + 3) / 7),
  monthly: (dateMs) => new Date(dateMs).setUTCDate(1),
};

/**
 * The things that `restic forget` would keep, each with the first count that keeps it. As from restic 0.16 on, a count of
 * periods that is not used up also keeps the oldest thing. The present time plays no part.
 * @param timeZone empty = UTC
 */
export function keptByCounts<T>(
  newestFirst: readonly T[],
  timeOf: (one: T) => number,
  counts: Counts,
  timeZone: string,
): ReadonlyMap<T, keyof Counts> {
  const kept = new Map<T, keyof Counts>(
    newestFirst.slice(0, counts.last).map((one) => [one, "last"]),
  );
  for (const name of ["daily", "weekly", "monthly"] as const) {
    if (counts[name] === 0) continue;
    const dateOf = calendarOf(timeZone);
    const periods = newestFirst.map((one) => PERIOD_OF[name](dateOf(timeOf(one))));
    const lasts = newestFirst.filter(
      (_, at) => periods[at] !== periods[at - 1] || at === newestFirst.length - 1,
    );
    for (const one of lasts.slice(0, counts[name])) if (!kept.has(one)) kept.set(one, name);
  }
  return kept;
}

/** The first `count` things of each period. Unlike the last ones, nothing that is made later can displace them. */
export function firstOfEach<T>(
  all: readonly T[],
  timeOf: (one: T) => number,
  periodMs: number,
  count: number = 1,
): readonly T[] {
  const oldestFirst = all.toSorted((a, b) => timeOf(a) - timeOf(b));
  const periods = groupBy(oldestFirst, (one) => Math.floor(timeOf(one) / periodMs));
  return [...periods.values()].flatMap((period) => period.slice(0, count));
}

/** The things that a minimum age protects: those after `sinceMs`, thinned out so that no flood of them can fill a disk. */
export function protectedSince<T>(
  all: readonly T[],
  timeOf: (one: T) => number,
  sinceMs: number,
): readonly T[] {
  const young = all.filter((one) => timeOf(one) > sinceMs);
  return [
    ...new Set([
      ...firstOfEach(young, timeOf, HOUR_MS),
      ...firstOfEach(young, timeOf, DAY_MS, PROTECTED_A_DAY),
    ]),
  ];
}
