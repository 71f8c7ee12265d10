import { Cron } from "croner";
import { BoundedMap } from "./bounded-map.ts";

export interface Schedule {
  readonly cron: string;
  /** IANA name; empty for {@link DEFAULT_TIME_ZONE}. */
  readonly timeZone: string;
}

/** Time zone of schedules without one. It does not depend on the manager's location. */
const DEFAULT_TIME_ZONE = "UTC";

const ANSWERS_MAX = 4_096;
/** Lists, health checks and the backup schedule ask the same for each service again and again, and time zones make it slow. */
const answers = new BoundedMap<string, number>(ANSWERS_MAX);

/**
 * The first time after `afterMs` at which `schedule` runs, in milliseconds since the epoch; Infinity if there is
 * none, as for the 30th of February. Throws if the schedule cannot be parsed.
 */
export function nextRunAt(schedule: Schedule, afterMs: number): number {
  const timezone = schedule.timeZone || DEFAULT_TIME_ZONE;
  const key = JSON.stringify([schedule.cron, timezone, afterMs]);
  const known = answers.get(key);
  if (known !== undefined) return known;
  const next = new Cron(schedule.cron, { timezone, paused: true }).nextRun(new Date(afterMs));
  const nextMs = next?.getTime() ?? Infinity;
  answers.set(key, nextMs);
  return nextMs;
}
