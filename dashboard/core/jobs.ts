import { runsOf, type Run } from "../../contract/views/job-runs.ts";
import { isJob, serviceName, tasksByService, type Swarm } from "../../contract/views/swarm.ts";
import { byName } from "../../lib/by-name.ts";
import { SCHEDULE_LABEL } from "../../contract/api/labels.ts";
import { nextRunAt, type Schedule } from "../../lib/cron.ts";
import type { Service } from "../../contract/api/service-types.ts";

/** A service that runs to completion. */
export interface Job {
  readonly service: Service;
  readonly name: string;
  /** Undefined for a job that runs when it is updated. */
  readonly schedule: Schedule | undefined;
  /** The newest first. */
  readonly runs: readonly Run[];
}

function scheduleOf({ Spec }: Service): Schedule | undefined {
  const cron = Spec.Labels?.[SCHEDULE_LABEL] ?? "";
  const timeZone = Spec.Labels?.[`${SCHEDULE_LABEL}.time-zone`] ?? "";
  return cron === "" ? undefined : { cron, timeZone };
}

/** All jobs in the order of their names. */
export function jobsOf({ services, tasks }: Swarm): readonly Job[] {
  const byService = tasksByService(tasks);
  return services
    .filter(isJob)
    .map((service) => ({
      service,
      name: serviceName(service),
      schedule: scheduleOf(service),
      runs: runsOf(service, byService.get(service.ID) ?? []),
    }))
    .toSorted((a, b) => byName(a.name, b.name));
}

/** Maximum runs computed per day: a job may run every minute, and each costs a good part of a millisecond. */
export const PLANNED_MAX = 4;

/**
 * The runs that are due on each day after `now`, {@link PLANNED_MAX} of a day at most. `days` has the beginning of each
 * day and the end of the last one; all times are milliseconds since the epoch.
 */
export function plannedRuns(
  schedule: Schedule,
  days: readonly number[],
  now: number,
): readonly (readonly number[])[] {
  let next = nextRunAt(schedule, now);
  return days.slice(1).map((end, at) => {
    const start = days[at] ?? end;
    if (next < start) next = nextRunAt(schedule, start - 1);
    const runs: number[] = [];
    while (next < end && runs.length < PLANNED_MAX) {
      runs.push(next);
      next = nextRunAt(schedule, next);
    }
    return runs;
  });
}
