import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import type { Run } from "../../contract/views/job-runs.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { ago, capitalize } from "../../lib/ago.ts";
import { browserClock } from "../browser-clock.ts";
import { jobsOf, PLANNED_MAX, plannedRuns, type Job } from "../core/jobs.ts";
import { restartOrStart } from "../actions/service.ts";
import { serviceLink } from "../route.ts";
import { useLater } from "../use-later.ts";
import { Actions } from "../ui/layout.tsx";
import { Command } from "../ui/command.tsx";
import type { View } from "./view.ts";

/** Maximum number of jobs shown; each has a page of its own. */
const JOBS_MAX = 100;

/** Days before and after today in the calendar. */
const DAYS_BEFORE = 2;
const DAYS_AFTER = 4;

/** The position of a calendar day; a narrow window shows only the days near today. */
const dayClass = (at: number): string =>
  at === DAYS_BEFORE ? "today" : at === DAYS_BEFORE + 1 ? "" : "far";

/** The beginning of each day of the calendar, in the browser's time zone, and the end of the last one. */
function daysAround(now: number): readonly number[] {
  const today = new Date(now);
  return Array.from({ length: DAYS_BEFORE + DAYS_AFTER + 2 }, (_, at) =>
    new Date(today.getFullYear(), today.getMonth(), today.getDate() + at - DAYS_BEFORE).getTime(),
  );
}

const clockText = (at: number): string =>
  new Date(at).toLocaleTimeString("en", { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });

const dayText = (at: number): string =>
  new Date(at).toLocaleDateString("en", { weekday: "short", day: "numeric", month: "short" });

function PastRun({ run: { startedAt, state, reason } }: { readonly run: Run }): JSX.Element {
  return (
    <li class={`run ${state}`}>
      {clockText(startedAt)} {state}
      {reason !== "" && <p>{reason}</p>}
    </li>
  );
}

/** A job as a row of the calendar: its past runs with their results, and the next ones. */
function CalendarRow(props: {
  readonly job: Job;
  readonly days: readonly number[];
  readonly now: number;
}): JSX.Element {
  const { job, days, now } = props;
  const { cron = "", timeZone = "" } = job.schedule ?? {};
  const run = job.service.JobStatus?.JobIteration.Index;
  const planned = useLater(
    () => plannedRuns({ cron, timeZone }, days, browserClock.now()),
    [cron, timeZone, run, days],
  );
  return (
    <tr>
      <th scope="row">
        <a href={serviceLink(job.name)}>{job.name}</a>
      </th>
      {days.slice(1).map((end, at) => {
        const start = days[at] ?? end;
        const past = job.runs.filter(({ startedAt }) => startedAt >= start && startedAt < end);
        const next = isStopped(job.service.Spec)
          ? []
          : (planned?.[at] ?? []).filter((time) => time > now);
        return (
          <td key={start} class={dayClass(at)}>
            <ul>
              {past.toReversed().map((run) => (
                <PastRun key={run.number} run={run} />
              ))}
              {next.slice(0, PLANNED_MAX - 1).map((time) => (
                <li key={time} class="run">
                  {clockText(time)}
                </li>
              ))}
              {next.length === PLANNED_MAX && <li class="run">…</li>}
            </ul>
          </td>
        );
      })}
    </tr>
  );
}

function Calendar({ jobs, now }: { jobs: readonly Job[]; now: number }): JSX.Element {
  const today = new Date(now).toDateString();
  const days = useMemo(() => daysAround(now), [today]);
  return (
    <div class="wide" tabIndex={0}>
      <table class="calendar">
        <thead>
          <tr>
            <th>Job</th>
            {days.slice(0, -1).map((day, at) => (
              <th key={day} class={dayClass(at)}>
                {at === DAYS_BEFORE ? "Today" : dayText(day)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {jobs.map((job) => (
            <CalendarRow key={job.service.ID} job={job} days={days} now={now} />
          ))}
        </tbody>
      </table>
    </div>
  );
}

function JobCard({ job, now }: { readonly job: Job; readonly now: number }): JSX.Element {
  const { name, service, schedule, runs } = job;
  const [last] = runs;
  const action = restartOrStart(service);
  const hasStopped = isStopped(service.Spec);
  return (
    <li>
      <h2>
        <a href={serviceLink(name)}>{name}</a>
      </h2>
      <p class="quiet">
        {schedule ? `${schedule.cron} (${schedule.timeZone || "UTC"})` : "runs when it is updated"}
        {hasStopped && "; stopped, so it does not run"}
      </p>
      {last ? (
        <p class={last.state === "failed" ? "short" : ""}>
          {capitalize(last.state)}
          {last.reason !== "" && `: ${last.reason}`}
          {service.JobStatus?.Completions === undefined &&
            `, started ${ago(new Date(last.startedAt).toISOString(), now).toLowerCase()}`}
        </p>
      ) : (
        <p>It has not run yet.</p>
      )}
      <Actions of={[last && !hasStopped ? { ...action, label: "Run it again" } : action]} />
    </li>
  );
}

/** The jobs of the swarm: a calendar of those with a schedule, and the last result of each. */
export function JobsScreen({ swarm, now }: View): JSX.Element {
  const all = useMemo(() => jobsOf(swarm), [swarm]);
  const jobs = all.slice(0, JOBS_MAX);
  const scheduled = jobs.filter(({ schedule }) => schedule !== undefined);
  return (
    <>
      <h1>Jobs</h1>
      {all.length === 0 && (
        <>
          <p class="quiet">No jobs yet. One that runs every night:</p>
          <Command text="swarm service create --mode replicated-job --schedule '0 3 * * *' IMAGE" />
        </>
      )}
      {scheduled.length > 0 && <Calendar jobs={scheduled} now={now} />}
      <ul class="jobs">
        {jobs.map((job) => (
          <JobCard key={job.service.ID} job={job} now={now} />
        ))}
      </ul>
      {all.length > JOBS_MAX && <p class="quiet">and {all.length - JOBS_MAX} more</p>}
    </>
  );
}
