import { assert } from "../../../lib/assert.ts";
import { replicasOf } from "../../../model/scale.ts";
import { isAvailable } from "../../../model/task-state.ts";
import { TaskState, UpdateStatusState, type Service } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { planHolds } from "./holds.ts";
import { reconcileSlots } from "./reconcile-slots.ts";
import { mayRestart } from "./restart-policy.ts";
import { contextAt, placeTask, type ServiceContext } from "./service-context.ts";
import { BY_NUMBER, newestTask, slotAt, type Slot } from "./slot.ts";
import { giveUp } from "./stops.ts";
import { unsorted, type ServiceSlots } from "./steady.ts";
import { endedAsMeant } from "../../../model/completion.ts";
import { awaitsStart, startAgain } from "./stopped.ts";

/** Plans a replicated service. Scaling comes first, so that no task is restarted only to be removed. */
export function planReplicated(ctx: ServiceContext, table: ServiceSlots, draft: Draft): void {
  assert(ctx.service.spec?.mode === "replicated", "a replicated service");
  const replicas = replicasOf(ctx.service);
  const held = ctx.service.holds.length;
  if (held === 0 && isAtScale(table, replicas)) return reconcileSlots(ctx, table, draft);
  if (held > 0 && planHolds(ctx, table.slots, draft)) return;
  const kept = planScale(ctx, table, replicas, draft);
  if (draft.full) return;
  const slots = kept();
  for (const slot of slots)
    if (awaitsStart(slot, ctx.service)) startAgain(contextAt(ctx, slot), slot, draft);
  if (!draft.full) reconcileSlots(ctx, unsorted(slots), draft);
}

/**
 * Brings the number of slots to `replicas`. New slots take the lowest free numbers; surplus slots are removed from the
 * end of the order of {@link bySeniority}. A slot never changes its number. Slots with a hold, which are stopped for
 * work on their data, are left out. Adding slots does not read the steady ones (whose only task needs no action),
 * because a large service grows in many transactions.
 * @returns a function that lists the remaining slots
 */
function planScale(
  ctx: ServiceContext,
  { slots, others, firstGap }: ServiceSlots,
  replicas: number,
  draft: Draft,
): () => readonly Slot[] {
  const held = new Set(ctx.service.holds.map(({ slot }) => slot));
  // A pinned hold without a node belongs to a replica that was not running, and only keeps it from starting while its
  // volumes are replaced. That replica counts towards `replicas` only if there is room, and never causes a live replica
  // to be removed.
  const idle = ctx.service.holds.filter(({ isPinned, nodeId }) => isPinned && nodeId === "");
  const liveMax = Math.max(0, replicas - held.size + idle.length);
  const dead = new Set<Slot>();
  let number = firstGap;
  for (const slot of others) {
    if (held.has(slot.slot) || holdsPlace(slot, contextAt(ctx, slot).service)) continue;
    dead.add(slot);
    number = Math.max(1, Math.min(number, slot.slot));
  }
  const live = (): Slot[] =>
    [...slots.values()].filter((slot) => !held.has(slot.slot) && !dead.has(slot));
  const liveCount = slots.size - dead.size - [...held].filter((one) => slots.has(one)).length;
  const ranked = liveCount > liveMax ? keptFirst(ctx, bySeniority(live())) : undefined;
  for (const slot of ranked?.splice(liveMax) ?? []) discard(ctx, slot, draft);
  const added: Slot[] = [];
  const unused = new Set(dead);
  for (; liveCount + added.length < replicas - held.size && !draft.full; number++) {
    const known = slots.get(number);
    if (held.has(number) || (known && !unused.delete(known))) continue;
    const slot = slotAt(slots, BY_NUMBER, number);
    placeTask(contextAt(ctx, slot), slot, draft);
    added.push(slot);
  }
  for (const slot of unused) discard(ctx, slot, draft);
  return () => ranked ?? [...live(), ...added];
}

/**
 * Sorts the available slots first if the service has `skep.min-available`, so that a scale-down keeps them even at the
 * cost of an even spread.
 */
function keptFirst({ service, available }: ServiceContext, slots: Slot[]): Slot[] {
  if (!service.spec?.minAvailable) return slots;
  const rank = ({ slot }: Slot): number => Number(!available().has(slot));
  return slots.sort((a, b) => rank(a) - rank(b));
}

/** Whether the service has the right number of slots. A quick check for the common case. */
export function isAtScale({ slots, others }: ServiceSlots, replicas: number): boolean {
  if (slots.size !== replicas) return false;
  for (const { wanted } of others) if (wanted.length === 0) return false;
  return true;
}

/**
 * Whether `slot` counts towards the replicas: it has a task that should run, its service was stopped and has been
 * started again, or its last task must not be restarted. During a rollback that last task has to be complete, so that
 * the slot is filled again.
 */
function holdsPlace(slot: Slot, service: Service): boolean {
  if (slot.wanted.length > 0 || awaitsStart(slot, service)) return true;
  const newest = newestTask(slot);
  if (!newest || newest.desiredState >= TaskState.REMOVE) return false;
  if (service.updateStatus?.state === UpdateStatusState.ROLLBACK_STARTED)
    return endedAsMeant(newest, service);
  return !mayRestart(newest, service);
}

/**
 * Sorts `slots`, those to keep longest first. Slots are ranked by their ordinal among the slots on the same node,
 * so that crowded nodes lose tasks first. Slots with several tasks or without a node rank last. Among equal ranks,
 * running slots come first, then low numbers.
 */
export function bySeniority(slots: readonly Slot[]): Slot[] {
  const sorted = slots
    .map((slot) => ({ slot, running: slot.wanted.some(isAvailable) }))
    .sort((a, b) => Number(b.running) - Number(a.running) || a.slot.slot - b.slot.slot);
  const perNode = new Map<string, number>();
  const ranked = sorted.map(({ slot }) => {
    const [task, ...others] = slot.wanted;
    if (!task || others.length > 0 || task.nodeId === "") return { slot, ordinal: Infinity };
    const ordinal = (perNode.get(task.nodeId) ?? 0) + 1;
    perNode.set(task.nodeId, ordinal);
    return { slot, ordinal };
  });
  // Infinity − Infinity is NaN. Equal ranks keep their order.
  ranked.sort((a, b) => (a.ordinal === b.ordinal ? 0 : a.ordinal - b.ordinal));
  return ranked.map(({ slot }) => slot);
}

/** Permanently ends all tasks of a slot. The reaper removes them when they have stopped. */
function discard(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  for (const task of [...slot.wanted, ...slot.past]) {
    if (draft.full) return;
    giveUp(ctx, slot, task, draft, TaskState.REMOVE);
  }
}
