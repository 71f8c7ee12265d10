import { NS_PER_MS } from "../../../lib/units.ts";
import { nextRunAt } from "../../../lib/cron.ts";
import { endedByItself, indexOf, isLive } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import {
  ScheduleConcurrency,
  type Schedule,
  type Service,
  type Task,
} from "../../../proto/generated.ts";
import { runNumber } from "./job-runs.ts";
import { mayRestart } from "./restart-policy.ts";
import { groupTasks, newestTask, type SlotRule } from "./slot.ts";

/** Minimum time within which a late run still starts, so that a change of leader does not skip one. */
export const START_TOLERANCE_MS = 60_000;

/** Maximum number of concurrent runs of one job. The next run waits until one ends, or is skipped. */
export const CONCURRENT_RUNS_MAX = 10;

export interface SchedulePlan {
  /** The service with its next run started; undefined = no run starts now. */
  readonly begun: Service | undefined;
  /** When to plan again without an event; Infinity = never. */
  readonly wakeAt: number;
}

/**
 * Decides whether a run of `service`, a job with a schedule, starts now. Of the runs that were missed, only the
 * latest is made up for, and only within the starting deadline. A run that may not overlap with another one waits
 * for its end, within the same deadline.
 */
export function planSchedule(
  service: Service,
  { tasks, rule, now }: { tasks: Iterable<Task>; rule: SlotRule; now: number },
): SchedulePlan {
  const schedule = service.spec?.schedule;
  if (!schedule || service.spec?.stopped) return { begun: undefined, wakeAt: Infinity };
  const noted = service.jobStatus?.lastExecutionMs || (service.meta?.createdAtMs ?? now);
  // A time far in the future comes from a clock that was ahead, and would block all runs until then. Runs that were
  // due before now are treated as done.
  const last = noted > now + START_TOLERANCE_MS ? now - START_TOLERANCE_MS : noted;
  const graceMs = Math.max(schedule.startingDeadlineNs / NS_PER_MS, START_TOLERANCE_MS);
  const due = nextRunAt(schedule, Math.max(last, now - graceMs));
  if (due > now) return { begun: undefined, wakeAt: due };
  const wakeAt = nextRunAt(schedule, now);
  if (!mayBegin(service, schedule, tasks, rule)) return { begun: undefined, wakeAt };
  const index = (service.jobStatus?.jobIteration?.index ?? 0) + 1;
  const jobStatus = make("JobStatus", { jobIteration: { index }, lastExecutionMs: now });
  return { begun: { ...service, jobStatus }, wakeAt };
}

function mayBegin(
  service: Service,
  { concurrency }: Schedule,
  tasks: Iterable<Task>,
  rule: SlotRule,
): boolean {
  switch (concurrency) {
    case ScheduleConcurrency.REPLACE:
      return true;
    case ScheduleConcurrency.FORBID:
      return isRunOver(service, tasks, rule);
    case ScheduleConcurrency.ALLOW: {
      const active = [...tasks].filter(isLive);
      return new Set(active.map((task) => indexOf(task.jobIteration))).size < CONCURRENT_RUNS_MAX;
    }
  }
}

function isRunOver(service: Service, tasks: Iterable<Task>, rule: SlotRule): boolean {
  if ((service.jobStatus?.lastExecutionMs ?? 0) === 0) return true;
  const run = runNumber(service);
  const current = [...tasks].filter((task) => indexOf(task.jobIteration) === run);
  const slots = [...groupTasks(current, rule).values()];
  const over = slots.filter((slot) => {
    const last = newestTask(slot);
    return last && endedByItself(last) && !mayRestart(last, service);
  });
  const { spec } = service;
  const total = spec?.mode === "replicatedJob" ? spec.replicatedJob.totalCompletions : slots.length;
  return over.length >= total;
}
