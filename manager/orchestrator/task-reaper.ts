import { wasJustRecorded } from "../../model/data/volume-use.ts";
import { hasEnded, isOnNode } from "../../model/task-state.ts";
import { ChangeKind, type Task } from "../../proto/generated.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import type { Isolation } from "../store/isolation.ts";
import { slotKey } from "../store/schema.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { applyDraft } from "./apply-draft.ts";
import { inSlices } from "../../lib/in-slices.ts";
import { Draft } from "./plan/draft.ts";
import { planReap, retentionLimit, slotOf } from "./plan/reap.ts";
import { remembersNodes } from "../../model/data/slot-history.ts";
import { WorkQueue } from "./work-queue.ts";

/** Time in which removals are collected for one transaction. */
export const REAP_BATCH_MS = 250;

/** With this many slots to check, the reaper does not wait for more. */
const REAP_BATCH_SLOTS_MAX = 1_000;

/** Slots checked between two turns of the event loop. */
const REAP_SLICE_SLOTS_MAX = 2_000;

/** Whether a change or the removal of a service frees ended tasks that were kept to record the nodes of its data. */
function keepsOthers({
  object: service,
  old,
  change,
}: Extract<StoreEvent, { kind: "service" }>): boolean {
  if (change === ChangeKind.REMOVE) return remembersNodes(service);
  if (!old) return false;
  return remembersNodes(old) && !remembersNodes(service);
}

class TaskReaper implements Controller {
  readonly kinds = ["cluster", "service", "task", "node"] as const;
  readonly #modules: WithStore;
  /** One task of each slot to check, by slot; tasks without a service by their id. */
  readonly #dirty: WorkQueue<string>;
  #dirtySince = 0;
  /** Whether all tasks have yet to be checked. */
  #sweeps = false;
  /** Services that may keep fewer tasks since their last change. */
  readonly #changed = new Set<string>();

  constructor(modules: WithStore) {
    this.#modules = modules;
    this.#dirty = new WorkQueue("task-reaper", "slot", modules);
  }

  get isolation(): Isolation {
    return this.#dirty.isolation;
  }

  retry(key: string): void {
    this.#dirty.retry(key);
  }

  init(): void {
    this.#sweeps = true;
  }

  mark(event: StoreEvent): void {
    if (event.kind === "cluster") {
      const before = event.old && retentionLimit(event.old);
      if (before !== retentionLimit(event.object)) this.#sweeps = true;
    } else if (event.kind === "service") {
      if (keepsOthers(event)) this.#changed.add(event.object.id);
    } else if (event.kind === "task" && event.change !== ChangeKind.REMOVE) {
      const { object: task, old } = event;
      if (this.#mayFree(task, old)) this.#add(task);
    } else if (event.kind === "node" && event.change === ChangeKind.REMOVE) {
      for (const task of this.#modules.store.view.task.by("node", event.object.id)) this.#add(task);
    }
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { clock } = this.#modules;
    await this.#sweep(signal);
    if (this.#dirty.size === 0) return undefined;
    const due = this.#dirtySince + REAP_BATCH_MS - clock.monotonic();
    if (due > 0 && this.#dirty.size < REAP_BATCH_SLOTS_MAX) return due;
    return this.#dirty.process(this.#modules, (tx) => this.#plan(tx), signal);
  }

  /** Marks every slot that may keep fewer tasks than before. */
  async #sweep(signal: AbortSignal): Promise<void> {
    const { clock, store } = this.#modules;
    const add = (task: Task): void => this.#add(task);
    for (const id of this.#changed) {
      this.#changed.delete(id);
      await inSlices([...store.view.task.by("service", id)], add, clock, signal);
    }
    if (!this.#sweeps) return;
    this.#sweeps = false;
    await inSlices(store.scan("task"), add, clock, signal);
  }

  #plan(tx: Transaction): void {
    const draft = new Draft();
    let seen = 0;
    for (const [key, id] of this.#dirty) {
      if (draft.full || seen++ >= REAP_SLICE_SLOTS_MAX) break;
      const task = tx.view.task.get(id) ?? this.#another(tx.view, key);
      if (task) planReap(tx.view, slotOf(tx.view, task), draft);
      if (!draft.full) this.#dirty.take(key);
    }
    applyDraft(draft, tx, this.#modules);
  }

  /** Whether a change may make tasks removable. The first task of a slot does not. */
  #mayFree(task: Task, old: Task | undefined): boolean {
    if (hasEnded(task) && (!old || !hasEnded(old) || wasJustRecorded(old, task))) return true;
    const { view } = this.#modules.store;
    if (!old) return view.task.by("slot", slotKey(task)).size > 1;
    // A task on a node stays until the node reports its end.
    return (
      old.desiredState !== task.desiredState && !(isOnNode(task) && view.node.get(task.nodeId))
    );
  }

  #another(view: StoreView, key: string): Task | undefined {
    const [task] = view.task.by("slot", key);
    return task;
  }

  #add(task: Task): void {
    if (this.#dirty.size === 0) this.#dirtySince = this.#modules.clock.monotonic();
    this.#dirty.add(task.serviceId === "" ? task.id : slotKey(task), task.id);
  }
}

/** Removes ended tasks beyond the history limit, until `signal` aborts. */
export function runTaskReaper(modules: WithStore, signal: AbortSignal): Promise<void> {
  return runController(new TaskReaper(modules), modules, signal);
}
