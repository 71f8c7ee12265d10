/** Runs a service's init steps, such as migrations, before its tasks start. Each step runs as a job with one task. */
import { briefDuration, NS_PER_MS } from "../../../lib/units.ts";
import { newestOf } from "../../../model/newest-task.ts";
import {
  awaitsSteps,
  digestOf,
  isRolledBack,
  needsSteps,
  serviceSteps,
  stepJob,
} from "../../../model/pre-start.ts";
import {
  createdAt,
  hasEnded,
  hasSucceeded,
  stateOf,
  stateSince,
} from "../../../model/task-state.ts";
import { updateOptions } from "../../../model/update-options.ts";
import { isAbandoned, mayStillRun } from "../../../model/stop-rule.ts";
import { make } from "../../../proto/codec.ts";
import {
  TaskState,
  UpdateStatusObstacle,
  UpdateStatusState,
  type PreStartStatus,
  type Service,
  type Task,
  type UpdateStatus,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Draft } from "./draft.ts";
import { contextOf, type ServiceContext } from "./service-context.ts";

/** How often a step's job is polled. Events of the job do not trigger a plan for the service that waits for it. */
const CHECK_MS = 500;
/** How long an init step may run, unless the service has `skep.update.deadline`. */
export const STEP_MS_MAX = 3_600_000;
/** Number of specs that a rollback can return to without running their steps again. */
const PASSED_MAX = 32;

/** The last step that was begun. */
interface Step {
  readonly status: PreStartStatus;
  readonly job: Service | undefined;
  readonly task: Task | undefined;
  /** The plan context of the step's job, whose grace periods decide when its node is given up. */
  readonly jobContext: ServiceContext;
}

type Change = Partial<PreStartStatus> | undefined;

/**
 * Begins the next init step, or records the result of the current one. Returns whether it has changed the service, so
 * that nothing else may write the service in this transaction.
 */
export function planPreStart(ctx: ServiceContext, view: StoreView, draft: Draft): boolean {
  const { service } = ctx;
  if (!service.preStart && !awaitsSteps(service)) return false;
  const status = service.preStart ?? make("PreStartStatus");
  const job = view.service.get(status.jobId);
  const task = newestOf(status.jobId === "" ? [] : [...view.task.by("service", status.jobId)]);
  const step = {
    status,
    job,
    task,
    jobContext: job ? contextOf(job, view, ctx.now, ctx.timeline) : ctx,
  };
  // A step that was given up, because it was overdue or its node was down, may still succeed.
  const isOpen = status.jobId !== "" && (status.error === "" || hasSucceeded(task));
  const change = record(service, status) ?? (isOpen ? follow : proceed)(ctx, step, draft);
  if (!change) return false;
  const isLate = status.error !== "" && (change.done ?? 0) > status.done;
  const updateStatus = isLate ? afterLateSuccess(service) : service.updateStatus;
  draft.updateService({ ...service, preStart: { ...status, ...change }, updateStatus });
  return true;
}

/** Resumes an update or a rollback if the step has paused it, rather than a user. */
function afterLateSuccess({ updateStatus }: Service): UpdateStatus | null {
  if (updateStatus?.obstacle !== UpdateStatusObstacle.INIT_STEP) return updateStatus;
  if (updateStatus.state === UpdateStatusState.PAUSED) return null;
  if (updateStatus.state !== UpdateStatusState.ROLLBACK_PAUSED) return updateStatus;
  const message = "rollback continued after its init step has succeeded";
  return {
    ...updateStatus,
    state: UpdateStatusState.ROLLBACK_STARTED,
    message,
    obstacle: UpdateStatusObstacle.NONE,
  };
}

/** Adds the current spec to `passed`, the specs whose init steps are done, once it needs no more steps. */
function record(service: Service, status: PreStartStatus): Change {
  const task = service.spec?.task;
  const digest = digestOf(task);
  const isDone = status.digest === digest && status.done >= serviceSteps(task).length;
  if (status.passed.at(-1) === digest || (!isDone && needsSteps(service))) return undefined;
  return { passed: [...status.passed.filter((one) => one !== digest), digest].slice(-PASSED_MAX) };
}

function isUnstarted(task: Task | undefined): boolean {
  return !task || task.desiredState === TaskState.READY || stateOf(task) < TaskState.ASSIGNED;
}

/**
 * Removes the step's job. The task is written too, so that the transaction fails if the task has been started
 * meanwhile.
 */
function removeJob({ job, task }: Step, draft: Draft): void {
  if (job) draft.removeService(job);
  if (task && task.desiredState < TaskState.REMOVE) draft.endStray(task, TaskState.REMOVE);
}

/** Waits for a step. One that has begun is never stopped, even if it is no longer needed: it may be half done. */
function follow(ctx: ServiceContext, step: Step, draft: Draft): Change {
  const { status, task } = step;
  const isDone = hasSucceeded(task);
  const isNeeded = awaitsSteps(ctx.service) && status.digest === digestOf(ctx.service.spec?.task);
  if (isDone || (!isNeeded && isUnstarted(task))) {
    removeJob(step, draft);
    return { jobId: "", done: status.done + Number(isDone), error: "" };
  }
  draft.wake(ctx.now + CHECK_MS);
  const error = failureOf(ctx, step);
  if (error === "") return undefined;
  if (isUnstarted(task)) removeJob(step, draft);
  return { error };
}

function failureOf(
  { service, now, timeline }: ServiceContext,
  { job, task, jobContext }: Step,
): string {
  if (!job) return "its job was removed";
  if (!task) return "";
  const { err = "", message = "" } = task.status ?? {};
  if (hasEnded(task)) return err || message || "its task was stopped";
  if (task.nodeId !== "" && isAbandoned(jobContext, task))
    return "its node is down, and it may still be running there";
  const runs = stateOf(task) === TaskState.RUNNING;
  const ownMs = (service.spec?.release?.deadlineNs ?? 0) / NS_PER_MS;
  const limitMs = ownMs || (runs ? STEP_MS_MAX : updateOptions(service).deadlineMs);
  if (timeline.deadline(runs ? stateSince(task) : createdAt(task, now), limitMs) > now) return "";
  const limit = briefDuration(limitMs * NS_PER_MS);
  return runs
    ? `it is still running after ${limit}`
    : `it has not started within ${limit}: ${err || jobContext.dependencyWait || message}`;
}

/** Begins the next step, if one is due. A failed step's job is kept for its logs until the user retries it or changes the service. */
function proceed(ctx: ServiceContext, step: Step, draft: Draft): Change {
  const { service } = ctx;
  const { status, task } = step;
  const digest = digestOf(service.spec?.task);
  const isSame = status.digest === digest;
  const mayEndLate = step.job !== undefined && task !== undefined && !hasEnded(task);
  if (mayEndLate) draft.wake(ctx.now + CHECK_MS);
  if (isSame && status.error !== "") return undefined;
  // The failed step may still be running. Keep its failure through a rollback, so that deploying its spec again cannot
  // start the step a second time.
  if (mayEndLate && !awaitsSteps(service)) return undefined;
  // The spec has changed. Forget the progress of the earlier spec, so that its steps start over if it is deployed
  // again.
  if (!isSame && status.digest !== "") return { digest: "" };
  if (task && mayStillRun(step.jobContext, task)) {
    draft.wake(ctx.now + CHECK_MS);
    return undefined;
  }
  if (status.error !== "" && (awaitsSteps(service) || !isRolledBack(service))) {
    removeJob(step, draft);
    return { jobId: "", error: "" };
  }
  const done = isSame ? status.done : 0;
  const next = serviceSteps(service.spec?.task)[done];
  if (!next || !awaitsSteps(service)) return undefined;
  const job = stepJob(service, next, ctx.now);
  const error = ctx.refusal(job);
  if (error === "") draft.createService(job);
  return { digest, done, jobId: job.id, error };
}
