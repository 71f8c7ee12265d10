/** The replicas of a project's services, as the containers that Compose would have. */
import { ifFound, send, type Api } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import { tasksOf } from "../../client/calls/tasks.ts";
import { hasEnded, isOfThisRun } from "../../contract/views/lifecycle.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { byTime } from "../../contract/views/by-time.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { currentTask, isLive, nodeName, withLostTasks } from "../../contract/views/swarm.ts";
import { slotOf } from "../../contract/views/task-place.ts";
import { containersIn, MAIN_CONTAINER } from "../../contract/api/extra-containers.ts";
import type { ContainerSpec, Service } from "../../contract/api/service-types.ts";
import type { Port, Task } from "../../contract/api/types.ts";
import { byName } from "../../lib/by-name.ts";
import { groupBy } from "../../lib/group-by.ts";
import type { Project, ProjectService } from "./project.ts";

/** Docker's states, and `unknown` on a node that does not answer. */
type State = "created" | "running" | "paused" | "restarting" | "exited" | "unknown";

export interface ProjectContainer {
  readonly service: ProjectService;
  /** From 1. */
  readonly index: number;
  /** Such as `shop-web-1`. */
  readonly name: string;
  /** That of the engine's container, or else of the task or the service. */
  readonly id: string;
  /** Undefined for a replica that has never started. */
  readonly task: Task | undefined;
  readonly spec: ContainerSpec;
  readonly node: string;
  readonly state: State;
  readonly health: "" | "starting" | "healthy" | "unhealthy";
  readonly exitCode: number;
  readonly ports: readonly Port[];
  /** Whether it runs, or the swarm is going to run it. */
  readonly isActive: boolean;
}

/** The exit status of a container that Docker could not start. */
const EXIT_NOT_STARTED = 128;

/** The number of a task's replica among all `tasks` of its service. Those of a global service are counted by node. */
export function replicaOf(task: Task, tasks: readonly Task[]): number {
  const nodes = (): readonly string[] =>
    [...new Set(tasks.map(({ NodeID = "" }) => NodeID))].toSorted();
  return slotOf(task) ?? nodes().indexOf(task.NodeID ?? "") + 1;
}

export async function tasksOfAll(api: Api, services: readonly Service[]): Promise<readonly Task[]> {
  const ids = [...new Set(services.map(({ ID }) => ID))];
  // One request for each, because a service that was just removed fails the whole request.
  const lists = await Promise.all(ids.map((id) => ifFound(tasksOf(api, id))));
  return lists.flatMap((tasks) => tasks ?? []);
}

function stateOf(state: string, task: Task, before: Task | undefined): State {
  if (state === "unknown" || task.Status.State === "unknown") return "unknown";
  if (hasEnded(task) || hasEnded({ ...task, Status: { State: state } })) return "exited";
  // A task is starting until its first health check passes.
  if (state === "running" || state === "starting") return task.Paused ? "paused" : "running";
  return before && ["failed", "complete"].includes(before.Status.State) ? "restarting" : "created";
}

function healthOf(
  state: string,
  { NotReady }: Task,
  spec: ContainerSpec,
): ProjectContainer["health"] {
  const [kind = "NONE"] = spec.Healthcheck?.Test ?? [];
  if (state === "starting") return "starting";
  if (NotReady) return "unhealthy";
  return kind === "NONE" ? "" : "healthy";
}

function portsOf({ Endpoint }: Service, task: Task): readonly Port[] {
  const routed = (Endpoint?.Ports ?? []).filter(({ PublishMode }) => PublishMode !== "host");
  const own = (task.Status.PortStatus?.Ports ?? []).filter((one) => one.PublishMode === "host");
  return [...routed, ...own].toSorted((a, b) => (a.TargetPort ?? 0) - (b.TargetPort ?? 0));
}

type Facts = Omit<ProjectContainer, "service" | "index" | "name" | "node">;

/** @param history the tasks of one replica, the oldest first */
function factsOf(container: string, deployed: Service, history: readonly Task[]): Facts {
  // During an update that starts the new task first, the old one still serves.
  const serving = history.findLast(({ Status }) => Status.State === "running");
  const task = serving ?? currentTask(history);
  const isMain = container === MAIN_CONTAINER;
  const template =
    isMain && task ? task.Spec : containersIn(deployed.Spec).get(container)?.TaskTemplate;
  const spec = template?.ContainerSpec ?? {};
  const idle = { task, spec, health: "", exitCode: 0, ports: [], isActive: false } as const;
  if (!task) return { ...idle, id: deployed.ID, state: "created" };
  const own = isMain
    ? { State: task.Status.State, ...task.Status.ContainerStatus }
    : (task.Containers?.find(({ Name }) => Name === container) ?? { State: "pending" });
  const before = history[history.indexOf(task) - 1];
  const state = stateOf(own.State, task, before);
  const id = own.ContainerID || task.ID;
  const last = state === "restarting" && before ? before.Status : task.Status;
  const reported = isMain ? last.ContainerStatus?.ExitCode : own.ExitCode;
  const hasFailed = ["failed", "rejected"].includes(isMain ? last.State : own.State);
  const exitCode = reported || (hasFailed ? EXIT_NOT_STARTED : 0);
  if (state !== "running" && state !== "paused")
    return { ...idle, id, state, exitCode, isActive: isLive(task) && !isStopped(deployed.Spec) };
  const health = healthOf(own.State, task, spec);
  return {
    ...idle,
    id,
    state,
    health,
    ports: isMain ? portsOf(deployed, task) : [],
    isActive: true,
  };
}

/**
 * Whether a replacement task was shut down before it got a container. It says nothing about how its replica has ended.
 */
const wasCalledOff = ({ Status }: Task): boolean =>
  Status.State === "shutdown" && !Status.ContainerStatus;

/** The status with which a container of `task` has exited; undefined if it has not, or its node never told. */
export function exitCodeIn(task: Task, container: string, deployed: Service): number | undefined {
  if (wasCalledOff(task) || task.Status.State === "orphaned") return undefined;
  const { state, exitCode } = factsOf(container, deployed, [task]);
  return state === "exited" ? exitCode : undefined;
}

/** The tasks of each replica, the oldest first. Replicas that were scaled away are left out once they have ended. */
function replicasOf(deployed: Service, all: readonly Task[]): ReadonlyMap<number, readonly Task[]> {
  const own = all.filter(({ ServiceID }) => ServiceID === deployed.ID);
  // If a rollback has skipped a job's run, that run has no tasks, so the completed tasks of earlier runs are shown.
  const counts = (task: Task): boolean =>
    deployed.JobStatus?.Completions === undefined
      ? isOfThisRun(task, deployed)
      : task.Status.State === "complete";
  const tasks = own
    .filter((task) => counts(task) && !wasCalledOff(task))
    .filter((task) => task.DesiredState !== "remove" || task.Status.State === "running")
    .toSorted((a, b) => byTime(a.OrderedAt ?? a.CreatedAt, b.OrderedAt ?? b.CreatedAt));
  const replicas = new Map<number, readonly Task[]>(groupBy(tasks, (task) => replicaOf(task, own)));
  const wanted = deployed.Spec.Mode?.Replicated?.Replicas ?? 1;
  for (let index = 1; replicas.size < wanted; index++)
    replicas.set(index, replicas.get(index) ?? []);
  return replicas;
}

/** The containers of those `services` that are deployed, sorted by name. */
export async function readContainers(
  { api, name }: Pick<Project, "api" | "name">,
  services: readonly ProjectService[],
): Promise<readonly ProjectContainer[]> {
  const [reported, nodes] = await Promise.all([
    tasksOfAll(
      api,
      services.flatMap(({ deployed }) => deployed ?? []),
    ),
    send(api, "GET /nodes"),
  ]);
  const tasks = withLostTasks(reported, nodes);
  const nodeNames = new Map(nodes.map((node) => [node.ID, nodeName(node)]));
  const containers = services.flatMap((service) => {
    const { deployed, container, key } = service;
    if (!deployed || !containersIn(deployed.Spec).has(container)) return [];
    return [...replicasOf(deployed, tasks)].map(([index, history]): ProjectContainer => {
      const facts = factsOf(container, deployed, history);
      const node = nodeNames.get(facts.task?.NodeID ?? "") ?? "";
      return { ...facts, service, index, name: `${name}-${key}-${index}`, node };
    });
  });
  return containers.toSorted((a, b) => byName(a.name, b.name));
}

/** Like {@link readContainers}, for services that may have been deployed, changed or removed since the project was opened. */
export async function rereadContainers(
  project: Project,
  services: readonly ProjectService[],
): Promise<readonly ProjectContainer[]> {
  const live = await listServices(project.api, stackFilters(project.name), false);
  const byFullName = new Map(live.map((service) => [service.Spec.Name, service]));
  return readContainers(
    project,
    services.map((one) => ({ ...one, deployed: byFullName.get(one.name) })),
  );
}
