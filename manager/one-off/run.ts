/** `swarm run`: one task created from a service's spec, which lives as long as its client is connected. */
import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { plainEndpoint } from "../../model/endpoint.ts";
import { hasEnded, stateOf } from "../../model/task-state.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  EndpointSpecMode,
  MountType,
  RestartPolicyCondition,
  TaskState,
  type ExecAsk,
  type Mount,
  type Service,
  type RunAsk,
  type ServiceSpec,
  type Task,
  type TaskSpec,
  type ContainerSpec,
} from "../../proto/generated.ts";
import { chargeQuota } from "../store/quota.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import type { Client, DataModules } from "../node-storage/modules.ts";
import { withVolumesOf, accessOfRun } from "./run-volumes.ts";
import { untilStored } from "../node-work/until-stored.ts";
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import { ownerOf } from "../../model/owner.ts";
import { mergeVariables } from "../../model/secret-env.ts";

/** How long the task may wait for a node. Pulling its image is not limited. */
const PLACE_WAIT_MS = 30_000;
const NAME_CHARS_MAX = 63;
const SUFFIX_CHARS = 6;
/** A process has no input that a client could attach to. Its task runs this, and the command runs beside it. */
const IDLE = ["sleep", "2147483647"];

/** Omits volumes: the service's own task may be writing to them, or they may be on another node. */
function withoutVolumes(mounts: readonly Mount[]): readonly Mount[] {
  return mounts.filter(({ type }) => type !== MountType.VOLUME && type !== MountType.CLUSTER);
}

/** A container without what concerns the service's own tasks. */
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
  // The command may need them: a proxy for the database, for example. They never get volumes, because they run
  // their usual programs, which the replica is running on the same data.
  const sidecars = task.sidecars.map((one) => ({
    ...one,
    container: one.container && detached(one.container),
  }));
  return { ...task, sidecars, preStart: [], container };
}

export function oneOffName(original: string, purpose: "run" | "drill", id: string): string {
  const suffix = `-${purpose}-${id.slice(0, SUFFIX_CHARS)}`;
  return original.slice(0, NAME_CHARS_MAX - suffix.length) + suffix;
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
  { store }: DataModules,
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
  modules: DataModules,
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

/** A line that names the sidecars that have failed beside the command; empty if none has. */
export function sidecarWarning(task: Task | undefined): string {
  const failed = (task?.status?.container?.extras ?? [])
    .filter(({ state, restarts }) => state === TaskState.FAILED || restarts > 0)
    .map(({ name }) => name);
  if (failed.length === 0) return "";
  return `Warning: sidecar ${failed.join(", ")} failed. Sidecars get no volumes in swarm run; to use the running ones: swarm service exec\n`;
}

/** Adds the one-off service for a run of `original` to the transaction. */
export function createOneOff(
  tx: Transaction,
  own: Pick<Service, "id" | "volumeAccess"> & { readonly spec: ServiceSpec },
  original: Service,
  { store, caller }: Pick<DataModules, "store"> & Pick<Call, "caller">,
): void {
  const { spec } = own;
  const { task } = spec;
  const isOperators = caller.rank && task?.runtime === "process";
  const confinedUsers = isOperators ? [task.process.user] : original.confinedUsers;
  const fields = { ...own, confinedUsers, specVersion: { index: store.version }, isOneOff: true };
  chargeQuota(tx, spec, null);
  tx.create("service", make("Service", { ...fields, endpoint: plainEndpoint(spec) }));
}

/** Waits until the task of a one-off service is ready for its client. Its command has not started yet. */
export async function untilReady(
  modules: DataModules,
  serviceId: string,
  signal: AbortSignal,
): Promise<Task> {
  await untilPlaced(modules, serviceId, signal);
  const isProcess = modules.store.view.service.get(serviceId)?.spec?.task?.runtime === "process";
  const state = isProcess ? TaskState.RUNNING : TaskState.STARTING;
  return untilTask(modules, { serviceId, state }, signal);
}

/** Starts the command of a one-off task, and passes its input and output until it ends. The text of `warningAtExit` comes last. */
export async function connect(
  task: Task,
  ask: ExecAsk,
  { nodes }: DataModules,
  client: Client,
  warningAtExit: () => string | Promise<string>,
): Promise<void> {
  const kind =
    task.spec?.runtime === "process"
      ? ({ kind: "exec", exec: ask } as const)
      : ({ kind: "attach", attach: ask } as const);
  const request = { ...kind, taskIds: [task.id] };
  for await (const output of nodes.ask(task.nodeId, request, client.signal, client.inputs)) {
    const warning = output.kind === "exit" ? await warningAtExit() : "";
    if (warning) await client.send({ kind: "stderr", stderr: Buffer.from(warning) });
    await client.send(output);
  }
}

/** Creates the task and connects the client to its command. The task is removed when the lease ends. */
export async function runOnce(
  run: RunAsk,
  modules: DataModules,
  client: Client & Call,
): Promise<void> {
  const { store, random, leases } = modules;
  const { signal, caller } = client;
  const slot = run.volumesOfSlot;
  if (slot > 0) modules.records.mustBeKept();
  const id = newId(random);
  using _ = leases.take(id, "the service");
  await store.update(
    (tx) => {
      const service = tx.view.service.resolve(run.service);
      const plain = oneOffSpec(service.spec ?? make("ServiceSpec"), id, run);
      const task =
        plain.task && slot > 0 ? withVolumesOf(plain.task, service, slot, tx.view) : plain.task;
      const volumeAccess = slot > 0 ? accessOfRun(service, task) : null;
      createOneOff(tx, { id, spec: { ...plain, task }, volumeAccess }, service, { store, caller });
    },
    client,
    true,
  );
  const task = await untilReady(modules, id, signal);
  await connect(task, run.exec ?? make("ExecAsk"), modules, client, () =>
    sidecarWarning(store.view.task.get(task.id)),
  );
}
