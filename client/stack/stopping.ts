/** Stops, starts and restarts services in the order of their dependencies. Independent ones go in parallel. */
import { DEPENDS_LABEL, SCHEDULE_LABEL } from "../../contract/api/labels.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { DEPENDENCIES, DEPENDENCY_CONDITION } from "../../contract/options/values.ts";
import { depthFirst } from "../../lib/depth-first.ts";
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { ifFound, send, type Requests } from "../api.ts";
import { editService } from "../calls/edit-service.ts";
import type { Retrying } from "../calls/read-modify-write.ts";
import { readService } from "../calls/services.ts";
import { isJobSpec } from "../../contract/views/mode.ts";
import { tasksOf } from "../calls/tasks.ts";
import { polls, type Polling } from "../progress/poll.ts";
import { hasEnded, isOfThisRun, stateRank, type Snapshot } from "../../contract/views/snapshot.ts";
import { endedTasks } from "../progress/step.ts";
import { isRunningAsWanted, tally } from "../progress/tally.ts";
import { isStopped, startedSpec, stoppedSpec, wantsNoTasks } from "../../contract/views/stopped.ts";
import { nodeName, serviceName } from "../../contract/views/swarm.ts";
import { placeOf } from "../../contract/views/task-place.ts";
import { neededBy } from "../../contract/views/dependencies.ts";
import { Verdicts } from "./verdicts.ts";
import { readSnapshots } from "./watch.ts";

export type Step = "Stopping" | "Stopped" | "Starting" | "Started" | "Restarting";

export type StopWork = Polling &
  Retrying & { readonly api: Requests; readonly onStep: (name: string, step: Step) => void };

export interface StopOptions {
  /** Replaces the stop grace period of each service. With 0, the tasks are killed. */
  readonly timeoutSeconds?: number | undefined;
}

export interface StartOptions {
  /** Whether a service has failed if its program ends with an error. @default only if another one waits for it */
  readonly mustRun?: boolean | undefined;
}

/** What a service has to reach. `started` is also true of a program that has failed since. */
type Goal = "started" | "running" | "completed";

/** Runs `act` for each service after those that `after` gives. When one fails, the independent ones still finish. */
async function inOrder(
  services: readonly Service[],
  after: (service: Service) => readonly Service[],
  act: (service: Service) => Promise<void>,
): Promise<void> {
  const acts = new Map<Service, Promise<void>>();
  for (const service of depthFirst(services, after).order) {
    const earlier = after(service).flatMap((other) => acts.get(other) ?? []);
    acts.set(
      service,
      Promise.all(earlier).then(() => act(service)),
    );
  }
  await Promise.allSettled(acts.values());
  await Promise.all(acts.values());
}

function needs(service: Service, other: Service): boolean {
  return neededBy(service.Spec).includes(serviceName(other));
}

async function edit(
  work: StopWork,
  { ID }: Service,
  change: (spec: ServiceSpec) => ServiceSpec,
  startAgain?: true,
): Promise<void> {
  await editService(work.api, ID, change, work, { registryAuthFrom: "spec", startAgain });
}

function isToldToStop(task: Task): boolean {
  return stateRank(task.DesiredState) > stateRank("complete");
}

/** Waits until each task has ended. Warns of those on nodes that are down. */
async function untilStopped(
  work: StopWork,
  service: Service,
  { timeoutSeconds }: StopOptions,
): Promise<void> {
  const { api, clock } = work;
  const name = serviceName(service);
  const ownMs = (service.Spec.TaskTemplate.ContainerSpec?.StopGracePeriod ?? 0) / NS_PER_MS;
  const graceMs = timeoutSeconds === undefined ? ownMs : timeoutSeconds * 1_000;
  const limitMs = clock.monotonic() + graceMs + DEFAULTS.updateDeadlineMs;
  const read = () => Promise.all([tasksOf(api, service.ID), send(api, "GET /nodes")]);
  for await (const [tasks, nodes] of polls(read, work)) {
    const left = tasks.filter((task) => !hasEnded(task));
    const down = nodes.filter(
      ({ ID, Status }) => Status.State === "down" && left.some(({ NodeID }) => NodeID === ID),
    );
    const isDone = (task: Task): boolean =>
      isToldToStop(task) && down.some(({ ID }) => ID === task.NodeID);
    if (left.every(isDone)) {
      for (const node of down)
        work.onWarning(
          `Warning: node ${nodeName(node)} is down. If ${name} still runs there, it stops when the node is back`,
        );
      return;
    }
    if (clock.monotonic() > limitMs)
      throw new SwarmError(
        "deadline",
        `${name} has not stopped yet. Next: swarm service ps ${name}`,
      );
  }
}

/** Stops the services, each after those that depend on it, and waits until their tasks have ended. */
export function stopServices(
  work: StopWork,
  services: readonly Service[],
  options: StopOptions = {},
): Promise<void> {
  const dependents = (service: Service): Service[] => services.filter((one) => needs(one, service));
  return inOrder(services, dependents, async (service) => {
    work.onStep(serviceName(service), "Stopping");
    await edit(work, service, (spec) => stoppedSpec(spec, options.timeoutSeconds));
    await untilStopped(work, service, options);
    work.onStep(serviceName(service), "Stopped");
  });
}

function goalOf(service: Service, all: readonly Service[], { mustRun }: StartOptions): Goal {
  const conditions = all
    .flatMap(({ Spec }) => DEPENDENCIES.parse(Spec.Labels?.[DEPENDS_LABEL] ?? ""))
    .filter((dependency) => dependency.serviceName === serviceName(service))
    .map(({ condition }) => DEPENDENCY_CONDITION.format(condition));
  if (conditions.includes("completed")) return "completed";
  return mustRun || conditions.includes("healthy") ? "running" : "started";
}

/** Whether the goal is reached, with the error of a task that has failed on the way. */
function progressTo(goal: Goal, snapshot: Snapshot): { isReached: boolean; error: string } {
  const tasks = snapshot.tasks.filter((task) => isOfThisRun(task, snapshot));
  const failed = tasks.filter(({ Status }) => Status.State === "failed" && Status.ContainerStatus);
  const isJob = isJobSpec(snapshot.service.Spec);
  const counts = (task: Task): boolean => {
    if (task.Status.State === "complete") return true;
    if (goal === "completed") return false;
    const runs = isJob ? task.Status.State === "running" : isRunningAsWanted(task);
    return runs || (goal === "started" && failed.includes(task));
  };
  // A run that a rollback has skipped has no tasks.
  const reached =
    snapshot.service.JobStatus?.Completions ?? new Set(tasks.filter(counts).map(placeOf)).size;
  // A job runs only some of its tasks at a time.
  const total = isJob && goal !== "completed" ? 1 : tally(snapshot, new Map()).total;
  return { isReached: reached > 0 && reached >= total, error: failed[0]?.Status.Err ?? "" };
}

async function readSnapshot({ api }: StopWork, service: Service): Promise<Snapshot> {
  const snapshot = (await readSnapshots(api, [service.ID])).get(service.ID);
  if (!snapshot) throw new SwarmError("not-found", `service ${serviceName(service)} was removed`);
  return snapshot;
}

/** Gives up when a deployment would. */
async function untilStarted(work: StopWork, service: Service, goal: Goal): Promise<void> {
  const name = serviceName(service);
  const verdicts = new Verdicts([{ ID: service.ID, Name: name, Changed: true }]);
  const next = `Next: swarm service logs ${name}`;
  for await (const snapshot of polls(() => readSnapshot(work, service), work)) {
    const { Spec } = snapshot.service;
    if (isStopped(Spec)) throw failedPrecondition(`${name} was stopped again while it started`);
    if (wantsNoTasks(Spec) || Spec.Labels?.[SCHEDULE_LABEL]) return;
    const { isReached, error } = progressTo(goal, snapshot);
    if (isReached && error !== "") work.onWarning(`Warning: ${name} has failed: ${error}. ${next}`);
    if (isReached) return;
    const [verdict] = verdicts.see(new Map([[service.ID, snapshot]]), work.clock.monotonic());
    const hasFailed = verdict?.state === "failed" || verdict?.state === "unplaceable";
    const reason = hasFailed ? verdict.reason : endedTasks(snapshot)?.reason;
    if (reason)
      throw failedPrecondition(
        `${name} did not ${goal === "completed" ? "complete" : "start"}: ${reason}. ${next}`,
      );
  }
}

/** Whether all its tasks have ended by themselves, and none follows. */
function hasExited(snapshot: Snapshot): boolean {
  if (snapshot.service.Spec.Labels?.[SCHEDULE_LABEL]) return false;
  return endedTasks(snapshot) !== undefined && snapshot.tasks.every(hasEnded);
}

/** It is one write, so a client that is killed never leaves the service stopped. */
function stopAndStart(work: StopWork, service: Service, options: StopOptions): Promise<void> {
  return edit(work, service, (spec) => stoppedSpec(spec, options.timeoutSeconds), true);
}

/** Its tasks would wait for ever for a dependency that is not deployed. */
export async function mustHaveDependencies(
  api: Requests,
  services: readonly Service[],
): Promise<void> {
  for (const service of services)
    for (const needed of neededBy(service.Spec))
      if (!(await ifFound(readService(api, needed))))
        throw failedPrecondition(
          `${serviceName(service)} is missing dependency ${needed}, which is not deployed. Next: swarm up`,
        );
}

function afterDependencies(
  services: readonly Service[],
  act: (service: Service) => Promise<void>,
): Promise<void> {
  return inOrder(services, (service) => services.filter((one) => needs(service, one)), act);
}

/**
 * Starts the services that are stopped or have exited, each when those that it depends on meet its conditions, and waits
 * until their tasks run.
 */
export async function startServices(
  work: StopWork,
  services: readonly Service[],
  options: StartOptions = {},
): Promise<void> {
  await afterDependencies(services, async (service) => {
    const snapshot = await readSnapshot(work, service);
    const wasStopped = isStopped(snapshot.service.Spec);
    const isDue = wasStopped || hasExited(snapshot);
    const goal = goalOf(service, services, options);
    if (isDue) work.onStep(serviceName(service), "Starting");
    if (isDue)
      await (wasStopped ? edit(work, service, startedSpec) : stopAndStart(work, service, {}));
    if (isDue || goal !== "started") await untilStarted(work, service, goal);
    if (isDue) work.onStep(serviceName(service), "Started");
  });
}

/** Replaces all tasks of each service at once, in the order of {@link startServices}. A stopped service starts. */
export async function restartServices(
  work: StopWork,
  services: readonly Service[],
  options: StopOptions = {},
): Promise<void> {
  await afterDependencies(services, async (service) => {
    work.onStep(serviceName(service), "Restarting");
    await stopAndStart(work, service, options);
    await untilStarted(work, service, goalOf(service, services, {}));
    work.onStep(serviceName(service), "Started");
  });
}
