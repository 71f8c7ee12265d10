/** Decides which backups of one volume are retained because of their kind and age. Pure. */
import {
  DAY_MS,
  firstOfEach,
  HOUR_MS,
  keptByCounts,
  protectedSince,
  type Counts,
} from "../../lib/keep-by-age.ts";
import { ID_PRECISION_MS } from "../../contract/backup-id.ts";
import { groupBy } from "../../lib/group-by.ts";
import { CHANGE_GRACE_MS } from "../../contract/kept-backups.ts";

/** A backup, however many nodes have its file. */
export interface Dated {
  readonly id: string;
  readonly atMs: number;
  readonly requestedBy: string;
  readonly wasStopped: boolean;
}

export interface Policy {
  readonly counts: Counts;
  readonly timeZone: string;
  /** When the retention rule last changed, which starts a grace period. See `ruleChangedAtMs`. */
  readonly changedAtMs: number;
  /** The minimum age before a copy expires. It applies off-site, and is 0 on nodes. */
  readonly minAgeMs: number;
  readonly nowMs: number;
}

/**
 * During the grace period after a change of the rule, the first backup of each day or week is retained, this far back.
 * The limits bound what piles up if the rule keeps changing.
 */
const GRACE_PERIODS = [
  { periodMs: DAY_MS, withinMs: 90 * DAY_MS },
  { periodMs: 7 * DAY_MS, withinMs: 3_650 * DAY_MS },
];

const timeOf = ({ atMs }: Dated): number => atMs;

function inGrace(all: readonly Dated[], { changedAtMs, nowMs }: Policy): readonly Dated[] {
  // A time far in the future is from a clock that was wrong.
  if (Math.abs(nowMs - changedAtMs) >= CHANGE_GRACE_MS) return [];
  const earlier = all.filter(({ atMs }) => atMs + ID_PRECISION_MS <= changedAtMs);
  const within = (ms: number): readonly Dated[] =>
    earlier.filter(({ atMs }) => changedAtMs - atMs < ms);
  return [
    ...protectedSince(earlier, timeOf, changedAtMs - CHANGE_GRACE_MS),
    ...GRACE_PERIODS.flatMap(({ periodMs, withinMs }) =>
      firstOfEach(within(withinMs), timeOf, periodMs),
    ),
  ];
}

/**
 * The backup to retain against a burst of manual backups, which could displace all earlier ones. Unless a backup of at
 * least a day's age is retained already, it is the newest such backup, or else the oldest that is at least an hour old.
 */
function beforeBurst(
  all: readonly Dated[],
  kept: ReadonlyMap<string, string>,
  nowMs: number,
): Dated | undefined {
  const olderThan = (ms: number): readonly Dated[] => all.filter(({ atMs }) => nowMs - atMs >= ms);
  if (olderThan(DAY_MS).some(({ id }) => kept.has(id))) return undefined;
  const one = olderThan(DAY_MS)[0] ?? olderThan(HOUR_MS).at(-1);
  return one?.requestedBy ? one : undefined;
}

/** The IDs of the backups that stay, each with the reason that users are shown. */
export function retainedSets(newestFirst: readonly Dated[], policy: Policy): Map<string, string> {
  const { counts, timeZone, minAgeMs, nowMs } = policy;
  const kept = new Map<string, string>();
  const keep = (one: Dated | undefined, reason: string): void => {
    if (one && !kept.has(one.id)) kept.set(one.id, reason);
  };
  for (const [requestedBy, kind] of groupBy(newestFirst, (one) => one.requestedBy)) {
    const own = requestedBy ? { last: counts.last, daily: 0, weekly: 0, monthly: 0 } : counts;
    // A service may have been stopped because its data is damaged. So count a second time without the backups of the
    // stopped service, which then cannot displace the others.
    for (const rivals of [kind, kind.filter(({ wasStopped }) => !wasStopped)])
      for (const [one, count] of keptByCounts(rivals, timeOf, own, timeZone)) keep(one, count);
    if (minAgeMs > 0)
      for (const one of protectedSince(kind, timeOf, nowMs - minAgeMs)) keep(one, "minimum age");
    for (const one of inGrace(kind, policy)) keep(one, "grace");
  }
  keep(beforeBurst(newestFirst, kept, nowMs), "safeguard");
  return kept;
}
