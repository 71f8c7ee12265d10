/** Prepares what a one-off task of a project needs. The service itself is neither deployed nor changed. */
import type { Api } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import { withRemovals } from "../../contract/options/removals.ts";
import { isJobSpec } from "../../contract/views/mode.ts";
import { tasksOf } from "../../client/calls/tasks.ts";
import type { Stack } from "../../compose/load.ts";
import { isOfThisRun } from "../../contract/views/lifecycle.ts";
import { databasesIn } from "../../contract/database.ts";
import { sharingWith } from "../../contract/second-server.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { isRunning } from "../../client/views/choose-task.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { RecordedVolume } from "../../contract/api/stack-record-types.ts";
import { assert } from "../../lib/assert.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { answersIn, confirmEffects } from "../stack/answers.ts";
import type { Building } from "../stack/build-stack.ts";
import { watchStack } from "../stack/watch-stack.ts";
import { withStopped } from "./adjustments.ts";
import { deployProject, openProjectStack } from "./deploy.ts";
import { openProject, withDependencies, type Project, type ProjectService } from "./project.ts";
import { wantedTasks } from "./running-tasks.ts";
import { changeState, deployedOf } from "./stopping.ts";
import { ALL_VOLUMES, type ResolveImage } from "../../contract/api/stack-types.ts";
import { isPlan } from "../../client/stack/deploy.ts";
import { Deployment } from "../stack/deployment.ts";

export interface OneOff {
  readonly project: Project;
  readonly service: ProjectService;
  readonly building: Building;
  readonly resolveImage: ResolveImage;
  /** The values of `--data`. */
  readonly data: readonly string[];
}

/** A task runs only once it is healthy, so one that runs meets every condition but that of having completed. */
async function isReady(project: Project, service: ProjectService): Promise<boolean> {
  const { deployed } = service;
  if (!deployed) return false;
  if (!isJobSpec(deployed.Spec)) return (await wantedTasks(project, service)).some(isRunning);
  // A start would run a job again that had completed before it was stopped.
  const completed = (await tasksOf(project.api, deployed.ID)).filter(
    (task) => isOfThisRun(task, deployed) && task.Status.State === "complete",
  );
  const count = deployed.JobStatus?.Completions ?? completed.length;
  return count >= (deployed.Spec.Mode?.ReplicatedJob?.TotalCompletions ?? 1);
}

async function waitFor(
  api: Api,
  stack: string,
  services: readonly ProjectService[],
  context: Context,
): Promise<void> {
  const names = new Set(services.map(({ name }) => name));
  const awaited = (await listServices(api, stackFilters(stack), false))
    .map(({ ID, Spec }) => ({ ID, Name: Spec.Name ?? "", Changed: false }))
    .filter(({ Name }) => names.has(Name));
  await watchStack(api, awaited, context);
  // Ctrl-C only ends the watch.
  context.signal.throwIfAborted();
}

/** Creates the dependencies that are missing, starts those that are stopped, and waits for them. The others stay as they are. */
export async function startDependencies(
  command: SwarmCommand,
  { project, service, ...how }: OneOff,
  context: Context,
): Promise<void> {
  const needed = withDependencies(project, [service]).filter(({ name }) => name !== service.name);
  const ready = await Promise.all(needed.map((one) => isReady(project, one)));
  const awaited = needed.filter((_, at) => !ready[at]);
  if (awaited.length === 0) return;
  const services = awaited.filter(({ deployed }) => !deployed);
  let now = project;
  if (services.length > 0) {
    // They are created stopped, so that none starts before a stopped one that it needs.
    const adjust = (stack: Stack): Stack => withStopped(stack, services);
    const only = { project, services };
    await deployProject(command, { ...how, detach: true, only, adjust }, context);
    now = await openProject(command, context, [service.key], "required");
  }
  const names = new Set(awaited.map(({ name }) => name));
  // A job that has run is not run again: it would be an old migration, perhaps on a newer schema.
  const idle = now.services.filter(
    ({ name, deployed }) =>
      names.has(name) && deployed && (isStopped(deployed.Spec) || !isJobSpec(deployed.Spec)),
  );
  await changeState(
    now.api,
    deployedOf(idle),
    { Action: "start" },
    { ...context, err: context.out },
  );
  await waitFor(project.api, project.name, awaited, context);
}

/** `spec` with the agreement of `--data share`, without which the leader refuses a second database server. */
export function withSharing({ data }: OneOff, spec: ServiceSpec): ServiceSpec {
  const { shared = [] } = answersIn({ data });
  const sources = [ALL_VOLUMES, ...databasesIn(spec).map((one) => one.data?.source)];
  return sharingWith(spec, shared.some((one) => sources.includes(one)) ? ["*"] : []);
}

/**
 * Does what a deployment of the service does before it stores it: the planner's checks, and the images, directories, networks,
 * secrets and configs. Returns the spec that it would store, and the project's volumes.
 */
export async function prepareRun(
  command: SwarmCommand,
  { project, service, building, resolveImage, data }: OneOff,
  context: Context,
): Promise<{ readonly spec: ServiceSpec; readonly volumes: readonly RecordedVolume[] }> {
  const only = { project, services: [service] };
  const { api, stack } = await openProjectStack(command, { building, only }, context);
  // A renamed service uses the data from under its former name. Let the plan assume that the former service is removed,
  // although only a real deployment removes it.
  const options = {
    ...answersIn({ data }),
    handsOverRenamed: true,
    resolveImage,
    oneOff: service.name,
  };
  const deployment = await Deployment.open(api, stack, options, context);
  let reply = await deployment.begin();
  await deployment.checkCompose(reply.Local);
  if (isPlan(reply)) {
    deployment.announce(reply.Effects.filter(({ Action }) => Action === "copy-in"));
    await confirmEffects(reply.Local.IsRisky, {}, context);
    reply = await deployment.finish(reply, "none");
  }
  // New secrets and configs have their IDs only now.
  const { OneOff: run } = (reply.Steps?.length ? await deployment.plan() : reply).Local;
  assert(run, "the selected service is prepared");
  return { spec: withRemovals(run.Spec, service.deployed), volumes: run.Volumes };
}
