import type { Timeline } from "../../../lib/timeline.ts";
import { engineHolds } from "../../../model/conditions.ts";
import { gracesOf, isGivenUp } from "../../../model/graces.ts";
import { awaitsSteps, hasPassed } from "../../../model/pre-start.ts";
import { hasData } from "../../../model/task-data.ts";
import {
  endedByItself,
  isLost,
  isShuttingDown,
  isStandIn,
  isVacated,
  stateOf,
  isWanted,
} from "../../../model/task-state.ts";
import { dirtyTest, type IsDirty, asksTheSame } from "../../../model/up-to-date.ts";
import { staysWithData } from "../../../model/volume-binding.ts";
import { Locator } from "../../../model/volume-location.ts";
import { make } from "../../../proto/codec.ts";
import {
  TaskState,
  VolumeWait,
  type Service,
  type Task,
  type TaskOrigin,
} from "../../../proto/generated.ts";
import { slotKey } from "../../store/schema.ts";
import type { StoreView } from "../../store/tables.ts";
import { volumeLookupOf } from "../../store/volume-lookup.ts";
import { heldBy } from "./dependencies.ts";
import type { Draft } from "./draft.ts";
import { newTask, type TaskSource } from "./new-task.ts";
import { isJob } from "../../../model/workload.ts";
import { lastGood, withPreviousSpec } from "./release.ts";
import { newestTask, type Slot } from "./slot.ts";
import { bindingOf, DATA_NODE_WAIT_MS, sharedWaitEnd, type VolumeContext } from "./slot-data.ts";
import { isForSpec } from "./update-origin.ts";

/** The inputs of a plan for one service, apart from its tasks. */
export interface ServiceContext extends TaskSource, VolumeContext {
  /** The stored tasks of a slot by its number, from all runs of a job. */
  readonly storedIn: (slot: number) => Iterable<Task>;
  readonly isDirty: IsDirty;
  /** See {@link engineHolds}. */
  readonly engineHolds: () => ReadonlyMap<string, number>;
  /** Why no task of the service may start yet; empty if they may. */
  readonly held: string;
  /** Why the store would refuse the given state of the service; empty if it would not. */
  readonly refusal: (service: Service) => string;
  /** The context for slots that a release in steps has not reached, or that wait for init steps; undefined if there are none. */
  readonly heldBack: ServiceContext | undefined;
}

/** The context of a plan for `service` on `view`. */
export function contextOf(
  service: Service,
  view: StoreView,
  now: number,
  timeline: Timeline,
): ServiceContext {
  const node = (id: string) => view.node.get(id);
  const [cluster] = view.cluster.all();
  const graces = gracesOf(cluster);
  const held = heldBy(service, view);
  const refusal = (wanted: Service) => view.refusal("service", wanted)?.message ?? "";
  const volumes = volumeLookupOf(view);
  let holds: ReadonlyMap<string, number> | undefined;
  const about = (one: Service, heldBack?: ServiceContext): ServiceContext => ({
    service: one,
    cluster,
    now,
    timeline,
    node,
    isGivenUp: (nodeId, spec) => isGivenUp(node(nodeId), { service: one, spec }, graces),
    volumes,
    locator: new Locator(one, volumes),
    storedIn: (slot) => view.task.by("slot", slotKey({ serviceId: one.id, slot, nodeId: "" })),
    isDirty: dirtyTest(one, node),
    engineHolds: () => (holds ??= engineHolds(view.node.all())),
    held,
    refusal,
    heldBack,
  });
  const waits = awaitsSteps(service);
  const before = waits ? lastPassed(service, view) : lastGood(service);
  const ctx = about(
    service,
    before && hasPassed(service, before.spec?.task) ? about(before) : undefined,
  );
  return waits ? { ...ctx, held: held || "held until its init steps have succeeded" } : ctx;
}

/** While init steps hold a spec back, tasks that serve are replaced by tasks of the previous one. */
function lastPassed(service: Service, view: StoreView): Service | undefined {
  const { spec, previousSpec } = service;
  if (!spec || !previousSpec || asksTheSame(previousSpec, spec)) return undefined;
  for (const task of view.task.by("service", service.id))
    if (isWanted(task) && hasPassed(service, task.spec)) return withPreviousSpec(service);
  return undefined;
}

/**
 * The context that applies to `slot`: while a release in steps has not reached it, the one with the last good
 * specification.
 */
export function contextAt(ctx: ServiceContext, slot: Slot): ServiceContext {
  return ctx.heldBack && !isReached(ctx, slot) ? ctx.heldBack : ctx;
}

/**
 * Whether the slot has a task of the current specification, or had one that failed. If its task was shut down, for
 * example by a drain, another slot may have taken its place in the share.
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
 * Whether `task` runs on a node that is drained or shuts down, and may stay until its successor runs. Tasks of jobs may
 * not stay: their work would be done twice.
 */
export function isLeaving(ctx: ServiceContext, task: Task): boolean {
  const { service, node } = ctx;
  if (task.nodeId === "" || isJob(service.spec) || stateOf(task) !== TaskState.RUNNING)
    return false;
  // Sticky volumes bind the successor to the same node, so there is nothing to wait for.
  if (staysWithData(ctx)) return false;
  const host = node(task.nodeId);
  if (isShuttingDown(host) && hasData(task.spec)) return false;
  return isVacated(host) && !isLost(host);
}

/** Whether `task` may still be running somewhere, or start, although it should not. */
export function mayStillRun(ctx: ServiceContext, task: Task): boolean {
  const state = stateOf(task);
  if (state < TaskState.ASSIGNED || state > TaskState.RUNNING) return false;
  return !isAbandoned(ctx, task);
}

/** Whether the swarm has stopped waiting for the task's node. Draining a down node abandons it. */
export function isAbandoned(ctx: ServiceContext, { nodeId, spec }: Task): boolean {
  const host = ctx.node(nodeId);
  return isLost(host) && (isVacated(host) || ctx.isGivenUp(nodeId, spec));
}

/** Whether an earlier task of `slot` may still be running. */
export function isOccupied(ctx: ServiceContext, slot: Slot): boolean {
  return slot.past.some((task) => mayStillRun(ctx, task));
}

/**
 * The task that ran in `slot` when its node was lost, if a stand-in is replacing it. It stays wanted until the stand-in
 * runs, because a task that was told to stop can never resume.
 */
export function originalIn(ctx: ServiceContext, slot: Slot): Task | undefined {
  const [task, other] = slot.wanted.filter((one) => !isStandIn(one));
  if (!task || other || slot.slot === 0 || stateOf(task) !== TaskState.RUNNING) return undefined;
  const host = ctx.node(task.nodeId);
  // Without an absence record, the node was evicted, or an older manager could not store a stand-in either.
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
 * Creates a task in `slot`. It is only prepared (desired state READY) while something prevents its start: the delay of
 * its origin, its predecessor, or the dependencies of the service.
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
  const { volumeNodeId, leftVolumes, volumeWait } = bindingOf(ctx, historyOf(ctx, slot), {
    slot: slot.slot,
    mayLeave,
    isRestart,
  });
  const standsInFor = originalIn(ctx, slot)?.id ?? "";
  const isPlain = given === null && leftVolumes === null && standsInFor === "";
  const origin = isPlain ? null : make("TaskOrigin", { ...given, standsInFor, leftVolumes });
  const waits =
    (origin?.notBeforeMs ?? 0) > ctx.now ||
    ctx.held !== "" ||
    standsInFor !== "" ||
    isOccupied(ctx, slot);
  const desired = waits ? TaskState.READY : goalOf(ctx);
  const task = newTask(ctx, slot, desired, ctx.held === "" ? origin : heldOrigin(ctx, origin));
  const traceparent = isRestart ? "" : traceparentOf(ctx.service);
  draft.create(slot, { ...task, volumeNodeId, volumeWait, traceparent });
  if (standsInFor !== "") draft.awaitRunning();
  // No event signals that the node has no room.
  if (volumeNodeId !== "" || volumeWait !== VolumeWait.NONE)
    draft.wake(ctx.now + DATA_NODE_WAIT_MS);
  if (volumeWait === VolumeWait.SHARED) draft.wake(sharedWaitEnd(ctx));
}

/** The traceparent of the latest change. Scheduled runs are not part of that trace. */
function traceparentOf({ spec, traceparent }: Service): string {
  return spec?.schedule ? "" : traceparent;
}

/** The origin of a task that waits for the dependencies of its service, with them as the reason. */
export function heldOrigin({ held }: ServiceContext, origin: TaskOrigin | null): TaskOrigin {
  if (origin?.reason.includes(held)) return origin;
  const reason = origin?.reason ? `${origin.reason}; ${held}` : held;
  return make("TaskOrigin", { ...origin, reason, held: true });
}
