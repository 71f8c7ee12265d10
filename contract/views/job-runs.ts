import type { Service } from "../api/service-types.ts";
import type { Task } from "../api/types.ts";
import { groupBy } from "../../lib/group-by.ts";
import { newestTasks } from "./lifecycle.ts";
import { hasFailed, isWanted, reasonOf } from "./swarm.ts";

/** One run of a job, as far as its tasks are kept. */
export interface Run {
  /** Counts from 0. */
  readonly number: number;
  /** Milliseconds since the epoch. */
  readonly startedAt: number;
  /** `stopped` is a run that a user, another run or a lost node has ended. */
  readonly state: "running" | "completed" | "failed" | "stopped";
  /** Why it failed, or what it waits for. */
  readonly reason: string;
}

function runOf(number: number, tasks: readonly Task[]): Run {
  const newest = [...newestTasks(tasks).values()];
  const open = newest.filter(isWanted);
  const failed = newest.filter(hasFailed);
  const state =
    open.length > 0
      ? "running"
      : failed.length > 0
        ? "failed"
        : newest.every(({ Status }) => Status.State === "complete")
          ? "completed"
          : "stopped";
  const reasons = (open.length > 0 ? open : failed).map(reasonOf);
  return {
    number,
    startedAt: Math.min(...tasks.map(({ CreatedAt }) => Date.parse(CreatedAt))),
    state,
    reason: reasons.find((text) => text !== "") ?? "",
  };
}

/** The runs of a job, the newest first. The current one has no tasks if it was imported, or skipped by a rollback. */
export function runsOf({ Spec, JobStatus }: Service, tasks: readonly Task[]): readonly Run[] {
  const byNumber = groupBy(tasks, ({ JobIteration }) => JobIteration?.Index ?? 0);
  const runs = [...byNumber].map(([number, own]) => runOf(number, own));
  if (JobStatus?.Completions !== undefined) {
    const isComplete = JobStatus.Completions >= (Spec.Mode?.ReplicatedJob?.TotalCompletions ?? 1);
    runs.push({
      number: JobStatus.JobIteration.Index ?? 0,
      startedAt: Date.parse(JobStatus.LastExecution ?? ""),
      state: isComplete ? "completed" : "stopped",
      reason: "not run again after a rollback or an import",
    });
  }
  return runs.toSorted((a, b) => b.number - a.number);
}

/** The run that decides a job's state; undefined until it has tasks. Other services have one run, with all tasks. */
export function currentRun(service: Service, tasks: readonly Task[]): Run | undefined {
  const current = service.JobStatus?.JobIteration.Index ?? 0;
  return runsOf(service, tasks).find(({ number }) => number === current);
}
