import { Cron } from "croner";
import { BoundedMap } from "./bounded-map.ts";

export interface Schedule {
  readonly cron: string;
  /** IANA name; empty for {@link DEFAULT_TIME_ZONE}. */
  readonly timeZone: string;
}

/** Time zone of schedules without one. It does not depend on the manager's location. */
const DEFAULT_TIME_ZONE = "UTC";

/**
 * Maximum number of cached results. The leader keeps asking when each service's next backup is due, and computing one
 * answer takes a tenth of a millisecond.
 */
const KNOWN_MAX = 10_000;
const known = new BoundedMap<string, number>(KNOWN_MAX);

/**
 * The first time after `afterMs` at which `schedule` runs, in milliseconds since the epoch; Infinity if there is
 * none, as for the 30th of February. Throws if the schedule cannot be parsed.
 */
export function nextRunAt(schedule: Schedule, afterMs: number): number {
  const timezone = schedule.timeZone || DEFAULT_TIME_ZONE;
  const key = `${afterMs} ${timezone}\n${schedule.cron}`;
  const knownMs = known.get(key);
  if (knownMs !== undefined) return knownMs;
  const next = new Cron(schedule.cron, { timezone, paused: true }).nextRun(new Date(afterMs));
  const atMs = next?.getTime() ?? Infinity;
  known.set(key, atMs);
  return atMs;
}
