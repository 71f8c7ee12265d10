import {
  originWaitingForDependency,
  waitsForDependency,
  needsNodeToStart,
  originAfterPreflight,
  releasedOrigin,
  replacementPhase,
} from "../../../model/replacement-phase.ts";
import { decide } from "../../../model/stop-rule.ts";
import { createdAt, hasEnded, isProvisional, stateOf } from "../../../model/task-state.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { newTask } from "./new-task.ts";
import { mayStartAt } from "./restart-policy.ts";
import { goalOf, isOccupied, type ServiceContext } from "./service-context.ts";
import type { Slot } from "./slot.ts";
import { noteWait, OLD_TASK_WAIT_MS, predecessorIn } from "./stops.ts";

/**
 * How often a waiting task polls the tasks of other services that may still write to its storage. Their events do not
 * trigger a plan for its own service.
 */
const OTHER_WRITERS_CHECK_MS = 250;

/**
 * Starts prepared tasks (desired state READY) when the stop rule (model/stop-rule.ts) allows it. A waiting task says
 * what it waits for.
 */
export function planStarts(ctx: ServiceContext, slots: Iterable<Slot>, draft: Draft): void {
  for (const slot of slots) {
    for (const task of slot.wanted) {
      if (task.desiredState !== TaskState.READY || hasEnded(task)) continue;
      if (draft.full) return;
      // A task that may be preempting is not marked as waiting for a dependency. With that mark it would stop
      // preempting, and so never get the node that it needs to start.
      if (ctx.dependencyWait !== "" && !mayPreempt(ctx, task) && !isMarkedWaiting(ctx, task))
        draft.replace(slot, task, {
          ...task,
          origin: originWaitingForDependency(task.origin, ctx.dependencyWait),
        });
      else planStart(ctx, slot, task, draft);
    }
  }
}

/**
 * Whether the task already records the current dependency wait. After {@link releaseToPreempt}, it has the reason but
 * not the `held` flag, which marks a task as waiting for a dependency.
 */
function isMarkedWaiting(ctx: ServiceContext, task: Task): boolean {
  return task.origin?.reason.includes(ctx.dependencyWait) === true && waitsForDependency(task);
}

/** Whether the scheduler would displace other tasks to give this one a node. */
function mayPreempt(ctx: ServiceContext, task: Task): boolean {
  const phase = replacementPhase(task);
  return phase === "preparing" && task.nodeId === "" && Boolean(ctx.service.spec?.priority);
}

/**
 * Clears the `held` flag once the dependencies are met. The scheduler preempts nothing for a task with that flag, so a
 * task that needs a node to start would wait forever.
 */
function releaseToPreempt(ctx: ServiceContext, slot: Slot, task: Task, draft: Draft): Task {
  if (ctx.dependencyWait !== "" || !waitsForDependency(task) || !mayPreempt(ctx, task)) return task;
  const released = { ...task, origin: releasedOrigin({ ...task.origin }) };
  draft.replace(slot, task, released);
  return released;
}

function planStart(ctx: ServiceContext, slot: Slot, waiting: Task, draft: Draft): void {
  const task = releaseToPreempt(ctx, slot, waiting, draft);
  const others = [...slot.past, ...slot.wanted].filter((other) => other !== task);
  const outOfTimeAt = ctx.timeline.at(createdAt(task, ctx.now)) + OLD_TASK_WAIT_MS;
  const isOutOfTime = ctx.now >= outOfTimeAt;
  const decision = decide(ctx, { kind: "start", task, others, isOutOfTime });
  if (decision.isAllowed) return start(ctx, slot, task, draft);
  if (ctx.isDelayed(task)) draft.wake(mayStartAt(task, ctx));
  if (ctx.otherWriters(task).length > 0) draft.wake(ctx.now + OTHER_WRITERS_CHECK_MS);
  if (isOccupied(ctx, slot) && !isOutOfTime) draft.wake(outOfTimeAt);
  // While the predecessor is still wanted, the plan that tries to stop it records why this task waits.
  if (predecessorIn(slot)) return;
  if (decision.rule !== "one-writer" || !isOutOfTime) return noteWait(slot, task, decision, draft);
  // No timer is needed: the end of the predecessor triggers a plan.
  const { reason } = decision;
  if (task.origin?.reason === reason) return;
  const origin = releasedOrigin({ ...task.origin, reason, waitsFor: "" });
  draft.replace(slot, task, { ...task, origin });
}

function start(ctx: ServiceContext, slot: Slot, task: Task, draft: Draft): void {
  const origin = task.origin?.waitsFor ? { ...task.origin, waitsFor: "" } : task.origin;
  const isWithoutRoom = replacementPhase(task) === "preflight without room";
  const awaitsNode = task.nodeId === "" && needsNodeToStart(task);
  if (awaitsNode || (isWithoutRoom && stateOf(task) !== TaskState.READY)) {
    if (origin !== task.origin) draft.replace(slot, task, { ...task, origin });
    return draft.awaitRunning();
  }
  if (!isWithoutRoom)
    return draft.replace(slot, task, { ...task, origin, desiredState: goalOf(ctx) });
  // This is a preflight task: one with a priority, which was assigned to a full node only to show that it can be
  // prepared. It has its image and may start, but has no room. Replace it with a task that preempts others, and gets
  // their room when they have stopped.
  const { volumeNodeId, volumeWait, traceparent } = task;
  // The preempting task needs a node before it starts if it has writable storage, or is provisional (it replaces a task
  // on a lost node only if it runs before that node is back).
  const state =
    isProvisional(task) || storageOf(task.spec).isWritable ? TaskState.READY : goalOf(ctx);
  const preempting = newTask(ctx, slot, state, originAfterPreflight(origin));
  draft.end(slot, task, TaskState.REMOVE);
  draft.create(slot, { ...preempting, volumeNodeId, volumeWait, traceparent });
}
