/** Finds the failed migrations that a repeated deployment runs again, and the updates that they have paused. */
import { SCHEDULE_LABEL } from "../../../contract/api/labels.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import { ifFound, type Api } from "../../../client/api.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import { tasksOf } from "../../../client/calls/tasks.ts";
import {
  hasEnded,
  isOfThisRun,
  isPaused,
  type Snapshot,
} from "../../../contract/views/snapshot.ts";
import { endedTasks } from "../../../client/progress/step.ts";
import { neededBy } from "../../../contract/views/dependencies.ts";
import type { PreparedService } from "./prepared.ts";
import { readSnapshots } from "../../../client/stack/watch.ts";

/** A task on a node that is down may still be running. */
function hasFailedForGood(job: Snapshot): boolean {
  const isOver = job.tasks.every((task) => hasEnded(task) || !isOfThisRun(task, job));
  return isOver && (endedTasks(job)?.failed ?? 0) > 0;
}

async function pausedRetry(api: Api, service: Service): Promise<string | undefined> {
  const { PreStart: step } = service;
  if (!step?.Error)
    return service.UpdateStatus?.HeldByDependency
      ? "the update that a dependency has paused"
      : undefined;
  const tasks = (await ifFound(tasksOf(api, step.Job))) ?? [];
  return tasks.every(hasEnded) ? `after the failure of init step ${step.Step}` : undefined;
}

export async function withRetries(
  api: Api,
  services: readonly PreparedService[],
): Promise<readonly PreparedService[]> {
  const needed = new Set(services.flatMap(({ spec }) => neededBy(spec)));
  const jobIds = services.flatMap(({ name, spec, service, changes }) => {
    const isMigration = isJobSpec(spec) && needed.has(name) && !spec.Labels?.[SCHEDULE_LABEL];
    return service && isMigration && changes.length === 0 ? service.ID : [];
  });
  const jobs = await readSnapshots(api, jobIds);
  const retryOf = async (service: Service): Promise<string | undefined> => {
    const job = jobs.get(service.ID);
    if (job && hasFailedForGood(job)) return "the job, which has failed";
    return isPaused(service) ? pausedRetry(api, service) : undefined;
  };
  return Promise.all(
    services.map(async (one) => ({ ...one, retry: one.service && (await retryOf(one.service)) })),
  );
}
