import { missingSources } from "../../../model/data/bind-sources.ts";
import { conditionsOf, refusingConditions } from "../../../model/conditions.ts";
import { graceOf, gracesOf } from "../../../model/graces.ts";
import { isBlocked } from "../../../model/replacement-phase.ts";
import {
  createdAt,
  isSchedulable,
  isStandIn,
  stateOf,
  stateSince,
} from "../../../model/task-state.ts";
import { hasLocalVolume, storageOf } from "../../../model/data/task-storage.ts";
import { staysWithData, waitsFor } from "../../../model/data/volume-binding.ts";
import { PREEMPTION } from "../../../model/wait-reason.ts";
import {
  NodeState,
  TaskState,
  VolumeWait,
  type Node,
  type Task,
} from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { historyOf, isOccupied, placeTask, type ServiceContext } from "./service-context.ts";
import { bindingOf, DATA_NODE_WAIT_MS, goesByRecords } from "./slot-data.ts";
import type { Slot } from "./slot.ts";

function awaitsData({ nodeId, volumeNodeId, volumeWait }: Task): boolean {
  return nodeId === "" && (volumeNodeId !== "" || volumeWait !== VolumeWait.NONE);
}

/**
 * Replaces a task that cannot get to its data: the records now name another node, or the node is drained, has been
 * unreachable for too long, or has no room.
 */
export function endDataWait(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const task = slot.wanted.find(awaitsData);
  if (!task) return;
  const replace = (mayLeave: boolean): void => {
    draft.end(slot, task, TaskState.REMOVE);
    placeTask(ctx, slot, draft, task.origin, mayLeave);
  };
  const tasks = historyOf(ctx, slot);
  const hasDirectories = storageOf(ctx.service.spec?.task).directories.length > 0;
  if (goesByRecords(ctx, tasks) || (hasDirectories && !hasLocalVolume(task.spec))) {
    const { volumeNodeId, volumeWait } = bindingOf(ctx, tasks, {
      slot: slot.slot,
      mayLeave: false,
      isRestart: true,
    });
    if (volumeNodeId !== task.volumeNodeId || volumeWait !== task.volumeWait) return replace(false);
  }
  const host = ctx.node(task.volumeNodeId);
  // The scheduler ignores a binding to a node that was removed.
  if (!host || staysWithData(ctx)) return draft.wake(ctx.now + DATA_NODE_WAIT_MS);
  const until = waitsFor(ctx, host) ? refusedUntil(ctx, slot, task, host) : ctx.now;
  if (ctx.now < until) return draft.wake(until);
  replace(true);
}

/** The node with the volumes that a task may leave behind, or with its directories; empty if there is none. */
function dataNodeOf(task: Task | undefined): string {
  return (task?.origin?.leftVolumes ?? task?.origin?.writtenNodes.at(-1))?.nodeId ?? "";
}

/**
 * Replaces a task that was going to start without its data and has not started yet, if the node with the data has
 * changed since and can take it again.
 */
export function returnToData(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const task = slot.wanted.find(
    (one) => one.desiredState === TaskState.READY && dataNodeOf(one) && !isStandIn(one),
  );
  const host = ctx.node(dataNodeOf(task));
  if (!task || !host || task.volumeNodeId !== "" || task.nodeId === host.id) return;
  if (!isSchedulable(host) || refusingConditions(host, task.spec).length > 0) return;
  if ((host.meta?.updatedAtMs ?? 0) <= createdAt(task, ctx.now)) return;
  const successor = { slot: slot.slot, mayLeave: false, isRestart: true };
  if (bindingOf(ctx, historyOf(ctx, slot), successor).volumeNodeId !== host.id) return;
  draft.end(slot, task, TaskState.REMOVE);
  placeTask(ctx, slot, draft, task.origin);
}

/** When the node will have refused the task for long enough, or otherwise when to check again. */
function refusedUntil(ctx: ServiceContext, slot: Slot, task: Task, host: Node): number {
  const { status } = host;
  const isRefused = stateOf(task) === TaskState.PENDING && task.status?.err !== "";
  // A hung engine's containers still run, and one that belongs to a removed service may be writing to the data.
  const isHung = conditionsOf(host).some(({ reason }) => reason === "engine-hung");
  const isPreempting = task.status?.refusingFilter === PREEMPTION;
  const mayOpen = isBlocked(task) || isPreempting || isOccupied(ctx, slot) || isHung;
  if (status?.state !== NodeState.READY || !isRefused || mayOpen)
    return ctx.now + DATA_NODE_WAIT_MS;
  const isUnhealthy = refusingConditions(host, task.spec).length > 0;
  // A directory is left only if its node fails. No data is left for a file that a user has forgotten to copy.
  const isKept =
    (task.origin?.writtenNodes.length ?? 0) > 0 ||
    missingSources(task.spec, host, ctx.volumes).some(({ isUnmounted }) => !isUnmounted);
  if (isKept && !isUnhealthy) return ctx.now + DATA_NODE_WAIT_MS;
  const changes = [createdAt(task, ctx.now), status.sinceMs, ...slot.past.map(stateSince)];
  const graceMs = isUnhealthy ? graceOf({ ...ctx, spec: task.spec }, gracesOf(ctx.cluster)) : 0;
  const waitMs = Math.max(DATA_NODE_WAIT_MS, graceMs, ctx.engineHolds().get(host.id) ?? 0);
  const until = Math.max(...changes.map((atMs) => ctx.timeline.deadline(atMs, waitMs)));
  return Math.min(until, ctx.now + DATA_NODE_WAIT_MS);
}
