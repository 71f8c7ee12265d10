import type { Timeline } from "../../../lib/timeline.ts";
import {
  originWaitingForDependency,
  needsNodeToStart,
  newOrigin,
} from "../../../model/replacement-phase.ts";
import { bindTask, NO_NOTES, type BindingContext } from "../../../model/data/binding.ts";
import { Locator } from "../../../model/data/locator.ts";
import { evictionDelays } from "../../../model/conditions.ts";
import { isBound } from "../../../model/data/task-notes.ts";
import { unmetDependencies, type Unmet } from "../../../model/dependencies.ts";
import { awaitsSteps, hasPassed } from "../../../model/pre-start.ts";
import { reservationOf } from "../../../model/reservation.ts";
import { decide, isAbandoned, mayStillRun, mustLeaveNode } from "../../../model/stop-rule.ts";
import {
  endedByItself,
  isLost,
  isProvisional,
  isVacated,
  stateOf,
  isWanted,
} from "../../../model/task-state.ts";
import { dirtyTest, type IsDirty, asksTheSame } from "../../../model/up-to-date.ts";
import { isHalted, updateOptions } from "../../../model/update-options.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import {
  TaskState,
  UpdateStatusState,
  type Service,
  type Task,
  type TaskOrigin,
} from "../../../proto/generated.ts";
import { ruleContextOf, type StoredRuleContext } from "../../store/rule-context.ts";
import { slotKey } from "../../store/schema.ts";
import type { StoreView } from "../../store/tables.ts";
import { dependencyWaitText } from "./dependencies.ts";
import type { Draft } from "./draft.ts";
import { newTask, type TaskSource } from "./new-task.ts";
import { isJob } from "../../../model/workload.ts";
import { lastGood, withPreviousSpec } from "./release.ts";
import { mayStartAt } from "./restart-policy.ts";
import { newestTask, type Slot } from "./slot.ts";
import { isForSpec } from "./update-origin.ts";
import { precedesStart } from "../../../model/stopped.ts";
import { refusalOfServices } from "../../store/service-guards.ts";

/** How long a task waits for room on the node with its data, while that node is up. */
export const DATA_NODE_WAIT_MS = 30_000;

/** The inputs of a plan for one service, apart from its tasks. */
export interface ServiceContext extends TaskSource, BindingContext, StoredRuleContext {
  /** Stored times must be compared with `now` through this timeline. */
  readonly timeline: Timeline;
  /** The stored tasks of a slot by its number, from all runs of a job. */
  readonly storedIn: (slot: number) => Iterable<Task>;
  readonly isDirty: IsDirty;
  /**
   * By node id, how long the eviction rate limit delays replacing the tasks of each node with a failed engine,
   * milliseconds.
   */
  readonly evictionDelays: () => ReadonlyMap<string, number>;
  /** The service's unmet dependencies. `dependencyWait` describes the first of them. */
  readonly unmet: readonly Unmet[];
  /**
   * Why the store would refuse the given state of the service, such as a site that it would leave without its password
   * or IP allowlist; empty if neither.
   */
  readonly refusal: (service: Service) => string;
  /** The context for slots that keep the previous spec until the update reaches them; undefined if there are none. */
  readonly previousSpecContext: ServiceContext | undefined;
}

export function contextOf(
  service: Service,
  view: StoreView,
  now: number,
  timeline: Timeline,
): ServiceContext {
  // The contexts of the current and the previous spec share one count of the available slots.
  const { available, hasUnconfirmed, noteDown } = ruleContextOf(service, view, now);
  let holds: ReadonlyMap<string, number> | undefined;
  const about = (one: Service): ServiceContext => {
    const rule = ruleContextOf(one, view);
    const unmet =
      one === service ? unmetDependencies(one, view) : unmetDependencies(one, view, true);
    return {
      ...rule,
      available,
      hasUnconfirmed,
      noteDown,
      now,
      timeline,
      locator: new Locator(one, rule.volumes),
      tasksOf: (serviceId) => view.task.by("service", serviceId),
      storedIn: (slot) => view.task.by("slot", slotKey({ serviceId: one.id, slot, nodeId: "" })),
      isDirty: dirtyTest(one, rule.node),
      isDelayed: (task) => mayStartAt(task, { service: one, now, timeline }) > now,
      evictionDelays: () => (holds ??= evictionDelays(view.node.all())),
      unmet,
      dependencyWait: dependencyWaitText(unmet),
      refusal: (wanted) =>
        (
          view.refusal("service", wanted) ??
          refusalOfServices(view, new Map([[wanted.id, wanted]]), { isRollback: true })
        )?.message ?? "",
      previousSpecContext: undefined,
    };
  };
  const ctx = about(service);
  const waits = awaitsSteps(service);
  const before = (waits ? undefined : lastGood(service)) ?? stillServing(ctx, view);
  return {
    ...ctx,
    dependencyWait: ctx.dependencyWait || (waits ? "held until its init steps have succeeded" : ""),
    previousSpecContext:
      before && hasPassed(service, before.spec?.task) ? about(before) : undefined,
  };
}

/**
 * Whether the current spec is unproven: it waits for an init step or a dependency, its update tries one task first and
 * is not over, or its update has failed.
 */
function isUnproven({ service, unmet }: ServiceContext): boolean {
  if (awaitsSteps(service) || unmet.some(({ holdsRelease }) => holdsRelease)) return true;
  const state = service.updateStatus?.state;
  if (state === UpdateStatusState.PAUSED) return isHalted(service);
  const isAhead = state === undefined || state === UpdateStatusState.UPDATING;
  return isAhead && updateOptions(service).triesFirst;
}

/**
 * The service with its previous spec, while the current spec is unproven and tasks of the previous one remain. Their
 * successors keep the previous spec. Otherwise every crash or drain would move one more replica to a release that may
 * be broken.
 */
function stillServing(ctx: ServiceContext, view: StoreView): Service | undefined {
  const { service } = ctx;
  const { spec, previousSpec } = service;
  if (!spec || !previousSpec || isJob(spec) || !isUnproven(ctx)) return undefined;
  if (asksTheSame(previousSpec, spec)) return undefined;
  // After a failed update, a slot whose new task never started returns to the previous spec too: see `cancelUpdate`.
  const mayGoBack = (task: Task): boolean => isHalted(service) && !hasStarted(task);
  // A paused update reaches no more slots, so after a stop and start of the service they come back with the previous
  // spec.
  const comesBack = (task: Task): boolean =>
    isHalted(service) && precedesStart(task, service) && ctx.isDirty(task);
  // Search the running tasks first, where an outdated one is usually found at once. The full index begins with
  // thousands of ended tasks.
  for (const index of ["running", "service"] as const)
    for (const task of view.task.by(index, service.id))
      if (isWanted(task) ? ctx.isDirty(task) || mayGoBack(task) : comesBack(task))
        return withPreviousSpec(service);
  return undefined;
}

/**
 * The context that applies to `slot`: that of the previous spec, if there is one and the update has not reached the
 * slot.
 */
export function contextAt(ctx: ServiceContext, slot: Slot): ServiceContext {
  return ctx.previousSpecContext && !isReached(ctx, slot) ? ctx.previousSpecContext : ctx;
}

/**
 * Whether the slot has a task of the current specification, or had one that failed. If its task was shut down, for
 * example by a drain, another slot may have taken its place among those that the update's current step allows to have
 * the new spec.
 */
function isReached({ isDirty }: ServiceContext, slot: Slot): boolean {
  if (slot.wanted.length > 0) return slot.wanted.some((task) => !isDirty(task));
  const last = newestTask(slot);
  return last !== undefined && endedByItself(last) && !isDirty(last);
}

/** The desired state of a task that may start: COMPLETE for jobs, otherwise RUNNING. */
export function goalOf({ service }: ServiceContext): TaskState {
  return isJob(service.spec) ? TaskState.COMPLETE : TaskState.RUNNING;
}

/**
 * Whether `task` runs on a node that it has to leave, and may stay until the stop rule (model/stop-rule.ts) lets it go.
 * Tasks of jobs may not stay: their work would be done twice.
 */
export function isLeaving(ctx: ServiceContext, task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING && isMisplaced(ctx, task);
}

/** Whether the plans have to take the task off its node, which is up. */
export function isMisplaced(ctx: ServiceContext, task: Task): boolean {
  const { service, node } = ctx;
  if (task.nodeId === "" || isJob(service.spec)) return false;
  const host = node(task.nodeId);
  if (isLost(host) || !mustLeaveNode(ctx, task)) return false;
  if (isVacated(host)) return true;
  // The node no longer meets the constraints. The constraint enforcer handles the task if the stop rule allows a
  // rejection, and the update handles it if it is outdated. Only the remaining tasks are moved like drained ones.
  return !ctx.isDirty(task) && !decide(ctx, { kind: "stop", cause: "rejection", task }).isAllowed;
}

/** Whether an earlier task of `slot` may still be running. */
export function isOccupied(ctx: ServiceContext, slot: Slot): boolean {
  return slot.past.some((task) => mayStillRun(ctx, task));
}

/**
 * The task that ran in `slot` when its node was lost, if it is to get a provisional replacement: one that takes over
 * only if it runs before that node is back. The task is not told to stop until then, because a task that was told to
 * stop can never resume.
 */
export function originalIn(ctx: ServiceContext, slot: Slot): Task | undefined {
  const [task, other] = slot.wanted.filter((one) => !isProvisional(one));
  if (!task || other || slot.slot === 0 || stateOf(task) !== TaskState.RUNNING) return undefined;
  const host = ctx.node(task.nodeId);
  // A node that is down without an absence record was evicted by a user, so its task cannot resume.
  return host?.status?.absence && !isVacated(host) && isAbandoned(ctx, task) ? task : undefined;
}

/** All tasks of the slot. A job's slot has only the tasks of the current run, so the earlier ones are added. */
export function historyOf(ctx: ServiceContext, slot: Slot): readonly Task[] {
  const tasks = [...slot.past, ...slot.wanted];
  if (!isJob(ctx.service.spec) || slot.slot === 0) return tasks;
  const ids = new Set(tasks.map(({ id }) => id));
  return [...[...ctx.storedIn(slot.slot)].filter(({ id }) => !ids.has(id)), ...tasks];
}

/**
 * Creates a task in `slot`. It is only prepared (desired state READY) while something prevents its start.
 * @param mayLeave whether it may run away from the node with the slot's data, even though that node is up
 */
export function placeTask(
  ctx: ServiceContext,
  slot: Slot,
  draft: Draft,
  given: TaskOrigin | null = null,
  mayLeave = false,
): void {
  const isRestart = !isForSpec(given);
  const successor = { slot: slot.slot, mayLeave, isRestart };
  const { notes, ...binding } = bindTask(ctx, historyOf(ctx, slot), successor);
  const standsInFor = originalIn(ctx, slot)?.id ?? "";
  const displaces = mayDisplace(ctx, slot);
  const isPlain = !given && notes === NO_NOTES && !standsInFor && !displaces;
  const fields = { ...given, ...notes, standsInFor, waitsFor: "" };
  const origin = isPlain ? null : newOrigin(fields, displaces);
  const task = {
    ...newTask(
      ctx,
      slot,
      TaskState.READY,
      ctx.dependencyWait === "" ? origin : originWaitingForDependency(origin, ctx.dependencyWait),
    ),
    ...binding,
    traceparent: isRestart ? "" : traceparentOf(ctx.service),
  };
  const awaitsNode = needsNodeToStart(task);
  draft.create(slot, awaitsNode ? task : startedIfAllowed(ctx, slot, task));
  if (awaitsNode) draft.awaitRunning();
  // A task that is bound to the node with its data needs a timer: no event signals that this node has no room.
  if (isBound(task)) draft.wake(ctx.now + DATA_NODE_WAIT_MS);
}

/** `task`, a new task for `slot`, with the desired state that starts it if the stop rule already allows the start. */
export function startedIfAllowed(ctx: ServiceContext, slot: Slot, task: Task): Task {
  const others = [...slot.past, ...slot.wanted];
  const { isAllowed } = decide(ctx, { kind: "start", task, others });
  return isAllowed ? { ...task, desiredState: goalOf(ctx) } : task;
}

/** Whether the scheduler would preempt other tasks for a task in `slot` that finds no room. */
function mayDisplace({ service: { spec } }: ServiceContext, { slot }: Slot): boolean {
  if (!spec?.priority || slot === 0 || spec.task?.placement?.scheduler) return false;
  return reservationOf({ spec: spec.task }) !== null;
}

/** The traceparent of the latest change. Scheduled runs are not part of that trace. */
function traceparentOf({ spec, traceparent }: Service): string {
  return spec?.schedule ? "" : traceparent;
}
