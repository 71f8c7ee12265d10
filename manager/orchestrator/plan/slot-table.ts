import { isWanted, type NodeLookup } from "../../../model/task-state.ts";
import { ChangeKind, type Task } from "../../../proto/generated.ts";
import {
  emptySlot,
  groupTasks,
  type Slot,
  type SlotKey,
  type SlotRule,
  type Slots,
  type Steady,
  type SteadyGroup,
} from "./slot.ts";
import { isAlike, steadyOf, type ServiceSlots } from "./steady.ts";

/**
 * The slots of one service, updated task by task. Similar slots are grouped: sorting thousands of tasks again for
 * each plan would take longer than the plan itself.
 */
export class SlotTable implements ServiceSlots {
  readonly #rule: SlotRule;
  readonly #node: NodeLookup;
  readonly #slots: Map<SlotKey, Slot>;
  readonly #groups = new Map<string, Group>();
  readonly #others = new Set<Slot>();
  #firstGap = 1;

  constructor(tasks: Iterable<Task>, rule: SlotRule, node: NodeLookup) {
    this.#rule = rule;
    this.#node = node;
    this.#slots = groupTasks(tasks, rule);
    for (const slot of this.#slots.values()) this.#note(slot);
  }

  /** The slots as of the last change. */
  get slots(): Slots {
    return this.#slots;
  }

  get firstGap(): number {
    while (this.#slots.has(this.#firstGap)) this.#firstGap++;
    return this.#firstGap;
  }

  get all(): readonly Slot[] {
    return [...this.#slots.values()];
  }

  get groups(): Iterable<SteadyGroup> {
    return this.#groups.values();
  }

  /**
   * The slots that are in no group, and that a plan checks one by one. Only steady slots are grouped: those with
   * exactly one wanted task, which is starting or running and needs no action (see `steadyOf`).
   */
  get others(): Iterable<Slot> {
    return this.#others;
  }

  apply(change: ChangeKind, old: Task | undefined, task: Task): void {
    const gone = change === ChangeKind.REMOVE;
    if (old && (gone || !this.#replace(old, task))) this.#drop(old);
    else if (old) return;
    if (!gone) this.#add(task);
    this.review(task);
  }

  /** Adds a stored task, unless an event has done so. A large table is filled in slices, between which events are applied. */
  read(task: Task): void {
    const slot = this.#slots.get(this.#rule.keyOf(task));
    const isSame = ({ id }: Task): boolean => id === task.id;
    if (slot?.wanted.some(isSame) || slot?.past.some(isSame)) return;
    this.#add(task);
    this.review(task);
  }

  /** Classifies the slot of `task` again, after a change of the task or its node. */
  review(task: Task): void {
    const slot = this.#slots.get(this.#rule.keyOf(task));
    if (slot) this.#note(slot);
  }

  /** Handles the common case: the only wanted task of a slot takes its next step. Returns false in other cases. */
  #replace(old: Task, task: Task): boolean {
    const key = this.#rule.keyOf(task);
    if (!isWanted(old) || !isWanted(task) || key !== this.#rule.keyOf(old)) return false;
    const slot = this.#slots.get(key);
    if (slot?.wanted.length !== 1 || slot.wanted[0]?.id !== task.id) return false;
    slot.wanted = [task];
    this.#note(slot);
    return true;
  }

  #add(task: Task): void {
    const key = this.#rule.keyOf(task);
    let slot = this.#slots.get(key);
    if (!slot) this.#slots.set(key, (slot = emptySlot(this.#rule.placeOf(key))));
    if (isWanted(task)) slot.wanted = [...slot.wanted, task];
    else slot.past = [...slot.past, task];
  }

  #drop(task: Task): void {
    const key = this.#rule.keyOf(task);
    const slot = this.#slots.get(key);
    if (!slot) return;
    if (isWanted(task)) slot.wanted = slot.wanted.filter((other) => other.id !== task.id);
    else slot.past = slot.past.filter((other) => other.id !== task.id);
    if (slot.wanted.length > 0 || slot.past.length > 0) return this.#note(slot);
    this.#leave(slot);
    this.#slots.delete(key);
    this.#firstGap = Math.max(1, Math.min(this.#firstGap, slot.slot));
  }

  #note(slot: Slot): void {
    const note = steadyOf(slot, this.#node);
    if (note && slot.steady && isAlike(note, slot.steady)) return;
    this.#leave(slot);
    if (!note) {
      this.#others.add(slot);
      return;
    }
    const key = keyOf(note);
    let group = this.#groups.get(key);
    if (!group) this.#groups.set(key, (group = { ...note, slots: new Set() }));
    group.slots.add(slot);
    slot.steady = group;
  }

  #leave(slot: Slot): void {
    this.#others.delete(slot);
    if (!slot.steady) return;
    const key = keyOf(slot.steady);
    const group = this.#groups.get(key);
    group?.slots.delete(slot);
    if (group?.slots.size === 0) this.#groups.delete(key);
    slot.steady = undefined;
  }
}

interface Group extends SteadyGroup {
  readonly slots: Set<Slot>;
}

function keyOf({ version, update, settledAtMs, hasPast, isRunning }: Steady): string {
  return `${version}/${update}/${settledAtMs}/${hasPast}/${isRunning}`;
}
