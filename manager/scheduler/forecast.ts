import { groupBy } from "../../lib/group-by.ts";
import { nodeFits } from "../../model/constraint.ts";
import type { Binding } from "../../model/data/binding.ts";
import { isDrained } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskState,
  UpdateConfigOrder,
  VolumeWait,
  type ServiceSpec,
  type Task,
} from "../../proto/generated.ts";
import { schedulerOf, waitingForScheduler } from "./decision.ts";
import { assign, GroupPass, type PlaceOptions } from "./group-pass.ts";
import { isDatabaseServer, groupKey, isActive, type NodeInfo } from "./node-info.ts";
import type { NodeSet } from "./node-set.ts";
import type { TimeSlicer } from "./time-slicer.ts";
import { Pipeline } from "./pipeline.ts";
import { Preemptor } from "./preempt.ts";

/** Where tasks would go: how many to each node, and how many would find none. */
export interface Forecast {
  /** By node id. */
  readonly placed: ReadonlyMap<string, number>;
  readonly waiting: number;
  /** Why some tasks would wait; empty if none does. */
  readonly explanation: string;
  /** The tasks that would be displaced. */
  readonly victims?: readonly Task[];
}

export interface ServiceForecast extends Forecast {
  readonly kept: number;
  readonly replaced: number;
  readonly removed: number;
  /** The slots that would start without their data. */
  readonly leaving: readonly number[];
}

/** A service as it would be after a change, with its present tasks. */
export interface PlannedService {
  readonly id: string;
  readonly spec: ServiceSpec;
  /** Its active tasks. */
  readonly present: readonly Task[];
  readonly isUpToDate: (task: Task) => boolean;
  /**
   * The node to which the volume records bind a slot's next task, or why that task must wait; undefined if the records
   * do not cover the slot.
   */
  readonly bindingOf: (slot: number) => Binding | undefined;
  /** Whether its replicas wait for the nodes with their data. */
  readonly staysWithData: boolean;
  /** What keeps the successor of a present task on that task's node; undefined if nothing does. */
  readonly keptData: (task: Task) => "volume" | "directory" | undefined;
}

/** A forecast may place 200,000 tasks, so it yields to the event loop. */
export interface ForecastOptions extends PlaceOptions {
  readonly slicer: TimeSlicer;
}

/** A spec version that no stored task has. */
const PLANNED_VERSION = Number.MAX_SAFE_INTEGER;

/** How many tasks a service needs at once; undefined if it needs one on each suitable node. */
function wantedTasks(spec: ServiceSpec): number | undefined {
  if (spec.mode === "replicated") return spec.replicated.replicas;
  if (spec.mode !== "replicatedJob") return undefined;
  const { maxConcurrent, totalCompletions } = spec.replicatedJob;
  return maxConcurrent === 0 ? totalCompletions : Math.min(maxConcurrent, totalCompletions);
}

function plannedTask({ id, spec }: PlannedService, number: number): Task {
  return make("Task", {
    id: `planned-${number}`,
    serviceId: id,
    slot: number,
    spec: spec.task,
    specVersion: { index: PLANNED_VERSION },
    serviceAnnotations: spec.annotations,
    endpoint: make("Endpoint", { spec: spec.endpoint }),
    status: make("TaskStatus", { state: TaskState.PENDING }),
    desiredState: TaskState.RUNNING,
  });
}

/**
 * Places similar tasks on `nodes`, which it changes. Makes no forecast for tasks of an external scheduler: they
 * wait.
 */
async function placeAll(
  tasks: readonly Task[],
  nodes: NodeSet,
  options: ForecastOptions,
  mayPreempt = true,
): Promise<Forecast> {
  const placed = new Map<string, number>();
  const [first] = tasks;
  if (!first) return { placed, waiting: 0, explanation: "" };
  if (schedulerOf(first) !== "")
    return { placed, waiting: tasks.length, explanation: waitingForScheduler(first) };
  let pass = new GroupPass(first, nodes, options);
  let waiting = 0;
  const victims: Task[] = [];
  for (const task of tasks) {
    // The nodes that suit a database server depend on its slot.
    if (task !== first && isDatabaseServer(task)) pass = new GroupPass(task, nodes, options);
    let placement = pass.place(task);
    if (!placement && waiting === 0 && mayPreempt) {
      victims.push(...(await makeRoom(task, pass, nodes, options.slicer)));
      placement = pass.place(task);
    }
    if (!placement) waiting++;
    else placed.set(placement.nodeId, (placed.get(placement.nodeId) ?? 0) + 1);
    if (options.slicer.isOver(false)) await options.slicer.pause();
  }
  return { placed, victims, waiting, explanation: waiting > 0 ? pass.explain().text : "" };
}

/** Removes the tasks that `task` would displace from their node, and returns them. */
async function makeRoom(
  task: Task,
  pass: GroupPass,
  nodes: NodeSet,
  slicer: TimeSlicer,
): Promise<readonly Task[]> {
  const preemptor = new Preemptor(nodes);
  const search = preemptor.claim(task, pass);
  let step = search.next();
  for (; !step.done; step = search.next()) if (slicer.isOver(true)) await slicer.pause();
  preemptor.release();
  if (!step.value) return [];
  const { victims, info } = step.value;
  for (const gone of [...victims, ...info.tasks.filter((one) => !isActive(one) || one.preemption)])
    nodes.forget(gone, info.id);
  return victims;
}

/**
 * Forecasts the effect of writing the service, if nothing else changes. `nodes` must be the caller's own copy,
 * which this function changes.
 */
export async function forecastService(
  service: PlannedService,
  nodes: NodeSet,
  options: ForecastOptions,
): Promise<ServiceForecast> {
  const { present, isUpToDate, spec } = service;
  const current = present.filter(isUpToDate);
  const old = present.filter((task) => !isUpToDate(task));
  const wanted = wantedTasks(spec);
  const startFirst = spec.update?.order === UpdateConfigOrder.START_FIRST;
  if (!startFirst || wanted === undefined) for (const task of old) nodes.forget(task);
  if (wanted === undefined) return forecastEach(service, { current, old }, nodes);
  const kept = Math.min(current.length, wanted);
  const missing = wanted - kept;
  const replaced = Math.min(old.length, missing);
  const counts = { kept, replaced, removed: present.length - kept - replaced };
  const slots = [
    ...old.slice(0, replaced).map(({ slot }) => slot),
    ...freeSlots(present, missing - replaced),
  ];
  const pending = current.filter(({ nodeId }) => nodeId === "").slice(current.length - kept);
  const early = spec.priority > 0 ? await victimsOf(pending, nodes, options) : [];
  const { free, leaving, atData } = await placeAtData(service, slots, old, nodes, options);
  const tasks: Task[] = [];
  for (const slot of free) {
    tasks.push(plannedTask(service, slot));
    if (options.slicer.isOver(false)) await options.slicer.pause();
  }
  const forecast = await placeAll(tasks, nodes, options, !startFirst || old.length === 0);
  const isLate = startFirst && forecast.waiting > 0 && old.length > 0;
  const others = isLate ? await placeAfter(old, tasks, forecast, nodes, options) : forecast;
  const all = sum(atData, others);
  return { ...all, ...counts, leaving, victims: [...early, ...(all.victims ?? [])] };
}

/** The tasks that would be displaced by tasks that already wait. */
async function victimsOf(
  pending: readonly Task[],
  nodes: NodeSet,
  options: ForecastOptions,
): Promise<readonly Task[]> {
  const forecasts: Forecast[] = [];
  for (const tasks of grouped(pending)) forecasts.push(await placeAll(tasks, nodes, options));
  return forecasts.flatMap(({ victims = [] }) => victims);
}

function freeSlots(present: readonly Task[], count: number): readonly number[] {
  const taken = new Set(present.map(({ slot }) => slot));
  const free: number[] = [];
  for (let slot = 1; free.length < count; slot++) if (!taken.has(slot)) free.push(slot);
  return free;
}

/**
 * Places the new tasks of slots with data on the nodes with that data. A task that does not fit there waits if its
 * service stays with its data. The other slots are returned to the caller as `free`.
 */
async function placeAtData(
  service: PlannedService,
  slots: readonly number[],
  old: readonly Task[],
  nodes: NodeSet,
  options: ForecastOptions,
): Promise<{
  readonly free: readonly number[];
  readonly leaving: readonly number[];
  readonly atData: Forecast;
}> {
  const placed = new Map<string, number>();
  const before = new Map(old.map((task) => [task.slot, task]));
  const free: number[] = [];
  const leaving: number[] = [];
  const victims: Task[] = [];
  const { slicer } = options;
  let waiting = 0;
  let explanation = "";
  for (const slot of slots) {
    if (slicer.isOver(false)) await slicer.pause();
    const task = before.get(slot);
    const kept = task && service.keptData(task);
    const binding = service.bindingOf(slot);
    const { volumeNodeId = kept ? task.nodeId : "", volumeWait = VolumeWait.NONE } = binding ?? {};
    const info = nodes.get(volumeNodeId);
    if (!info && volumeWait === VolumeWait.NONE) {
      free.push(slot);
      if (binding?.left) leaving.push(slot);
      continue;
    }
    if (task) nodes.forget(task);
    const next = { ...plannedTask(service, slot), id: `successor-${slot}`, volumeWait };
    const pipeline = new Pipeline(next);
    if (info && service.spec.priority > 0 && !pipeline.fits(info)) {
      const bound = { ...next, volumeNodeId };
      victims.push(...(await makeRoom(bound, new GroupPass(bound, nodes, options), nodes, slicer)));
    }
    if (info && pipeline.fits(info)) {
      assign(next, info);
      placed.set(info.id, (placed.get(info.id) ?? 0) + 1);
    } else if (!info || service.staysWithData || (kept === "directory" && mayWaitFor(next, info))) {
      waiting++;
      explanation ||= pipeline.explain(info ? [info] : nodes.all()).text;
    } else {
      free.push(slot);
      leaving.push(slot);
    }
  }
  return { free, leaving, atData: { placed, waiting, explanation, victims } };
}

/** A task waits for room beside its directory, unless its constraints or a drain send it away. */
function mayWaitFor({ spec }: Task, { node }: NodeInfo): boolean {
  return !isDrained(node) && nodeFits(node, spec?.placement?.constraints ?? []);
}

/** Places the tasks that do not fit beside the `old` tasks, which then stop first. */
async function placeAfter(
  old: readonly Task[],
  tasks: readonly Task[],
  beside: Forecast,
  nodes: NodeSet,
  options: ForecastOptions,
): Promise<Forecast> {
  for (const task of old) nodes.forget(task);
  const after = await placeAll(tasks.slice(tasks.length - beside.waiting), nodes, options);
  const late = beside.waiting - after.waiting;
  const explanation =
    after.explanation ||
    `${late} of them start${late === 1 ? "s" : ""} only when the old one has stopped: no node has room for both`;
  return sum({ ...beside, waiting: 0, explanation }, after);
}

/** Like {@link forecastService}, for a service with a task on each suitable node. */
function forecastEach(
  service: PlannedService,
  { current, old }: { readonly current: readonly Task[]; readonly old: readonly Task[] },
  nodes: NodeSet,
): ServiceForecast {
  const pipeline = new Pipeline(plannedTask(service, 0));
  const upToDate = new Set(current.map((task) => task.nodeId));
  const placed = new Map<string, number>();
  for (const info of nodes.all())
    if (!upToDate.has(info.id) && pipeline.fits(info)) placed.set(info.id, 1);
  const replaced = old.filter((task) => placed.has(task.nodeId)).length;
  const removed = old.length - replaced;
  return {
    placed,
    waiting: 0,
    explanation: "",
    kept: current.length,
    replaced,
    removed,
    leaving: [],
  };
}

/**
 * Forecasts where the tasks of failing nodes would go. Tasks of global services end with their node.
 * @param nodes the remaining nodes, which this function changes
 * @param staysWithData whether a task's successor would wait for its node
 * @returns forecasts by service
 */
export async function forecastLoss(
  lost: readonly Task[],
  nodes: NodeSet,
  options: ForecastOptions,
  staysWithData: (task: Task) => boolean,
): Promise<ReadonlyMap<string, Forecast>> {
  const orphans: Task[] = [];
  for (const task of lost.toSorted((a, b) => nodes.priorityOf(b) - nodes.priorityOf(a))) {
    if (!isActive(task) || task.slot === 0) continue;
    // If its service does not wait for the node, a replica leaves its data behind after its grace period.
    const volumeNodeId = staysWithData(task) ? task.nodeId : "";
    orphans.push(unplaced(task, volumeNodeId));
  }
  const forecasts = new Map<string, Forecast>();
  const queue = [...grouped(orphans)];
  for (const tasks of queue) {
    const { serviceId } = tasks[0] as Task;
    const forecast = await placeAll(tasks, nodes, options);
    forecasts.set(serviceId, sum(forecasts.get(serviceId), forecast));
    for (const victim of forecast.victims ?? []) queue.push([unplaced(victim, "")]);
  }
  return forecasts;
}

function grouped(tasks: readonly Task[]): Iterable<readonly Task[]> {
  return groupBy(tasks, groupKey).values();
}

function unplaced(task: Task, volumeNodeId: string): Task {
  const status = make("TaskStatus", { state: TaskState.PENDING });
  return {
    ...task,
    nodeId: "",
    volumeNodeId,
    assignedGenericResources: [],
    status,
    preemption: null,
  };
}

function sum(a: Forecast | undefined, b: Forecast): Forecast {
  if (!a) return b;
  const placed = new Map(a.placed);
  for (const [nodeId, count] of b.placed) placed.set(nodeId, (placed.get(nodeId) ?? 0) + count);
  const explanation = a.explanation || b.explanation;
  return {
    placed,
    waiting: a.waiting + b.waiting,
    explanation,
    victims: [...(a.victims ?? []), ...(b.victims ?? [])],
  };
}
