import { newestOf } from "../../../model/newest-task.ts";
import { isWanted } from "../../../model/task-state.ts";
import type { Task } from "../../../proto/generated.ts";
import type { Place } from "./new-task.ts";

/**
 * Properties of a steady slot: its only task runs, or is about to, on a node that can keep it. In a large service
 * nearly all slots are steady nearly all the time. Storing these properties saves plans from reading the tasks at
 * each step.
 */
export interface Steady {
  /** Index of the specification that the task was created from. */
  readonly version: number;
  /** Start time of the update that created the task; 0 = none. */
  readonly update: number;
  /** When the update saw the task running; 0 = it has not yet, or an earlier task of the slot failed. */
  readonly settledAtMs: number;
  /** Whether the slot has earlier tasks. */
  readonly hasPast: boolean;
  readonly isRunning: boolean;
}

/** Slots with the same properties. */
export interface SteadyGroup extends Steady {
  readonly slots: ReadonlySet<Slot>;
}

/** The successive tasks of one slot or node. Plans change it temporarily, see `Draft`. */
export interface Slot extends Place {
  /** Tasks that should run. There is more than one only while one takes over from another. */
  wanted: readonly Task[];
  /** Tasks that are being stopped, and history. */
  past: readonly Task[];
  /** Maintained by {@link SlotTable}. Undefined if the slot is not steady, not in a table, or changed by a plan. */
  steady: SteadyGroup | undefined;
}

/** Key of a slot: its number in replicated services, its node in global ones. */
export type SlotKey = number | string;

export type Slots = ReadonlyMap<SlotKey, Slot>;

/** How the tasks of a service are sorted into slots. */
export interface SlotRule {
  keyOf(task: Task): SlotKey;
  placeOf(key: SlotKey): Place;
}

/** Slots by number, for replicated services. */
export const BY_NUMBER: SlotRule = {
  keyOf: (task) => task.slot,
  placeOf: (key) => ({ slot: Number(key), nodeId: "" }),
};

/** Slots by node, for global services. */
export const BY_NODE: SlotRule = {
  keyOf: (task) => task.nodeId,
  placeOf: (key) => ({ slot: 0, nodeId: String(key) }),
};

export function emptySlot({ slot, nodeId }: Place): Slot & { wanted: Task[]; past: Task[] } {
  // No spread: with fields after it, V8 gives each object a hidden class of its own, and reading slots gets slow.
  return { slot, nodeId, wanted: [], past: [], steady: undefined };
}

/** The slot at `key`, or a new empty one that is not in `slots`. */
export function slotAt(slots: Slots, rule: SlotRule, key: SlotKey): Slot {
  return slots.get(key) ?? emptySlot(rule.placeOf(key));
}

export function groupTasks(tasks: Iterable<Task>, rule: SlotRule): Map<SlotKey, Slot> {
  const groups = new Map<SlotKey, Slot & { wanted: Task[]; past: Task[] }>();
  for (const task of tasks) {
    const key = rule.keyOf(task);
    let slot = groups.get(key);
    if (!slot) groups.set(key, (slot = emptySlot(rule.placeOf(key))));
    (isWanted(task) ? slot.wanted : slot.past).push(task);
  }
  return groups;
}

/** The task created last; of two created together, the one that should still run. */
export function newestTask(slot: Slot): Task | undefined {
  return newestOf(slot.wanted) ?? newestOf(slot.past);
}
