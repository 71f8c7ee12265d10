import { indexOf, isAvailable } from "../../../model/task-state.ts";
import type { Draft } from "./draft.ts";
import type { ServiceContext } from "./service-context.ts";
import type { Slot } from "./slot.ts";
import type { SortedSlots } from "./steady.ts";
import type { UpdateOptions } from "../../../model/update-options.ts";
import { runningUpdate } from "./update-origin.ts";
import {
  handoverOf,
  isOutOfDate,
  verdictOn,
  type PlanOfUpdate,
  type UpdateFailure,
  type SlotVerdict,
} from "./update-verdict.ts";
import { type SteadyGroup } from "./slot.ts";

/** Progress of an update, read from the tasks. */
export interface UpdateProgress {
  /** Slots that were outdated when the update began. */
  readonly total: number;
  /** All slots of the service. */
  readonly slots: number;
  /** Slots that the update has not reached. */
  readonly waiting: WaitingSlots;
  /** Slots whose new task does not run yet, or whose delay is not over. */
  readonly busy: number;
  readonly failures: readonly UpdateFailure[];
  /** When the last slot was finished; −Infinity if none is. */
  readonly lastDoneAt: number;
}

/**
 * Slots that an update has not reached. They are counted at each step, but listed only when some of them are due.
 */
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

  /** Slots without a running task first, as they have nothing to lose; then by number. */
  inOrder(): readonly Slot[] {
    const idle: Slot[] = [];
    const running: Slot[] = [];
    for (const { isRunning, slots } of this.#groups)
      for (const slot of slots) (isRunning ? running : idle).push(slot);
    for (const slot of this.#slots) (hasRunning(slot) ? running : idle).push(slot);
    return [...idle.sort(byNumber), ...running.sort(byNumber)];
  }
}

function byNumber(a: Slot, b: Slot): number {
  return a.slot - b.slot;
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
  for (const slot of slots.others) tally.addSlot(slot);
  return tally;
}

/** Sums up the results of the slots. */
class Tally implements UpdateProgress {
  readonly waiting = new WaitingSlots();
  readonly failures: UpdateFailure[] = [];
  busy = 0;
  slots = 0;
  lastDoneAt = -Infinity;
  readonly #ctx: ServiceContext;
  readonly #plan: PlanOfUpdate;
  readonly #update: number;
  #begun = 0;

  constructor(ctx: ServiceContext, plan: PlanOfUpdate) {
    this.#ctx = ctx;
    this.#plan = plan;
    this.#update = runningUpdate(ctx.service);
  }

  get total(): number {
    return this.#begun + this.waiting.size;
  }

  /**
   * Same as {@link addSlot} for each slot of the group, but reads the tasks only if the group's properties do not
   * suffice.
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

  addSlot(slot: Slot): void {
    this.slots++;
    this.#readSlot(slot);
  }

  #readSlot(slot: Slot): void {
    const verdict = verdictOn(this.#ctx, slot, this.#update, this.#plan);
    const handover = verdict ? undefined : handoverOf(this.#ctx, slot, this.#plan);
    // A replacement that this update did not start counts as part of it only if it takes too long.
    const judged = verdict ?? (handover?.failure ? handover : undefined);
    if (judged) this.#count(judged, 1);
    else if (isOutOfDate(this.#ctx, slot)) this.waiting.add(slot);
    else if (handover) this.busy++;
  }

  #count({ doneAt, failure }: SlotVerdict, slots: number): void {
    const { options, draft } = this.#plan;
    this.#begun += slots;
    if (failure) this.failures.push(failure);
    if (doneAt === undefined || doneAt + options.delayMs > this.#ctx.now) {
      this.busy += slots;
      if (doneAt !== undefined) draft.wake(doneAt + options.delayMs);
    }
    if (doneAt !== undefined) this.lastDoneAt = Math.max(this.lastDoneAt, doneAt);
  }
}

/** Whether any slot is outdated. */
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
