import { sleep, type Clock } from "../../lib/clock.ts";
import { inSlices } from "../../lib/in-slices.ts";
import { ownerOf } from "../../model/owner.ts";
import { stateOf, hasFailed, isWanted } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import {
  ChangeKind,
  NodeState,
  TaskState,
  type CopyUsageRequest,
  type CopyUsageResponse,
  type Deployment,
  type LoadSample,
  type ReportUsageRequest,
  type ReportUsageResponse,
  type Task,
  type UsagePoint,
} from "../../proto/generated.ts";
import { cpusBetween } from "../autoscale/samples.ts";
import type { WithStore } from "../store/controller.ts";
import type { Store } from "../store/store.ts";
import type { StoreEvent } from "../store/tables.ts";
import { NO_USE, POINTS_MAX, Series, sumOf, type Use } from "./series.ts";

/** Time between two points. A swarm with many tasks has a longer one, so that the leader gets 200 samples a second at most. */
const PERIOD_MIN_MS = 30_000;
const PERIOD_MS_PER_TASK = 5;
/** Maximum number of tasks that a node measures in one period. A node with more rotates through them. */
const NODE_TASKS_MAX = 200;
/** Maximum number of services and nodes with a history, which takes 2 kB each. */
const SERIES_MAX = 10_000;
const DEPLOYMENTS_MAX = 200;
/** Maximum number of points, of all series together, in one response to a follower. */
const COPIED_POINTS_MAX = 2 * SERIES_MAX;
/** The key of the whole swarm among the ids of services and nodes. */
const SWARM = "";

interface Measured {
  readonly sample: LoadSample;
  /** CPUs used since the previous sample, or since the task's start. */
  readonly cpus: number;
  readonly receivedMs: number;
}

const runs = (task: Task | undefined): boolean => !!task && stateOf(task) === TaskState.RUNNING;

/** Recent resource usage of the swarm, each node and each service. Kept in memory: the leader records it, and followers copy it. */
export class UsageHistory {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #tasks = new Map<string, Measured>();
  /** When samples were last requested from each node. */
  readonly #askedMs = new Map<string, number>();
  /** Nodes on which a task has started since that request. */
  readonly #started = new Set<string>();
  readonly #series = new Map<string, Series>();
  #times: readonly number[] = [];
  #deployments: readonly Deployment[] = [];
  /** The sums for the next point. Until it is due, they contain only failures. */
  readonly #sums = new Map<string, Use>();

  constructor({ store, clock }: WithStore<"clock">) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Adds a point in every period until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const unsubscribe = this.#store.onCommit(({ events }) => events.forEach((e) => this.#mark(e)));
    try {
      for (;;) {
        await sleep(this.#clock, this.#periodMs, signal);
        await inSlices([...this.#tasks.keys()], (id) => this.#prune(id), this.#clock, signal);
        const tasks = [...this.#store.view.task.all()];
        await inSlices(tasks, (task) => this.#count(task), this.#clock, signal);
        this.#addPoint(this.#clock.now(), this.#sums);
        this.#sums.clear();
      }
    } finally {
      unsubscribe();
      for (const ofTerm of [this.#tasks, this.#askedMs, this.#started, this.#sums]) ofTerm.clear();
    }
  }

  /** Records the samples of a node's own tasks. Returns the tasks that it should measure next. */
  exchange(nodeId: string, samples: readonly LoadSample[]): readonly string[] {
    const { task: tasks } = this.#store.view;
    const nowMs = this.#clock.monotonic();
    for (const sample of samples.slice(0, NODE_TASKS_MAX)) {
      const task = tasks.get(sample.taskId);
      if (task?.nodeId !== nodeId) continue;
      // A first sample is averaged over at least one period, or each start would look like a peak.
      const atMs = Math.min(task.status?.timestampMs ?? 0, sample.atMs - PERIOD_MIN_MS);
      const start = { ...sample, atMs, cpuNs: 0 };
      const cpus = cpusBetween(this.#tasks.get(task.id)?.sample ?? start, sample) ?? 0;
      this.#tasks.set(task.id, { sample, cpus, receivedMs: nowMs });
    }
    const periodMs = this.#periodMs;
    const isDue = nowMs - (this.#askedMs.get(nodeId) ?? -Infinity) >= periodMs;
    // New tasks are measured at once, or each rollout would look like a drop.
    const hasNew = this.#started.delete(nodeId) && periodMs === PERIOD_MIN_MS;
    if (!isDue && !hasNew) return [];
    if (isDue) this.#askedMs.set(nodeId, nowMs);
    const lastMs = ({ id }: Task): number => this.#tasks.get(id)?.receivedMs ?? -1;
    return [...tasks.by("node", nodeId)]
      .filter((task) => runs(task) && (isDue || !this.#tasks.has(task.id)))
      .toSorted((a, b) => lastMs(a) - lastMs(b))
      .slice(0, NODE_TASKS_MAX)
      .map(({ id }) => id);
  }

  /**
   * The history of a service or node. Without an id: the swarm's history and the last point of all others, or for a `team`
   * the sum and the last points of its services.
   */
  report({ id }: ReportUsageRequest, team?: string): ReportUsageResponse {
    const { service } = this.#store.view;
    const isPart = (key: string): boolean =>
      id === SWARM && key !== SWARM && (!team || ownerOf(service.get(key)?.spec ?? null) === team);
    const parts = [...this.#series.keys()].filter(isPart);
    const pointOf = (keys: readonly string[], age: number): UsagePoint => ({
      ...keys.map((key) => this.#series.get(key)?.at(age) ?? NO_USE).reduce(sumOf, NO_USE),
      atMs: this.#times.at(-1 - age) ?? 0,
    });
    const summed = id === SWARM && team ? parts : [id];
    return make("ReportUsageResponse", {
      points: this.#times.map((_, at, all) => pointOf(summed, all.length - 1 - at)),
      deployments: this.#deployments.filter(
        ({ serviceId }) => id === serviceId || isPart(serviceId),
      ),
      latest: parts.map((key) => ({ id: key, point: pointOf([key], 0) })),
    });
  }

  /** The time of the last point, or 0. */
  get lastMs(): number {
    return this.#times.at(-1) ?? 0;
  }

  /** The oldest points that a follower lacks. */
  copy({ afterMs }: CopyUsageRequest): CopyUsageResponse {
    const missing = this.#times.filter((atMs) => atMs > afterMs);
    const timesMs = missing.slice(0, Math.floor(COPIED_POINTS_MAX / this.#series.size));
    const series = (timesMs.length > 0 ? [...this.#series] : []).map(([id, one]) => ({
      id,
      points: timesMs.map((_, at) => ({ ...one.at(missing.length - 1 - at), atMs: 0 })),
    }));
    return { timesMs, series, deployments: this.#deployments.filter(({ atMs }) => atMs > afterMs) };
  }

  /** Appends the leader's {@link copy} of what came after {@link lastMs}. */
  append({ timesMs, series, deployments }: CopyUsageResponse): void {
    const older = this.#deployments.filter(({ atMs }) => atMs <= this.lastMs);
    this.#deployments = [...older, ...deployments].slice(-DEPLOYMENTS_MAX);
    for (const [at, atMs] of timesMs.entries())
      this.#addPoint(atMs, new Map(series.map(({ id, points }) => [id, points[at] ?? NO_USE])));
  }

  get #periodMs(): number {
    return Math.max(PERIOD_MIN_MS, this.#store.view.task.size * PERIOD_MS_PER_TASK);
  }

  #mark(event: StoreEvent): void {
    if (event.kind === "task" && event.change === ChangeKind.UPDATE) {
      if (runs(event.object) && !runs(event.old)) this.#started.add(event.object.nodeId);
      if (hasFailed(event.object) && event.old && !hasFailed(event.old))
        this.#add(event.object, { ...NO_USE, failures: 1 });
    } else if (event.kind === "service" && event.change !== ChangeKind.REMOVE) {
      const { id: serviceId, spec, updateStatus } = event.object;
      const startedAtMs = updateStatus?.startedAtMs ?? 0;
      const isRollout = startedAtMs > 0 && startedAtMs !== event.old?.updateStatus?.startedAtMs;
      if (event.object.isOneOff || (event.old && !isRollout)) return;
      const made = { atMs: this.#clock.now(), serviceId, name: spec?.annotations?.name ?? "" };
      this.#deployments = [...this.#deployments.slice(1 - DEPLOYMENTS_MAX), made];
    }
  }

  #isOnReadyNode({ nodeId }: Task): boolean {
    return this.#store.view.node.get(nodeId)?.status?.state === NodeState.READY;
  }

  #prune(taskId: string): void {
    const task = this.#store.view.task.get(taskId);
    if (!task || !runs(task) || !this.#isOnReadyNode(task)) this.#tasks.delete(taskId);
  }

  #count(task: Task): void {
    if (!runs(task) || task.serviceId === "") return;
    // A lost node's task keeps its last state after it was replaced.
    if (!isWanted(task) && !this.#isOnReadyNode(task)) return;
    const { cpus = 0, sample } = this.#tasks.get(task.id) ?? {};
    // Every running task uses memory, so a sample without any has not measured it.
    const memoryBytes = sample?.memoryBytes ?? 0;
    this.#add(task, { cpus, memoryBytes, failures: 0, unmeasured: memoryBytes > 0 ? 0 : 1 });
  }

  #add({ serviceId, nodeId }: Task, use: Use): void {
    for (const key of new Set([SWARM, serviceId, nodeId]))
      this.#sums.set(key, sumOf(this.#sums.get(key) ?? NO_USE, use));
  }

  #addPoint(atMs: number, sums: ReadonlyMap<string, Use>): void {
    // Times must ascend, so the history restarts if the clock was set back.
    if (atMs <= this.lastMs) this.#times = [];
    const { service, node } = this.#store.view;
    for (const key of sums.keys())
      if (!this.#series.has(key) && this.#series.size < SERIES_MAX)
        this.#series.set(key, new Series());
    for (const [key, series] of this.#series)
      if (key === SWARM || service.get(key) || node.get(key)) series.push(sums.get(key));
      else this.#series.delete(key);
    for (const known of [this.#askedMs, this.#started])
      for (const id of known.keys()) if (!node.get(id)) known.delete(id);
    this.#times = [...this.#times.slice(1 - POINTS_MAX), atMs];
  }
}
