import type { StoreView } from "../../../manager/store/tables.ts";
import { slotKey } from "../../../manager/store/schema.ts";
import { hasPassed } from "../../../model/pre-start.ts";
import { hasEnded, isUnready, stateOf } from "../../../model/task-state.ts";
import {
  NodeAvailability,
  NodeState,
  RestartPolicyCondition,
  TaskState,
  UpdateStatusState,
  type Node,
  type Service,
  type Task,
} from "../../../proto/generated.ts";
import { replicasOf } from "../../../model/scale.ts";
import { hasLocalVolume } from "../../../model/data/task-storage.ts";
import { nodeFits } from "../../../model/constraint.ts";
import { waitingForScheduler } from "../../../manager/scheduler/decision.ts";
import { addressProblem } from "./address-checks.ts";
import { isOutside } from "./outside-checks.ts";
import { isOnItsWay } from "./move-checks.ts";
import { isUpdating } from "./service-checks.ts";
import { show } from "./describe.ts";
import type { SimWorker } from "../cluster/worker.ts";

/** Why the cluster has not reached the desired state yet; null when it has. */
export function difference(view: StoreView, workers: readonly SimWorker[]): string | null {
  for (const node of view.node.all()) {
    const worker = workers.find(({ name }) => name === node.id);
    const wanted = worker?.lost ? NodeState.DOWN : NodeState.READY;
    if (worker && node.status?.state !== wanted)
      return `node ${node.id} is in state ${node.status?.state}: ${node.status?.message}`;
  }
  for (const task of view.task.all()) {
    if (isLostStep(task.serviceId, view)) continue;
    const problem = taskProblem(task, view) ?? placeProblem(task, view);
    if (problem) return `${problem}: ${show(task)}`;
  }
  for (const service of view.service.all()) {
    const problem = isLostStep(service.id, view) ? null : serviceProblem(service, view);
    if (problem) return `service ${service.spec?.annotations?.name}: ${problem}`;
  }
  return addressProblem(view) ?? programProblem(view, workers);
}

/** Whether the job runs an init step on a lost node. It is reported as failed, but not stopped: it may be half done. */
function isLostStep(jobId: string, view: StoreView): boolean {
  const { preStart } = view.service.get(view.service.get(jobId)?.stepOf ?? "") ?? {};
  if (preStart?.jobId !== jobId || preStart.error === "") return false;
  const tasks = [...view.task.by("service", jobId)];
  return (
    tasks.length > 0 &&
    tasks.every(
      (task) => !hasEnded(task) && view.node.get(task.nodeId)?.status?.state === NodeState.DOWN,
    )
  );
}

/** Checks that nothing is in progress. */
function taskProblem(task: Task, view: StoreView): string | null {
  const state = stateOf(task);
  // The tasks of a lost node stay known for a day, in case it comes back.
  const lost = view.node.get(task.nodeId)?.status?.state === NodeState.DOWN;
  if (lost && task.desiredState > TaskState.COMPLETE && state <= TaskState.RUNNING) return null;
  if (!view.service.get(task.serviceId)) return "a task without a service";
  if (task.desiredState === TaskState.REMOVE)
    return isVolumeRecord(task, view) ? null : "a task that is to be removed";
  if (isOnItsWay(task)) return "a task that is to be moved";
  if (task.desiredState > TaskState.COMPLETE)
    return state >= TaskState.ASSIGNED && state <= TaskState.RUNNING
      ? "a task that should stop"
      : null;
  if (!lost && isUnready(task)) return "a task that should be ready";
  if (state <= TaskState.PENDING || state > TaskState.RUNNING) return null;
  return state < TaskState.RUNNING && task.desiredState > TaskState.READY
    ? "a task that should run"
    : null;
}

/** Whether the task records the volume location of a slot that was scaled down. */
function isVolumeRecord(task: Task, view: StoreView): boolean {
  const { spec } = view.service.get(task.serviceId) ?? {};
  if (stateOf(task) <= TaskState.RUNNING || !hasLocalVolume(spec?.task)) return false;
  const slot = [...view.task.by("slot", slotKey(task))];
  return slot.filter(({ desiredState }) => desiredState === TaskState.REMOVE).length === 1;
}

/** Checks that nothing is left that should have been removed. */
function placeProblem(task: Task, view: StoreView): string | null {
  const node = view.node.get(task.nodeId);
  const open = task.desiredState <= TaskState.COMPLETE && stateOf(task) <= TaskState.RUNNING;
  if (!open || task.nodeId === "" || view.service.get(task.serviceId)?.spec?.dependsOn.length)
    return null;
  if (!node || node.status?.state === NodeState.DOWN)
    return isOriginal(task, view) ? null : "a task on a lost node";
  return node.spec?.availability === NodeAvailability.DRAIN ? "a task on a drained node" : null;
}

/** Whether the task stays on its lost node because nothing else can run in its slot. */
function isOriginal(task: Task, view: StoreView): boolean {
  if (stateOf(task) !== TaskState.RUNNING || task.slot === 0) return false;
  const restart = view.service.get(task.serviceId)?.spec?.task?.restart;
  const waits = (other: Task): boolean =>
    other.origin?.standsInFor === task.id && other.desiredState <= TaskState.READY;
  return (
    restart?.condition === RestartPolicyCondition.NONE ||
    [...view.task.by("slot", slotKey(task))].some(waits)
  );
}

/** The machines run exactly the tasks that the store lists. */
function programProblem(view: StoreView, workers: readonly SimWorker[]): string | null {
  for (const worker of workers.filter(({ lost }) => !lost)) {
    const ids = new Set(worker.programs.running().map(({ id }) => id));
    for (const task of view.task.by("node", worker.name)) {
      const runs = stateOf(task) === TaskState.RUNNING;
      if (runs && !ids.delete(task.id)) return `${show(task)} does not run on ${worker.name}`;
    }
    const [stray] = ids;
    if (stray !== undefined) return `${worker.name} runs ${stray}, which nobody wants`;
  }
  return null;
}

function awaitsMigration({ spec, updateStatus }: Service, view: StoreView): boolean {
  return (spec?.dependsOn ?? []).some(({ serviceName }) => {
    const [other] = view.service.named(serviceName);
    const isNamed = updateStatus?.message.endsWith(`service ${serviceName} has completed`);
    return isNamed && view.task.by("running", other?.id ?? "").size > 0;
  });
}

function serviceProblem(service: Service, view: StoreView): string | null {
  // It gives a migration that runs an hour, which is longer than the simulation waits.
  if (isUpdating(service) && awaitsMigration(service, view)) return null;
  if (isUpdating(service)) return `its update goes on: ${service.updateStatus?.message}`;
  const tasks = [...view.task.by("service", service.id)];
  const open = tasks.filter(
    (t) => t.desiredState <= TaskState.COMPLETE && stateOf(t) <= TaskState.RUNNING,
  );
  const waiting = open.find((task) => stateOf(task) < TaskState.RUNNING);
  if (waiting && awaitsStep(waiting, service, view)) return null;
  if (waiting) return isExcused(waiting, service) ? null : `waits: ${show(waiting)}`;
  const history = historyProblem(tasks, view);
  if (history) return history;
  if (service.spec?.mode === "replicatedJob") return jobProblem(tasks, service);
  if (service.spec?.mode === "globalJob") return globalJobProblem(tasks, service, view);
  const wanted = wantedKeys(service, view);
  if (wanted === null) return null;
  const running = open.filter((task) => stateOf(task) === TaskState.RUNNING);
  const keys = new Set(running.map(({ slot, nodeId }) => (slot === 0 ? nodeId : String(slot))));
  if (running.length > keys.size) return "two tasks run in one place";
  if (mayGiveUp(service)) return null;
  if (typeof wanted === "number")
    return keys.size === wanted ? null : `${keys.size} of ${wanted} replicas run`;
  return globalProblem(keys, wanted);
}

/** A paused node keeps its task, but gets no new ones. */
function globalProblem(running: ReadonlySet<string>, nodes: readonly Node[]): string | null {
  const { PAUSE } = NodeAvailability;
  const missing = nodes.find(({ id, spec }) => !running.has(id) && spec?.availability !== PAUSE);
  if (missing) return `nothing runs on ${missing.id}`;
  const stray = [...running].find((key) => nodes.every(({ id }) => id !== key));
  return stray === undefined ? null : `it runs on ${stray}, where it does not belong`;
}

/** A job that should run is complete. */
function jobProblem(tasks: readonly Task[], service: Service): string | null {
  const { jobStatus, spec } = service;
  if (spec?.mode !== "replicatedJob" || !jobStatus?.lastExecutionMs || mayGiveUp(service))
    return null;
  const run = jobStatus.jobIteration?.index ?? 0;
  const done = tasks.filter(
    (t) => t.jobIteration?.index === run && stateOf(t) === TaskState.COMPLETE,
  );
  const slots = new Set(done.map(({ slot }) => slot)).size;
  const { totalCompletions } = spec.replicatedJob;
  return slots === totalCompletions ? null : `run ${run} completed ${slots} of ${totalCompletions}`;
}

/** A global job that should run is complete on every node that accepts tasks. */
function globalJobProblem(
  tasks: readonly Task[],
  service: Service,
  view: StoreView,
): string | null {
  const { jobStatus } = service;
  if (!jobStatus?.lastExecutionMs || mayGiveUp(service)) return null;
  const run = jobStatus.jobIteration?.index ?? 0;
  const done = new Set<string>();
  for (const task of tasks)
    if (task.jobIteration?.index === run && stateOf(task) === TaskState.COMPLETE)
      done.add(task.nodeId);
  const { ACTIVE } = NodeAvailability;
  for (const node of view.node.all())
    if (node.spec?.availability === ACTIVE && belongs(node, service) && !done.has(node.id))
      return `run ${run} is not completed on ${node.id}`;
  return null;
}

/** No slot keeps more ended tasks than the cluster's limit. */
function historyProblem(tasks: readonly Task[], view: StoreView): string | null {
  const [cluster] = view.cluster.all();
  const limit = cluster?.spec?.orchestration?.taskHistoryRetentionLimit ?? 5;
  const most = Math.max(1, limit);
  const slots = new Map<string, number>();
  for (const task of tasks) {
    // Tasks that a lost node may still run do not count as ended.
    if (task.desiredState > TaskState.COMPLETE && stateOf(task) <= TaskState.RUNNING) continue;
    const count = (slots.get(slotKey(task)) ?? 0) + 1;
    slots.set(slotKey(task), count);
    if (count > most + 1) return `slot ${slotKey(task)} keeps ${count} tasks`;
  }
  return null;
}

/** The desired tasks: a number of replicas, or one task on each of these nodes; null = any. */
function wantedKeys(service: Service, view: StoreView): number | readonly Node[] | null {
  const { spec } = service;
  switch (spec?.mode) {
    case "replicated":
      return replicasOf(service);
    case "global":
      return [...view.node.all()].filter((node) => belongs(node, service));
    default:
      return null;
  }
}

function belongs(node: Node, { spec }: Service): boolean {
  const open =
    node.status?.state === NodeState.READY && node.spec?.availability !== NodeAvailability.DRAIN;
  return open && nodeFits(node, spec?.task?.placement?.constraints ?? []);
}

/** Whether the restart policy or a paused update allows empty slots. */
function mayGiveUp({ spec, updateStatus }: Service): boolean {
  const restart = spec?.task?.restart;
  const limited =
    restart !== null &&
    restart !== undefined &&
    (restart.condition !== RestartPolicyCondition.ANY || restart.maxAttempts > 0);
  const paused: readonly number[] = [UpdateStatusState.PAUSED, UpdateStatusState.ROLLBACK_PAUSED];
  return limited || paused.includes(updateStatus?.state ?? UpdateStatusState.UNKNOWN);
}

/** Whether the task is held for an init step that has no node yet. The step's deadline is later than the simulation's. */
function awaitsStep(task: Task, service: Service, view: StoreView): boolean {
  if (task.desiredState !== TaskState.READY || hasPassed(service, task.spec)) return false;
  const steps = [...view.task.by("service", service.preStart?.jobId ?? "")];
  return steps.some(
    (step) => step.desiredState <= TaskState.COMPLETE && stateOf(step) <= TaskState.PENDING,
  );
}

/** Whether a task may wait for ever, and gives the reason. */
function isExcused(task: Task, service: Service): boolean {
  const { spec, preStart, updateStatus } = service;
  const isHalted = preStart?.error || updateStatus?.state === UpdateStatusState.PAUSED;
  if (isHalted && !hasPassed(service, task.spec)) return task.desiredState === TaskState.READY;
  // A provisional replacement, and a preflight task with a priority, may start only when they have a node.
  const awaitsNode =
    (task.origin?.standsInFor || task.origin?.isTrial || spec?.priority) && task.nodeId === "";
  // The successor of a global task has its node from the start. Its predecessor runs on until that node accepts it.
  const isRefused =
    task.slot === 0 && task.origin?.reason === "update" && task.status?.refusingFilter;
  if (task.desiredState <= TaskState.READY && !awaitsNode && !isRefused)
    return (spec?.dependsOn.length ?? 0) > 0 && (task.origin?.reason ?? "") !== "";
  const { err = "" } = task.status ?? {};
  // By then its external scheduler has tried all nodes and was refused.
  if (isOutside(task) && err === waitingForScheduler(task)) return false;
  return stateOf(task) <= TaskState.PENDING && err !== "";
}
