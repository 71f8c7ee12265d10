/** Explains a failed update: its cause, whether the service still answers, and how to go back. */
import { ifFound, send, type Api } from "../../client/api.ts";
import { isSameRelease } from "../../contract/views/rollback-target.ts";
import { readService, revisionsIfKept } from "../../client/calls/services.ts";
import { isJobSpec } from "../../contract/views/mode.ts";
import { listTasks, tasksOf } from "../../client/calls/tasks.ts";
import { isOfThisRun, isRolledBack } from "../../contract/views/lifecycle.ts";
import { isServing } from "../../client/views/choose-task.ts";
import { UP_TO_DATE_FILTER } from "../../contract/api/extensions.ts";
import { neededBy } from "../../contract/views/dependencies.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { createdAt, placeOf } from "../../contract/views/task-place.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { messageOf } from "../../lib/errors.ts";
import { lastOutput, stepAdvice } from "./advice.ts";

interface Snapshot {
  readonly service: Service;
  /** Those of its current spec. */
  readonly tasks: readonly Task[];
}

async function withTasks(api: Api, service: Service): Promise<Snapshot> {
  return {
    service,
    tasks: await listTasks(api, { service: [service.ID], [UP_TO_DATE_FILTER]: ["true"] }),
  };
}

/** What is wrong with a task, as the rest of a sentence; undefined if nothing is known to be. */
function faultOf({ Status, NotReady, JobIteration }: Task): string | undefined {
  const { State, Err, ContainerStatus } = Status;
  const code = ContainerStatus?.ExitCode ? ` with exit code ${ContainerStatus.ExitCode}` : "";
  if (State === "failed") return `failed${code}: ${Err || Status.Message}`;
  if (State === "rejected") return `was rejected: ${Err}`;
  if (State === "complete") return JobIteration ? undefined : "ended with exit code 0";
  if (NotReady) return `is not ready: ${NotReady}`;
  return Err && State !== "shutdown" ? `has not started: ${Err}` : undefined;
}

/** The tasks of the spec that has failed. After a rollback, that is the newest revision. */
async function suspects(api: Api, now: Snapshot, all: readonly Task[]): Promise<readonly Task[]> {
  if (!isRolledBack(now.service)) return now.tasks.filter((task) => isOfThisRun(task, now.service));
  const since = Date.parse((await revisionsIfKept(api, now.service.ID)).at(-1)?.Time ?? "") || 0;
  const current = new Set(now.tasks.map(({ ID }) => ID));
  return all.filter((task) => !current.has(task.ID) && createdAt(task) >= since);
}

/** The failed step or task, with its output. `reason` may name the task. */
async function causeLines(api: Api, now: Snapshot, reason: string): Promise<readonly string[]> {
  const { service } = now;
  if (service.PreStart?.Error) return stepAdvice(api, service);
  const all = await tasksOf(api, service.ID);
  const tasks = (await suspects(api, now, all)).toSorted((a, b) => createdAt(b) - createdAt(a));
  const task =
    all.find(({ ID }) => reason.includes(ID)) ??
    tasks.find(faultOf) ??
    (isRolledBack(service) ? tasks[0] : undefined);
  if (!task) return [];
  const fault = faultOf(task) ?? `of the failed release is in the state ${task.Status.State}`;
  const headline = `Task ${serviceName(service)}.${placeOf(task)} ${fault}`;
  if (!task.NodeID || task.Status.State === "rejected") return [headline];
  return [headline, ...(await lastOutput(api, task)), `Full output: swarm task logs ${task.ID}`];
}

/** The causes of the failed migrations that a service waits for. */
async function dependencyLines(api: Api, { Spec }: Service): Promise<readonly string[]> {
  const lines: string[] = [];
  for (const name of neededBy(Spec)) {
    const needed = await ifFound(readService(api, name));
    if (!needed || !(isJobSpec(needed.Spec) || needed.PreStart?.Error)) continue;
    lines.push(...(await causeLines(api, await withTasks(api, needed), "")));
  }
  return lines;
}

async function servingLine(api: Api, now: Snapshot): Promise<string> {
  const { service } = now;
  const name = serviceName(service);
  const nodes = await send(api, "GET /nodes");
  const up = new Set(nodes.flatMap(({ ID, Status }) => (Status.State === "down" ? [] : ID)));
  const serving = (await tasksOf(api, service.ID)).filter(
    (task) => isServing(task) && up.has(task.NodeID ?? ""),
  );
  if (serving.length === 0) return `${name} is down: no replica serves.`;
  const ids = new Set(now.tasks.map(({ ID }) => ID));
  const current = serving.filter(({ ID }) => ids.has(ID)).length;
  const isBack = service.UpdateStatus?.State?.startsWith("rollback");
  const previous = isBack ? current : serving.length - current;
  const wanted = service.Spec.Mode?.Replicated?.Replicas;
  const count = `${serving.length}${wanted === undefined ? "" : ` of ${wanted}`} replicas serve`;
  if (previous === 0) return `${name} may go down: ${count}, none with the previous release.`;
  if (previous === serving.length)
    return `${name} still answers: ${count}, with the previous release.`;
  return `${name} still answers: ${count}, ${previous} with the previous release and ${serving.length - previous} with the new one.`;
}

/** Names the setting that would have stopped the failed update at its first replica. */
async function monitorLines(api: Api, now: Snapshot): Promise<readonly string[]> {
  const { ID, Spec, UpdateStatus } = now.service;
  if (!UpdateStatus || UpdateStatus.State === "rollback_paused") return [];
  const failed = isRolledBack(now.service) ? (await revisionsIfKept(api, ID)).at(-1)?.Spec : Spec;
  const { Monitor, Parallelism } = failed?.UpdateConfig ?? {};
  if (Monitor || Parallelism === 0) return [];
  const all = await tasksOf(api, ID);
  const serving = new Map(all.filter(isServing).map((task) => [placeOf(task), task]));
  const hasReplaced = (task: Task): boolean =>
    createdAt(task) <= createdAt(serving.get(placeOf(task)) ?? task);
  const replaced = new Set((await suspects(api, now, all)).filter(hasReplaced).map(placeOf)).size;
  if (replaced <= 1) return [];
  const setting = Spec.Labels?.[STACK_LABEL] ? "update_config.monitor:" : "--update-monitor";
  const advice = `To watch the first one alone next time, set a monitor period: ${setting} 30s`;
  return [`The update has replaced ${replaced} replicas. ${advice}`];
}

function jobLine(now: Snapshot): string {
  const name = serviceName(now.service);
  const again = `swarm service restart ${name}`;
  if (!now.tasks.some((task) => isOfThisRun(task, now.service) && task.Status.State === "rejected"))
    return `Run it again: ${again}`;
  const how = now.service.Spec.Labels?.[STACK_LABEL]
    ? "in the Compose file, and deploy again"
    : `with: swarm service update ${name}`;
  return `The job could not start. If its image or another setting is wrong, correct that ${how}. For other causes: ${again}`;
}

function nextLines(service: Service): readonly string[] {
  const { Spec, PreviousSpec, UpdateStatus } = service;
  const name = serviceName(service);
  if (isRolledBack(service)) return [`${name} was rolled back to the previous release.`];
  if (UpdateStatus?.State === "rollback_paused")
    return [`Continue the rollback: swarm service update --continue ${name}`];
  return PreviousSpec && !isSameRelease(PreviousSpec, Spec)
    ? [`Go back: swarm service rollback ${name}`]
    : [];
}

/**
 * Lines about `service`, which has failed for `reason`. With `isAlone`, they also cover its dependencies, which
 * nobody else reports on. A failed request becomes a line, so that it does not hide the failure.
 */
export async function failureAdvice(
  api: Api,
  service: Service,
  reason: string,
  isAlone: boolean,
): Promise<readonly string[]> {
  try {
    const now = await withTasks(api, service);
    const own = await causeLines(api, now, reason);
    const cause = own.length === 0 && isAlone ? await dependencyLines(api, service) : own;
    if (isJobSpec(service.Spec)) return [...cause, jobLine(now)];
    const serving = await servingLine(api, now);
    return [...cause, serving, ...nextLines(service), ...(await monitorLines(api, now))];
  } catch (error) {
    return [`The details of the failure are not available: ${messageOf(error)}`];
  }
}
