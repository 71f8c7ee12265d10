/**
 * The service that runs one task for `swarm run` or a restore drill (a test of a backup). `leases.ts` removes it
 * afterwards.
 */
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { oneOffName } from "../../model/one-off-name.ts";
import { ownerOf } from "../../model/owner.ts";
import { mergeVariables } from "../../model/secret-env.ts";
import { hasEnded, stateOf } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import {
  EndpointSpecMode,
  MountType,
  RestartPolicyCondition,
  TaskState,
  type ContainerSpec,
  type Mount,
  type RunAsk,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from "../../proto/generated.ts";
import type { WithStore } from "../store/controller.ts";
import type { StoreView } from "../store/tables.ts";
import { untilStored } from "./until-stored.ts";

/** How long the task may wait for a node. Pulling its image is not limited. */
const PLACE_WAIT_MS = 30_000;
/**
 * With the process runtime, a client cannot attach to a task's input. So the task runs this placeholder, and the
 * command is executed beside it.
 */
const IDLE = ["sleep", "2147483647"];

/** Omits volumes: the service's own task may be writing to them, or they may be on another node. */
function withoutVolumes(mounts: readonly Mount[]): readonly Mount[] {
  return mounts.filter(({ type }) => type !== MountType.VOLUME && type !== MountType.CLUSTER);
}

/** The container without the volumes, labels and lifecycle hooks that belong to the service's own tasks. */
function detached(container: ContainerSpec): ContainerSpec {
  const mounts = withoutVolumes(container.mounts);
  return { ...container, mounts, labels: {}, postStart: [], preStop: [] };
}

function workloadFor(task: TaskSpec, { exec, replacesEntrypoint }: RunAsk): TaskSpec {
  const { command, env, user, dir, stdin, terminal } = exec ?? make("ExecAsk");
  if (task.runtime === "process") {
    const { process: own } = task;
    const changed = { command: IDLE, healthcheck: null, labels: {} };
    return { ...task, process: { ...own, ...changed, mounts: withoutVolumes(own.mounts) } };
  }
  if (task.runtime !== "container")
    throw failedPrecondition("the service runs neither containers nor processes");
  const { container: own } = task;
  const container = {
    ...detached(own),
    ...(replacesEntrypoint ? { command, args: [] } : { args: command }),
    ...mergeVariables(own, { env, secretEnv: [] }),
    user: user || own.user,
    dir: dir || own.dir,
    tty: terminal !== null,
    openStdin: stdin,
    awaitsAttach: true,
    healthcheck: make("HealthConfig", { test: ["NONE"] }),
  };
  // Sidecars are kept, because the command may need them: a proxy for the database, for example. They never get
  // volumes, because they run their usual programs, which the replica is running on the same data.
  const sidecars = task.sidecars.map((one) => ({
    ...one,
    container: one.container && detached(one.container),
  }));
  return { ...task, sidecars, preStart: [], container };
}

/**
 * The spec of the one-off service. It has no ports, aliases or labels, by which load balancers, DNS or a proxy could send
 * it the traffic of the original. It belongs to the same team.
 */
export function oneOffSpec(
  { annotations, task }: ServiceSpec,
  id: string,
  run: RunAsk,
): ServiceSpec {
  const name = oneOffName(annotations?.name ?? "", "run", id);
  const team = ownerOf({ annotations });
  const own = workloadFor(task ?? make("TaskSpec"), run);
  return make("ServiceSpec", {
    annotations: { name, labels: team ? { [TEAM_LABEL]: team } : {} },
    task: {
      ...own,
      readiness: null,
      liveness: null,
      restart: make("RestartPolicy", { condition: RestartPolicyCondition.NONE }),
      placement: own.placement && { ...own.placement, stickyVolumes: false },
      networks: own.networks
        .filter(({ forSites }) => !forSites)
        .map((network) => ({ ...network, aliases: [], addresses: [] })),
    },
    mode: "replicated",
    replicated: { replicas: 1 },
    endpoint: { mode: EndpointSpecMode.DNSRR, ports: [] },
  });
}

/** Waits until the service's task has reached `state`. Throws if it ends before. */
export function untilTask(
  { store }: WithStore,
  { serviceId, state }: { readonly serviceId: string; readonly state: TaskState },
  signal: AbortSignal,
): Promise<Task> {
  const look = (view: StoreView): Task | undefined => {
    const [task] = view.task.by("service", view.service.resolve(serviceId).id);
    if (!task || !hasEnded(task)) return task && stateOf(task) >= state ? task : undefined;
    const why = task.status?.err || task.status?.message;
    throw failedPrecondition(`the task could not be started: ${why}`);
  };
  return untilStored(store, look, signal);
}

/** Waits until a node has the task of a one-off service. Throws the scheduler's reason if none takes it soon. */
export async function untilPlaced(
  modules: WithStore,
  serviceId: string,
  signal: AbortSignal,
): Promise<void> {
  using limit = deadline(modules.clock, PLACE_WAIT_MS, signal);
  try {
    await untilTask(modules, { serviceId, state: TaskState.ASSIGNED }, limit.signal);
  } catch (error) {
    if (signal.aborted || !limit.signal.aborted) throw error;
    const [task] = modules.store.view.task.by("service", serviceId);
    throw failedPrecondition(`no node can run the task: ${task?.status?.err}`);
  }
}
