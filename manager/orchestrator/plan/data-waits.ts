import { missingSources } from "../../../model/data/bind-sources.ts";
import { conditionsOf, refusingConditions } from "../../../model/conditions.ts";
import { bindTask, staysWithImageData, type BoundTask } from "../../../model/data/binding.ts";
import { goesByRecords } from "../../../model/data/locator.ts";
import { dataNodeBefore, directoriesBefore, isBound } from "../../../model/data/task-notes.ts";
import { isSticky, mayReturnTo, staysWithData } from "../../../model/data/volume-policy.ts";
import { graceOf, gracesOf } from "../../../model/graces.ts";
import { isBlocked } from "../../../model/replacement-phase.ts";
import {
  createdAt,
  hasEnded,
  isSchedulable,
  isProvisional,
  stateOf,
  stateSince,
} from "../../../model/task-state.ts";
import { hasLocalVolume, storageOf } from "../../../model/data/task-storage.ts";
import { PREEMPTION } from "../../../model/wait-reason.ts";
import {
  NodeState,
  TaskState,
  VolumeWait,
  type Node,
  type Task,
} from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import {
  DATA_NODE_WAIT_MS,
  historyOf,
  isOccupied,
  placeTask,
  type ServiceContext,
} from "./service-context.ts";
import type { Slot } from "./slot.ts";

function bindingNow(ctx: ServiceContext, slot: Slot): BoundTask {
  return bindTask(ctx, historyOf(ctx, slot), { slot: slot.slot, mayLeave: false, isRestart: true });
}

/**
 * Replaces a task that cannot get to its data: the volume records name another node than the task is bound to, or the
 * node is drained, has been unreachable for too long, or has no room.
 */
export function endDataWait(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const task = slot.wanted.find((one) => one.nodeId === "" && isBound(one));
  if (!task) return;
  const replace = (mayLeave: boolean): void => {
    draft.end(slot, task, TaskState.REMOVE);
    placeTask(ctx, slot, draft, task.origin, mayLeave);
  };
  const tasks = historyOf(ctx, slot);
  const hasDirectories = storageOf(ctx.service.spec?.task).directories.length > 0;
  const imageVolumes = ctx.locator.imageVolumesAt(slot.slot, tasks);
  const mayHaveChanged =
    hasDirectories ||
    imageVolumes.copy !== undefined ||
    task.volumeWait !== VolumeWait.NONE ||
    !ctx.node(task.volumeNodeId);
  if (goesByRecords(ctx.service, tasks) || (mayHaveChanged && !hasLocalVolume(task.spec))) {
    const { volumeNodeId, volumeWait } = bindingNow(ctx, slot);
    if (volumeNodeId !== task.volumeNodeId || volumeWait !== task.volumeWait) return replace(false);
  }
  const host = ctx.node(task.volumeNodeId);
  // Files in another replica's image volumes (those that its image declares with `VOLUME`) do not bind this replica to
  // the node.
  const hasOthers = isSticky(ctx.service) || storageOf(ctx.service.spec?.task).kind === "node";
  const stays = staysWithImageData(ctx, imageVolumes) || (hasOthers && staysWithData(ctx));
  // If the node that the task is bound to was removed, the scheduler decides whether the task may run elsewhere.
  if (!host || stays) return draft.wake(ctx.now + DATA_NODE_WAIT_MS);
  const until = mayReturnTo(ctx, host) ? refusedUntil(ctx, slot, task, host) : ctx.now;
  if (ctx.now < until) return draft.wake(until);
  replace(true);
}

/**
 * Replaces a task that was going to start without its data and has not started yet, if the node with the data has
 * changed since and can take it again.
 */
export function returnToData(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const task = slot.wanted.find(
    (one) => one.desiredState === TaskState.READY && dataNodeBefore(one) && !isProvisional(one),
  );
  const host = task && ctx.node(dataNodeBefore(task));
  if (!task || !host || task.volumeNodeId !== "" || task.nodeId === host.id) return;
  if (!isSchedulable(host) || refusingConditions(host, task.spec).length > 0) return;
  // Retry only if the node has changed since the task was created. A change time in the future comes from a clock that
  // was ahead, and would count as a change for every new task.
  const changedAtMs = host.meta?.updatedAtMs ?? 0;
  if (changedAtMs <= createdAt(task, ctx.now) || changedAtMs > ctx.now) return;
  if (bindingNow(ctx, slot).volumeNodeId !== host.id) return;
  draft.end(slot, task, TaskState.REMOVE);
  placeTask(ctx, slot, draft, task.origin);
}

/**
 * Replaces a successor that was prepared on another node while the replica's image volumes were empty, if they have
 * files now. A program such as Redis saves when it stops, and the stop rule (model/stop-rule.ts) starts no successor
 * before the node has reported that stop.
 */
export function returnToImageData(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const task = slot.wanted.find((one) => one.desiredState === TaskState.READY && !hasEnded(one));
  if (!task || slot.slot === 0 || task.volumeWait !== VolumeWait.NONE) return;
  const imageVolumes = ctx.locator.imageVolumesAt(slot.slot, historyOf(ctx, slot));
  const nodeId = task.nodeId || task.volumeNodeId;
  if (!staysWithImageData(ctx, imageVolumes) || nodeId === imageVolumes.copy?.nodeId) return;
  const { volumeNodeId, volumeWait } = bindingNow(ctx, slot);
  if (volumeNodeId === task.volumeNodeId && volumeWait === task.volumeWait) return;
  draft.end(slot, task, TaskState.REMOVE);
  placeTask(ctx, slot, draft, task.origin);
}

/**
 * When the task may give up waiting for `host`, the node with its data, which has refused it. While the task must keep
 * waiting, returns the time of the next check.
 */
function refusedUntil(ctx: ServiceContext, slot: Slot, task: Task, host: Node): number {
  const { status } = host;
  const isRefused = stateOf(task) === TaskState.PENDING && task.status?.err !== "";
  // The containers of a hung engine still run. One of them, such as that of a removed service, may be writing to the
  // data.
  const isHung = conditionsOf(host).some(({ reason }) => reason === "engine-hung");
  const isPreempting = task.status?.refusingFilter === PREEMPTION;
  const mayOpen = isBlocked(task) || isPreempting || isOccupied(ctx, slot) || isHung;
  if (status?.state !== NodeState.READY || !isRefused || mayOpen)
    return ctx.now + DATA_NODE_WAIT_MS;
  const isUnhealthy = refusingConditions(host, task.spec).length > 0;
  // A task leaves its bind-mounted directory behind only if the node fails. Nor does it leave its data because a bind
  // source is missing: the user may have forgotten to copy that file to the node.
  const isKept =
    directoriesBefore(task) !== undefined ||
    missingSources(task.spec, host, ctx.volumes).some(({ isUnmounted }) => !isUnmounted);
  if (isKept && !isUnhealthy) return ctx.now + DATA_NODE_WAIT_MS;
  const changes = [createdAt(task, ctx.now), status.sinceMs, ...slot.past.map(stateSince)];
  const graceMs = isUnhealthy ? graceOf({ ...ctx, spec: task.spec }, gracesOf(ctx.cluster)) : 0;
  const waitMs = Math.max(DATA_NODE_WAIT_MS, graceMs, ctx.evictionDelays().get(host.id) ?? 0);
  const until = Math.max(...changes.map((atMs) => ctx.timeline.deadline(atMs, waitMs)));
  return Math.min(until, ctx.now + DATA_NODE_WAIT_MS);
}
