/** When the next run of a schedule is due. It knows nothing of what runs, so that all schedules follow the same rules. */
import { nextRunAt, type Schedule } from "./cron.ts";

/** Clocks of managers may differ by this much without an extra run. */
const AHEAD_MS_MAX = 60_000;

/** A schedule and its past. Times are in milliseconds since the epoch. */
export interface Timetable {
  readonly rule: Schedule | { readonly everyMs: number };
  /** When the latest run began; undefined if there was none. */
  readonly lastMs: number | undefined;
  /** When the rule was set or changed. Its times before that were not missed. */
  readonly setAtMs?: number;
  /** When something happened that calls for a run at once, unless one has begun since. */
  readonly eventsMs?: readonly number[];
}

/** Whether the time was read from a clock that was ahead. */
export function isAhead(atMs: number, nowMs: number): boolean {
  return atMs > nowMs + AHEAD_MS_MAX;
}

/** Whether something that expires was made further in the future than its lifetime, and so would last more than twice as long. */
export function isMadeAhead(createdAtMs: number, expiresAtMs: number, nowMs: number): boolean {
  return isAhead(createdAtMs, nowMs) && createdAtMs - nowMs > expiresAtMs - createdAtMs;
}

/**
 * When the next run is or was due; Infinity if never. However many runs were missed, one makes up for them. It is due at
 * once if there is nothing to count from, or if the age of the last run is not known because a clock was ahead.
 */
export function dueAt(
  { rule, lastMs = -Infinity, setAtMs = -Infinity, eventsMs = [] }: Timetable,
  nowMs: number,
): number {
  const fromMs = isAhead(setAtMs, nowMs) ? lastMs : Math.max(lastMs, setAtMs);
  if (fromMs === -Infinity || isAhead(fromMs, nowMs)) return nowMs;
  const nextMs = "everyMs" in rule ? fromMs + rule.everyMs : nextRunAt(rule, fromMs);
  return Math.min(nextMs, ...eventsMs.filter((atMs) => lastMs <= atMs && atMs <= nowMs));
}

export function isDue(timetable: Timetable, nowMs: number): boolean {
  return dueAt(timetable, nowMs) <= nowMs;
}
