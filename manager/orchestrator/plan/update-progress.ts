import { isStoppingFirst } from "../../../model/replacement-phase.ts";
import { startsFirst } from "../../../model/stop-rule.ts";
import {
  createdAt,
  hostnameOf,
  indexOf,
  isAvailable,
  isSchedulable,
  isSilent,
  serves,
  stateOf,
} from "../../../model/task-state.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { isLeaving, type ServiceContext } from "./service-context.ts";
import type { Slot, SteadyGroup } from "./slot.ts";
import type { SortedSlots } from "./steady.ts";
import { predecessorIn } from "./stops.ts";
import type { UpdateOptions } from "../../../model/update-options.ts";
import { monitorFirstTask, type FirstTaskMonitor } from "./first-task-monitor.ts";
import { runningUpdate } from "./update-origin.ts";
import {
  takeoverOf,
  isOutOfDate,
  slotResult,
  type PlanOfUpdate,
  type UpdateFailure,
  type SlotResult,
} from "./update-result.ts";

export interface UpdateProgress {
  /** Slots that were outdated when the update began. */
  readonly total: number;
  /** All slots of the service. */
  readonly slots: number;
  /** Slots that the update has not reached. */
  readonly waiting: WaitingSlots;
  /** Slots whose new task does not run yet, or whose delay is not over. */
  readonly busy: number;
  /** Slots that the update has reached. */
  readonly begun: number;
  /** Slots whose outdated task has yet to stop for its successor, each with whether it counts as busy. */
  readonly preparing: ReadonlyMap<Slot, boolean>;
  /** Slots that have no serving task, each with the cause. The cause is empty if the update itself took the slot down. */
  readonly down: ReadonlyMap<Slot, string>;
  readonly failures: readonly UpdateFailure[];
  /** Whether the update is still limited to its first task, which is monitored alone. */
  readonly firstTaskMonitor: FirstTaskMonitor["state"];
  /** When the first slot was finished; Infinity if none is. */
  readonly firstDoneAt: number;
  /** When the last slot was finished; −Infinity if none is. */
  readonly lastDoneAt: number;
}

/** Slots that an update has not reached. They are counted at each step, but listed only when some of them are due. */
export class WaitingSlots {
  readonly #slots: Slot[] = [];
  readonly #groups: SteadyGroup[] = [];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(slot: Slot): void {
    this.#slots.push(slot);
    this.#size++;
  }

  addGroup(group: SteadyGroup): void {
    this.#groups.push(group);
    this.#size += group.slots.size;
  }

  /** At most `count` slots: those without a running task first, as they have nothing to lose; then by number. */
  first(count: number): readonly Slot[] {
    const idle: Slot[] = [];
    const running: Slot[] = [];
    for (const { isRunning, slots } of this.#groups)
      for (const slot of slots) (isRunning ? running : idle).push(slot);
    for (const slot of this.#slots) (hasRunning(slot) ? running : idle).push(slot);
    return lowest(idle, count).concat(lowest(running, count - idle.length));
  }
}

/** The `count` slots with the lowest numbers, in order. Plain numbers are sorted several times as fast as slots. */
function lowest(slots: readonly Slot[], count: number): readonly Slot[] {
  if (count <= 0) return [];
  const last = new Float64Array(slots.map(({ slot }) => slot)).sort()[count - 1] ?? Infinity;
  const chosen = slots.filter(({ slot }) => slot <= last);
  return chosen.sort((a, b) => a.slot - b.slot).slice(0, count);
}

function hasRunning({ wanted }: Slot): boolean {
  for (const task of wanted) if (isAvailable(task)) return true;
  return false;
}

/**
 * Reads the progress of the running update from the slots. Records in `draft` when each task was first seen
 * running, and when to look again.
 */
export function readProgress(
  ctx: ServiceContext,
  slots: SortedSlots,
  options: UpdateOptions,
  draft: Draft,
): UpdateProgress {
  const tally = new Tally(ctx, { options, draft });
  for (const group of slots.groups) tally.addGroup(group);
  const prepared: Slot[] = [];
  for (const slot of slots.others) {
    if (isPreparedIn(ctx, slot)) prepared.push(slot);
    else tally.addSlot(slot);
  }
  for (const slot of slots.resting ?? []) tally.noteIfAbsent(slot);
  // The deadline of a successor that was prepared ahead of its slot's turn starts only when the slots before it are
  // finished, so these slots are counted last.
  const turnAt = tally.busy > 0 ? ctx.now : tally.lastDoneAt;
  for (const slot of prepared) tally.addSlot(slot, turnAt);
  if (options.triesFirst && tally.begun <= 1 && tally.waiting.size > 0) {
    const { state, failure } = monitorFirstTask(ctx, slots.all, tally.failures[0], {
      options,
      draft,
    });
    tally.firstTaskMonitor = state;
    if (failure && tally.failures.length === 0) tally.failures.push(failure);
  }
  return tally;
}

/** The outdated task of `slot` that an up-to-date successor waits for. Drains stop their tasks themselves. */
function outdatedPredecessorIn(ctx: ServiceContext, slot: Slot): Task | undefined {
  const task = predecessorIn(slot);
  if (!task || !ctx.isDirty(task) || isLeaving(ctx, task)) return undefined;
  return slot.wanted.some((other) => !ctx.isDirty(other)) ? task : undefined;
}

/** Whether the slot's successor only waits for the outdated task to stop. */
export function isPreparedIn(ctx: ServiceContext, slot: Slot): boolean {
  const isPrepared = slot.wanted.some((task) => stateOf(task) === TaskState.READY);
  const task = isPrepared ? outdatedPredecessorIn(ctx, slot) : undefined;
  return task !== undefined && !startsFirst(ctx, "update", task);
}

/** Whether the slot's task is starting after its predecessor has stopped for it, even if the update has given up on it. */
function isTakingOver({ wanted, past }: Slot): boolean {
  return wanted.some(
    (task) =>
      (stateOf(task) === TaskState.READY || stateOf(task) === TaskState.STARTING) &&
      past.some(
        (one) => isStoppingFirst(one) && (one.meta?.updatedAtMs ?? 0) >= createdAt(task, Infinity),
      ),
  );
}

class Tally implements UpdateProgress {
  readonly waiting = new WaitingSlots();
  readonly failures: UpdateFailure[] = [];
  readonly preparing = new Map<Slot, boolean>();
  readonly down = new Map<Slot, string>();
  busy = 0;
  begun = 0;
  slots = 0;
  firstTaskMonitor: FirstTaskMonitor["state"] = "over";
  firstDoneAt = Infinity;
  lastDoneAt = -Infinity;
  readonly #ctx: ServiceContext;
  readonly #plan: PlanOfUpdate;
  readonly #update: number;

  constructor(ctx: ServiceContext, plan: PlanOfUpdate) {
    this.#ctx = ctx;
    this.#plan = plan;
    this.#update = runningUpdate(ctx.service);
  }

  get total(): number {
    return this.begun + this.waiting.size;
  }

  /**
   * Same as {@link addSlot} for each slot of a group of alike slots, but reads the tasks only if the group's properties
   * do not suffice.
   */
  addGroup(group: SteadyGroup): void {
    const { update, settledAtMs, hasPast, slots } = group;
    this.slots += slots.size;
    const isMade = update === this.#update;
    if (isMade && settledAtMs !== 0)
      return this.#count({ doneAt: this.#ctx.timeline.at(settledAtMs) }, slots.size);
    const isWaiting = isMade || hasPast ? undefined : isGroupOutOfDate(this.#ctx, group);
    if (isWaiting) this.waiting.addGroup(group);
    if (isWaiting === undefined) for (const slot of slots) this.#readSlot(slot);
  }

  addSlot(slot: Slot, turnAt?: number): void {
    this.slots++;
    this.#readSlot(slot, turnAt);
  }

  /** Counts the slot as down if its task is on a silent node, or waits for the unavailable node that has its data. */
  noteIfAbsent(slot: Slot): void {
    const { node } = this.#ctx;
    if (slot.steady || slot.wanted.some((task) => serves(task, node))) return;
    const isAbsent = ({ nodeId, volumeNodeId }: Task): boolean =>
      nodeId === ""
        ? volumeNodeId !== "" && !isSchedulable(node(volumeNodeId))
        : isSilent(node(nodeId));
    const task = slot.wanted.find(isAbsent);
    if (!task) return;
    const name = hostnameOf(task.nodeId || task.volumeNodeId, node);
    this.down.set(slot, `the replica on node ${name} is missing, and counts as being updated`);
  }

  #readSlot(slot: Slot, turnAt?: number): void {
    const ctx = this.#ctx;
    const plan = turnAt === undefined ? this.#plan : { ...this.#plan, turnAt };
    const busyBefore = this.busy;
    const result = slotResult(ctx, slot, this.#update, plan);
    const takeover = result ? undefined : takeoverOf(ctx, slot, plan);
    // A replacement that this update did not start counts as part of it only if it takes too long.
    const judged = result ?? (takeover?.failure ? takeover : undefined);
    if (judged) this.#count(judged, 1);
    else if (isOutOfDate(ctx, slot)) this.waiting.add(slot);
    else if (takeover) this.busy++;
    const isBusy = this.busy > busyBefore;
    if (outdatedPredecessorIn(ctx, slot)) this.preparing.set(slot, isBusy);
    const isServed = slot.wanted.some((task) => serves(task, ctx.node));
    if (!isServed && (isBusy || isTakingOver(slot))) this.down.set(slot, "");
    this.noteIfAbsent(slot);
  }

  #count({ doneAt, failure }: SlotResult, slots: number): void {
    const { options, draft } = this.#plan;
    this.begun += slots;
    if (failure) this.failures.push(failure);
    if (doneAt === undefined || doneAt + options.delayMs > this.#ctx.now) {
      this.busy += slots;
      if (doneAt !== undefined) draft.wake(doneAt + options.delayMs);
    }
    if (doneAt === undefined) return;
    this.firstDoneAt = Math.min(this.firstDoneAt, doneAt);
    this.lastDoneAt = Math.max(this.lastDoneAt, doneAt);
  }
}

export function isAnyOutOfDate(ctx: ServiceContext, { groups, others }: SortedSlots): boolean {
  for (const group of groups) {
    const isOld = isGroupOutOfDate(ctx, group);
    if (isOld) return true;
    if (isOld !== undefined) continue;
    for (const slot of group.slots) if (isOutOfDate(ctx, slot)) return true;
  }
  for (const slot of others) if (isOutOfDate(ctx, slot)) return true;
  return false;
}

/** {@link isOutOfDate} for all slots of a group; undefined if each has to be checked. */
function isGroupOutOfDate(ctx: ServiceContext, group: SteadyGroup): boolean | undefined {
  const current = indexOf(ctx.service.specVersion);
  if (current >= 0 && group.version === current) return false;
  if (group.hasPast) return undefined;
  for (const { wanted } of group.slots) for (const task of wanted) return ctx.isDirty.alike(task);
  return undefined;
}
