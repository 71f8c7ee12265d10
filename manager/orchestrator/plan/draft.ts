import { assert } from "../../../lib/assert.ts";
import { asEnded } from "../../../model/replacement-phase.ts";
import { permits, type Permit } from "../../../model/stop-rule.ts";
import { isWanted, keepsRunning } from "../../../model/task-state.ts";
import { codec } from "../../../proto/codec.ts";
import type { Service, Task, TaskSpec, TaskState } from "../../../proto/generated.ts";
import type { Slot } from "./slot.ts";

/**
 * Maximum number of objects changed by one transaction. Planning, encoding and applying it each block the event loop: a
 * higher limit delays other work, a lower one only slows down the rolling updates of large services.
 */
export const TRANSACTION_CHANGES_MAX = 128;

/** A plan reads all slots of its service. It may make one change per this many slots, to bound the cost per change. */
const SLOTS_PER_CHANGE = 32;

/** Limit for the estimated size of one transaction, well below what the store refuses. */
export const TRANSACTION_SIZE_MAX_BYTES = 1 << 20;

/** Size of a task without its specification. */
const TASK_OVERHEAD_BYTES = 512;

const specSizes = new WeakMap<TaskSpec, number>();

function sizeOf(task: Task): number {
  if (!task.spec) return TASK_OVERHEAD_BYTES;
  let size = specSizes.get(task.spec);
  if (size === undefined) {
    size = codec("TaskSpec").encode(task.spec).length;
    specSizes.set(task.spec, size);
  }
  return size + TASK_OVERHEAD_BYTES;
}

/**
 * The changes of one transaction while plans collect them. Plans check {@link Draft.full} before each step and stop
 * when it is set; the next run finds the rest on a fresh view.
 */
export class Draft {
  readonly #creates = new Set<Task>();
  readonly #updates = new Map<string, Task>();
  readonly #services = new Map<string, Service>();
  readonly #removals = new Map<string, Task>();
  readonly #goneServices = new Map<string, Service>();
  readonly newServices: Service[] = [];
  #changesMax: number;
  readonly #touched = new Map<Slot, Pick<Slot, "wanted" | "past" | "steady">>();
  #bytes = 0;
  #wakeAt = Infinity;
  #awaitsRunning = false;

  constructor(changesMax: number = TRANSACTION_CHANGES_MAX) {
    this.#changesMax = changesMax;
  }

  /** New tasks, without ids. */
  get creates(): ReadonlySet<Task> {
    return this.#creates;
  }

  /** Stored tasks that change, as they will be. */
  get updates(): Iterable<Task> {
    return this.#updates.values();
  }

  get removals(): Iterable<Task> {
    return this.#removals.values();
  }

  /** Stored services that change, as they will be. */
  get services(): Iterable<Service> {
    return this.#services.values();
  }

  get goneServices(): Iterable<Service> {
    return this.#goneServices.values();
  }

  /** How many objects the transaction changes. */
  get size(): number {
    const tasks = this.#creates.size + this.#updates.size + this.#removals.size;
    return tasks + this.#services.size + this.#goneServices.size + this.newServices.length;
  }

  /** Whether the transaction has no room for another step. */
  get full(): boolean {
    return this.size >= this.#changesMax || this.#bytes >= TRANSACTION_SIZE_MAX_BYTES;
  }

  /** Earliest time at which the service has to be planned again without a new event; Infinity = never. */
  get wakeAt(): number {
    return this.#wakeAt;
  }

  /** Whether the service has to be planned again when a task reaches RUNNING, not only when one ends. */
  get awaitsRunning(): boolean {
    return this.#awaitsRunning;
  }

  /** Raises the change limit for a plan that has to read `slots` slots. The size limit is unchanged. */
  widenFor(slots: number): void {
    this.#changesMax = Math.max(this.#changesMax, Math.floor(slots / SLOTS_PER_CHANGE));
  }

  /** Asks for another run at `time`. */
  wake(time: number): void {
    this.#wakeAt = Math.min(this.#wakeAt, time);
  }

  /** Asks for another run when a task reaches RUNNING. */
  awaitRunning(): void {
    this.#awaitsRunning = true;
  }

  /** Resets {@link wakeAt} and {@link awaitsRunning} but keeps the changes. Called between services. */
  clearTriggers(): void {
    this.#wakeAt = Infinity;
    this.#awaitsRunning = false;
  }

  create(slot: Slot, task: Task): void {
    this.#creates.add(task);
    this.#bytes += sizeOf(task);
    this.#touch(slot);
    slot.wanted = [...slot.wanted, task];
  }

  /** Replaces `old`, a wanted task of `slot` (one that should run), with `task`, the new state of the same task. */
  replace(slot: Slot, old: Task, task: Task): void {
    assert(isWanted(task), "only `end` stops a task");
    this.#touch(slot);
    slot.wanted = slot.wanted.map((other) => (other === old ? task : other));
    this.#write(old, task);
  }

  /**
   * Raises the task's desired state to `desired`, which ends it. A task that is new in this draft is dropped. A running
   * task needs a permit from the stop rule (model/stop-rule.ts), which guards data and availability.
   */
  end(slot: Slot, task: Task, desired: TaskState, permit?: Permit): void {
    if (task.desiredState >= desired) return;
    const runs = keepsRunning(task);
    assert(!runs || permits(permit, task), "the stop rule has allowed the task to stop");
    const ended = asEnded(task, desired);
    this.#touch(slot);
    slot.wanted = slot.wanted.filter((other) => other !== task);
    if (this.#creates.delete(task)) return;
    slot.past = [...slot.past.filter((other) => other !== task), ended];
    this.#write(task, ended);
  }

  /** Like {@link end}, for a task whose service is being removed. The stop rule does not apply, so no permit is needed. */
  endStray(task: Task, desired: TaskState): void {
    this.#write(task, { ...task, desiredState: desired });
  }

  /**
   * Restores every slot that the plans have changed: the changes take effect only when the transaction is applied.
   * Must be called once all plans are done.
   */
  restoreSlots(): void {
    for (const [slot, { wanted, past, steady }] of this.#touched) {
      slot.wanted = wanted;
      slot.past = past;
      slot.steady = steady;
    }
    this.#touched.clear();
  }

  remove(task: Task): void {
    this.#updates.delete(task.id);
    this.#removals.set(task.id, task);
  }

  createService(service: Service): void {
    this.newServices.push(service);
    this.#bytes += codec("Service").encode(service).length;
  }

  updateService(service: Service): void {
    this.#services.set(service.id, service);
  }

  removeService(service: Service): void {
    this.#goneServices.set(service.id, service);
  }

  #touch(slot: Slot): void {
    if (this.#touched.has(slot)) return;
    const { wanted, past, steady } = slot;
    this.#touched.set(slot, { wanted, past, steady });
    slot.steady = undefined;
  }

  #write(old: Task, task: Task): void {
    if (this.#creates.delete(old)) {
      this.#creates.add(task);
      return;
    }
    assert(task.id !== "", "only stored tasks can be updated");
    if (!this.#updates.has(task.id)) this.#bytes += sizeOf(task);
    this.#updates.set(task.id, task);
  }
}
