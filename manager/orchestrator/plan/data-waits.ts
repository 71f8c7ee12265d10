import { endOfWait } from "../../../model/end-of-wait.ts";
import { createdAt, stateOf, stateSince } from "../../../model/task-state.ts";
import { NodeState, TaskState, type Node, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { isOccupied, placeTask, type ServiceContext } from "./service-context.ts";
import { DATA_NODE_WAIT_MS, isSticky, waitsFor } from "./slot-data.ts";
import type { Slot } from "./slot.ts";

/** Whether the task waits for the node with its slot's data. */
function awaitsDataNode({ nodeId, volumeNodeId }: Task): boolean {
  return nodeId === "" && volumeNodeId !== "";
}

/**
 * Replaces a task that waits in vain for the node with its data by one that may run anywhere: the node is drained, has
 * been away for too long, or has no room.
 */
export function endDataWait(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  const task = slot.wanted.find(awaitsDataNode);
  // The scheduler ignores a binding to a node that was removed.
  const host = task && ctx.node(task.volumeNodeId);
  if (!task || !host || isSticky(ctx.service)) return;
  if (waitsFor(ctx, host)) {
    const until = refusedUntil(ctx, slot, task, host);
    if (ctx.now < until) return draft.wake(until);
  }
  draft.end(slot, task, TaskState.REMOVE);
  placeTask(ctx, slot, draft, task.origin, true);
}

/** When the task will have been refused by the node for long enough, or else when to look again. */
function refusedUntil(ctx: ServiceContext, slot: Slot, task: Task, { status }: Node): number {
  const isRefused = stateOf(task) === TaskState.PENDING && task.status?.err !== "";
  const mayOpen = task.blockedByPredecessor || isOccupied(ctx, slot);
  if (status?.state !== NodeState.READY || !isRefused || mayOpen)
    return ctx.now + DATA_NODE_WAIT_MS;
  const since = Math.max(createdAt(task, ctx.now), status.sinceMs, ...slot.past.map(stateSince));
  return endOfWait(since, DATA_NODE_WAIT_MS, ctx.now);
}
