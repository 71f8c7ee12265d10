/**
 * Stops and restarts the replicas whose volumes are moved, backed up or restored. A "hold" in the service keeps a
 * replica stopped.
 */
import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition, type SwarmError } from "../../lib/errors.ts";
import { slotOf } from "../../model/task-name.ts";
import { replicasOf } from "../../model/scale.ts";
import { decide, slotIdOf } from "../../model/stop-rule.ts";
import { hasEnded, isLive, isLost, isWanted, stateOf } from "../../model/task-state.ts";
import { volumesOf } from "../../model/data/volume-mounts.ts";
import { TaskState, type Node, type Task, type VolumeName } from "../../proto/generated.ts";
import { factsOf } from "../scheduler/cluster-facts.ts";
import type { Filter } from "../scheduler/filters/filter.ts";
import { lockedCopyFilter, outdatedCopyFilter } from "../scheduler/filters/volume-copies.ts";
import { NodeInfo } from "../scheduler/node-info.ts";
import { judge } from "../scheduler/node-fit.ts";
import { decidedBy } from "../store/asker.ts";
import { ruleContextOf, type StoredRuleContext } from "../store/rule-context.ts";
import type { Store } from "../store/store.ts";
import type { StoreView } from "../store/tables.ts";
import { tasksInSlot } from "../store/volume-lookup.ts";
import { putHolds } from "./holds.ts";
import { slotLease } from "../node-work/leases.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "./modules.ts";
import { untilStored } from "../node-work/until-stored.ts";
import { mayMountImageVolume } from "../../model/data/image-volumes.ts";

/** How long a replica may take to run again before the command stops waiting for it. */
const START_WAIT_MS = 300_000;

/** `service.slot`, or with the node's id for a global service. */
export function replicaName(task: Task): string {
  return `${task.serviceAnnotations?.name ?? ""}.${slotOf(task)}`;
}

/** The tasks on `node` that mount the volume, and run or are about to. */
export function usersOf(view: StoreView, node: Node, volume: VolumeName): readonly Task[] {
  const isIt = ({ runtime, name }: VolumeName): boolean =>
    runtime === volume.runtime && name === volume.name;
  return [...view.task.by("node", node.id)].filter(
    (task) =>
      !hasEnded(task) &&
      (volumesOf(task, node).some(isIt) || mayMountImageVolume(task, volume.name)),
  );
}

/**
 * What would have to change for the scheduler to put the task on that node; empty if nothing.
 * @param ignored the scheduler's filters to skip, for states of copies that the operation itself sets or clears
 */
export function obstacleIn(info: NodeInfo, task: Task, ignored: readonly Filter[]): string {
  const { lacks } = judge(task, info);
  const lasting = lacks.filter(({ filter }) => !ignored.some(({ name }) => name === filter));
  return lasting.map(({ change }) => change).join(", and ");
}

/**
 * What would have to change for the task's successor to be placed on `node`; empty if nothing. The successor has the
 * service's current spec: a task that still fits its node is not replaced when only its constraints change.
 * @param arriving tasks whose successors go to that node too
 */
export function obstacleOn(
  store: Store,
  task: Task,
  node: Node,
  arriving: readonly Task[] = [],
): string {
  const successorOf = (one: Task): Task => {
    const spec = store.view.service.get(one.serviceId)?.spec?.task ?? one.spec;
    return { ...one, spec, volumeNodeId: "" };
  };
  const info = new NodeInfo(node, factsOf(store));
  for (const other of store.view.task.by("node", node.id)) info.add(other);
  for (const other of arriving) info.add(successorOf(other));
  return obstacleIn(info, successorOf(task), [outdatedCopyFilter, lockedCopyFilter]);
}

function refusal(task: Task, why: string): SwarmError {
  return failedPrecondition(`${replicaName(task)} cannot be stopped: ${why}`);
}

/** Why `tasks` may not stop together, such as `skep.min-available`; empty if they may. */
function limitOn({ store, clock }: DataModules, tasks: readonly Task[]): string {
  const { view } = store;
  const contexts = new Map<string, StoredRuleContext>();
  for (const task of tasks) {
    const service = view.service.resolve(task.serviceId);
    const ctx = contexts.get(service.id) ?? ruleContextOf(service, view, clock.now());
    contexts.set(service.id, ctx);
    const verdict = decide(ctx, { kind: "stop", cause: "copy", task });
    if (!verdict.isAllowed) return verdict.reason;
    ctx.noteDown(slotIdOf(task));
  }
  return "";
}

/** Throws if stopping `tasks` would break the `skep.min-available` of a service, unless the operation is forced. */
export function mustStayAvailable(
  modules: DataModules,
  tasks: readonly Task[],
  forceFlags: string = "--force",
): void {
  const [first] = tasks;
  const limit = modules.isForced ? "" : limitOn(modules, tasks);
  if (first && limit !== "")
    throw refusal(first, `${limit}. Bring its missing replicas back first, or use ${forceFlags}`);
}

/** Warns if a forced operation breaks `skep.min-available`, since `--force` may have been given for another reason. */
function warnIfBelowMinimum(modules: DataModules, tasks: readonly Task[], client: Client): void {
  const limit = limitOn(modules, tasks);
  if (limit !== "")
    client.report({ step: "warning", message: `--force goes on although ${limit}` });
}

/**
 * Whether the replica can be stopped with a hold and restarted. Jobs and one-off runs cannot. A global service has one
 * hold at a time, for one node.
 */
export function canBeHeld({ view }: Store, { serviceId }: Task): boolean {
  const service = view.service.get(serviceId);
  const mode = service?.isOneOff ? undefined : service?.spec?.mode;
  return mode === "replicated" || mode === "global";
}

/** Throws unless the replica can be stopped now, and started again on its node. */
export function mustBeHoldable(modules: DataModules, task: Task): void {
  const { store } = modules;
  const { view } = store;
  const service = view.service.get(task.serviceId);
  const node = view.node.get(task.nodeId);
  if (!service?.spec || !canBeHeld(store, task))
    throw refusal(task, "it belongs to a job. Try again when that has ended");
  if (service.holds.some(({ slot }) => slot === task.slot))
    throw refusal(task, "it is being started again");
  const others = tasksInSlot(view, task).filter(
    (other) => other.id !== task.id && (isWanted(other) || !hasEnded(other)),
  );
  const now = view.task.get(task.id);
  const busy = "it is being stopped or replaced. Try again afterwards";
  if (!node || !now || !isLive(now)) throw refusal(task, busy);
  if (others.length > 0) {
    // Name the cause if the replacement is blocked, as by `skep.min-available`, since waiting would not help then.
    const successor = others.find(isWanted);
    const cause = successor && (limitOn(modules, [now]) || successor.origin?.waitsFor);
    const next = `Next: swarm service ps ${service.spec.annotations?.name}`;
    throw refusal(task, cause ? `its replacement waits, because ${cause}. ${next}` : busy);
  }
  const obstacle = obstacleOn(store, now, node);
  if (obstacle !== "")
    throw refusal(task, `it could not start again on its node. First ${obstacle}`);
  mustStayAvailable(modules, [now]);
}

/**
 * Takes the leader's in-memory lease on a replica. Its hold is released when the lease ends. Throws if another
 * operation has it.
 */
export function leaseReplica({ leases }: DataModules, replica: Task): Disposable {
  return leases.take(slotLease(replica.serviceId, replica.slot), replicaName(replica));
}

/** Stops a replica, and resolves when its task has ended. The caller has the lease of its slot. */
export async function hold(modules: DataModules, task: Task, client: Client): Promise<void> {
  const { store, nodes } = modules;
  const { nodeId } = task;
  if (modules.isForced) warnIfBelowMinimum(modules, [task], client);
  client.report({ step: "stop", subject: replicaName(task), node: nodes.nameOf(nodeId) });
  await store.update(
    (tx) => {
      mustBeHoldable(modules, task);
      putHolds(tx, [task], "held");
    },
    decidedBy("a copy of volumes", client.signal),
    true,
  );
  const hasStopped = (view: StoreView): true | undefined => {
    const tasks = tasksInSlot(view, task);
    // The task may have failed and been replaced between the check and the hold.
    if (tasks.some((other) => other.nodeId !== "" && other.nodeId !== nodeId && !hasEnded(other)))
      throw refusal(task, "it has been replaced on another node");
    if (tasks.every(hasEnded)) return true;
    if (isLost(view.node.get(nodeId))) throw refusal(task, "its node is down");
    return undefined;
  };
  await untilStored(store, hasStopped, client.signal);
}

/**
 * Waits until the slot of `task` runs on the node with its data. Throws if it fails, or runs elsewhere.
 * @returns false if the service has been scaled down or removed meanwhile
 */
export async function untilRunsAgain(
  { store, clock, nodes }: DataModules,
  { task, nodeId }: { readonly task: Task; readonly nodeId: string },
  client: Client,
): Promise<boolean> {
  const subject = replicaName(task);
  const node = nodes.nameOf(nodeId);
  const failure = (why: string): SwarmError =>
    failedPrecondition(
      `${subject} has its data on node ${node}, but ${why}. Next: swarm service ps ${task.serviceAnnotations?.name}`,
    );
  const service = store.view.service.get(task.serviceId);
  // A replica that was scaled away does not start, although the records still assign the data to it.
  const count = service && !service.spec?.stopped ? replicasOf(service) : 0;
  if (count > 0 && (task.slot <= count || tasksInSlot(store.view, task).some(isWanted)))
    client.report({ step: "start", subject, node });
  using limit = deadline(clock, START_WAIT_MS, client.signal, failure("does not run yet"));
  const runs = (view: StoreView): boolean | undefined => {
    if (view.service.get(task.serviceId)?.holds.some(({ slot }) => slot === task.slot))
      return undefined;
    const wanted = tasksInSlot(view, task).filter(isWanted);
    const ended = wanted.find(hasEnded);
    if (ended) throw failure(`has ended: ${ended.status?.err || ended.status?.message}`);
    if (wanted.some((one) => stateOf(one) !== TaskState.RUNNING)) return undefined;
    const astray = wanted.find((one) => one.nodeId !== nodeId);
    if (astray) throw failure(`runs on ${nodes.nameOf(astray.nodeId)}`);
    return wanted.length > 0;
  };
  return await untilStored(store, runs, limit.signal);
}

/** {@link untilRunsAgain} for replicas that have changed to that node. Reports each one that runs. */
export async function untilMoved(
  modules: DataModules,
  replicas: readonly Task[],
  nodeId: string,
  client: Client,
): Promise<void> {
  const node = modules.nodes.nameOf(nodeId);
  for (const task of replicas)
    if (await untilRunsAgain(modules, { task, nodeId }, client))
      client.report({ step: "moved", subject: replicaName(task), node });
}
