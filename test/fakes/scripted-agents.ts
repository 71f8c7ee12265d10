import { stateOf } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeAvailability,
  NodeState,
  TaskState,
  type Node,
  type Task,
} from "../../proto/generated.ts";
import type { Controller } from "../../manager/store/controller.ts";
import type { Store } from "../../manager/store/store.ts";
import type { StoreEvent, StoreView } from "../../manager/store/tables.ts";
import type { Clock } from "../../lib/clock.ts";

/** What happens to a task after its assignment. */
export interface Fate {
  /** Time from ASSIGNED to READY. @default 0 */
  readonly prepareMs?: number;
  /** The task never gets past this state. */
  readonly stuckAt?: TaskState;
  /**
   * State in which it ends by itself, and the time until then from READY or, for COMPLETE and FAILED, from RUNNING.
   */
  readonly ends?: { readonly state: TaskState; readonly afterMs: number };
  /** Time from the stop request to SHUTDOWN. @default 0 */
  readonly stopMs?: number;
}

/** Maximum number of writes in one transaction. */
const BATCH_MAX = 200;

/**
 * A minimal allocator, scheduler, dispatcher and all agents in one: tasks go to the least loaded node, and through
 * their states as `fate` describes. Nodes that are down, or {@link cut}, report nothing. Run it with
 * `runController`.
 */
export class ScriptedAgents implements Controller {
  readonly kinds = ["task", "node"] as const;
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #fate: (task: Task) => Fate;
  readonly #dirty = new Set<string>();
  readonly #cut = new Set<string>();
  readonly #load = new Map<string, number>();
  /** When each status was written, by the monotonic clock: programs do not notice wall-clock steps. */
  readonly #movedAt = new Map<string, number>();
  /** False if the real scheduler runs too. */
  assigns = true;
  /** What a task's node reports when it runs. */
  imageVolumes: (task: Task) => readonly string[] = () => [];
  /** Those of them that have files when the task has reached `state`. */
  filledImageVolumes: (task: Task, state: TaskState) => readonly string[] = (task) =>
    this.imageVolumes(task);

  constructor(
    { store, clock }: { readonly store: Store; readonly clock: Clock },
    fate: (task: Task) => Fate = () => ({}),
  ) {
    this.#store = store;
    this.#clock = clock;
    this.#fate = fate;
  }

  init(view: StoreView): void {
    for (const task of view.task.all()) this.#dirty.add(task.id);
  }

  mark(event: StoreEvent): void {
    if (event.kind === "task") this.#dirty.add(event.object.id);
    if (event.kind === "node")
      for (const task of this.#store.view.task.all())
        if (task.nodeId === "" || task.nodeId === event.object.id) this.#dirty.add(task.id);
  }

  /** Silences the agent of node `id`, without changing the node's state. */
  cut(id: string): void {
    this.#cut.add(id);
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const now = this.#clock.now();
    const waiting = new Map<string, number>();
    while (this.#dirty.size > 0) {
      const batch = [...this.#dirty].slice(0, BATCH_MAX);
      for (const id of batch) this.#dirty.delete(id);
      await this.#store.update((tx) => {
        for (const id of batch) {
          const task = tx.view.task.get(id);
          const step = task && this.#step(task, tx.view);
          if (!step) continue;
          if (step.at > now) waiting.set(id, step.at);
          else tx.update("task", this.#moved(step.task, step.to, now));
        }
      }, signal);
    }
    for (const id of waiting.keys()) this.#dirty.add(id);
    const next = Math.min(...waiting.values());
    return next === Infinity ? undefined : next - now;
  }

  #moved(task: Task, state: TaskState, now: number): Task {
    const message = Object.entries(TaskState).find(([, value]) => value === state)?.[0] ?? "";
    const err = state === TaskState.FAILED || state === TaskState.REJECTED ? "scripted" : "";
    const known =
      state === TaskState.RUNNING
        ? make("ContainerStatus", { imageVolumes: this.imageVolumes(task) })
        : (task.status?.container ?? null);
    const container = known?.imageVolumes.length
      ? { ...known, filledImageVolumes: this.filledImageVolumes(task, state) }
      : known;
    this.#movedAt.set(`${task.id}/${state}/${now}`, this.#clock.monotonic());
    const times = { timestampMs: now, appliedAtMs: now };
    const status = make("TaskStatus", { state, message, err, container, ...times });
    return { ...task, status };
  }

  #step(
    task: Task,
    view: StoreView,
  ): { readonly task: Task; readonly to: TaskState; readonly at: number } | undefined {
    const state = stateOf(task);
    const stamp = task.status?.timestampMs ?? 0;
    const movedAt = this.#movedAt.get(`${task.id}/${state}/${stamp}`);
    const since =
      movedAt === undefined ? stamp : movedAt + this.#clock.now() - this.#clock.monotonic();
    const fate = this.#fate(task);
    if (state > TaskState.RUNNING || fate.stuckAt === state) return undefined;
    if (state === TaskState.NEW) return { task, to: TaskState.PENDING, at: 0 };
    if (state === TaskState.PENDING) return this.#assign(task, view);
    const node = view.node.get(task.nodeId);
    if (!node || node.status?.state === NodeState.DOWN || this.#cut.has(node.id)) return undefined;
    if (task.desiredState > TaskState.COMPLETE) {
      const at = (task.meta?.updatedAtMs ?? 0) + (fate.stopMs ?? 0);
      return { task, to: TaskState.SHUTDOWN, at };
    }
    const { ends } = fate;
    const endsAt =
      ends && (ends.state === TaskState.REJECTED ? TaskState.READY : TaskState.RUNNING);
    if (ends && state === endsAt) return { task, to: ends.state, at: since + ends.afterMs };
    // The states in between are skipped, unless the task is to stay in one.
    const { stuckAt = state } = fate;
    const towards = (goal: TaskState): TaskState =>
      stuckAt > state && stuckAt < goal ? stuckAt : goal;
    if (state < TaskState.READY)
      return { task, to: towards(TaskState.READY), at: since + (fate.prepareMs ?? 0) };
    const start = state === TaskState.READY && task.desiredState > TaskState.READY;
    return start ? { task, to: towards(TaskState.RUNNING), at: 0 } : undefined;
  }

  #assign(
    task: Task,
    view: StoreView,
  ): { readonly task: Task; readonly to: TaskState; readonly at: number } | undefined {
    if (task.desiredState > TaskState.COMPLETE || !this.assigns) return undefined;
    if (task.nodeId !== "") return { task, to: TaskState.ASSIGNED, at: 0 };
    let best: Node | undefined;
    for (const node of view.node.all()) {
      if (node.status?.state !== NodeState.READY) continue;
      if (node.spec?.availability !== NodeAvailability.ACTIVE) continue;
      if (!best || this.#loadOf(node) < this.#loadOf(best)) best = node;
    }
    if (!best) return undefined;
    this.#load.set(best.id, this.#loadOf(best) + 1);
    return { task: { ...task, nodeId: best.id }, to: TaskState.ASSIGNED, at: 0 };
  }

  #loadOf(node: Node): number {
    return this.#load.get(node.id) ?? 0;
  }
}
