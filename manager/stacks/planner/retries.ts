/** Finds the failed migrations that a repeated deployment runs again, and the updates that they have paused. */
import { SCHEDULE_LABEL } from "../../../contract/api/labels.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import {
  hasEnded,
  isOfThisRun,
  isPaused,
  isUpdating,
  newestTasks,
  stateRank,
} from "../../../contract/views/lifecycle.ts";
import { neededBy } from "../../../contract/views/dependencies.ts";
import type { PreparedService } from "./prepared.ts";
import type { Task } from "../../../contract/api/types.ts";
import type { StackSnapshot, StoredTask } from "../../../contract/stack-changes.ts";
import { groupBy } from "../../../lib/group-by.ts";

/**
 * Whether the job's run has failed, and will not go on by itself. That needs all its tasks to have ended: a task on a
 * node that is down may still be running, and a failed task that is restarted has a successor.
 */
function hasFailedForGood(service: Service, tasks: readonly StoredTask[]): boolean {
  const run = tasks.filter((task) => task.IsUpToDate && isOfThisRun(task, service));
  const hasFailed = ({ DesiredState, Status }: Task): boolean =>
    Status.State !== "complete" &&
    DesiredState !== "remove" &&
    stateRank(DesiredState) > stateRank("complete");
  return (
    !isUpdating(service) && run.every(hasEnded) && [...newestTasks(run).values()].some(hasFailed)
  );
}

export function withRetries(
  { Tasks }: StackSnapshot,
  services: readonly PreparedService[],
): readonly PreparedService[] {
  const needed = new Set(services.flatMap(({ spec }) => neededBy(spec)));
  const tasks = groupBy(Tasks, ({ ServiceID }) => ServiceID);
  const retryOf = ({ name, spec, service, changes }: PreparedService): string | undefined => {
    if (!service) return undefined;
    const isMigration = isJobSpec(spec) && needed.has(name) && !spec.Labels?.[SCHEDULE_LABEL];
    if (
      isMigration &&
      changes.length === 0 &&
      hasFailedForGood(service, tasks.get(service.ID) ?? [])
    )
      return "the job, which has failed";
    if (!isPaused(service)) return undefined;
    const { PreStart: step, UpdateStatus } = service;
    if (!step?.Error)
      return UpdateStatus?.HeldByDependency ? "the update that a dependency has paused" : undefined;
    return (tasks.get(step.Job) ?? []).every(hasEnded)
      ? `after the failure of init step ${step.Step}`
      : undefined;
  };
  return services.map((one) => ({ ...one, retry: retryOf(one) }));
}
