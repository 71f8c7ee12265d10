/**
 * The one rule for when a running task may stop, and when its successor may start (docs/decisions/0033-stop-rule.md).
 * Planners decide what they would like to happen. Whether it may happen now is decided only here.
 */
import {
  NodeState,
  TaskState,
  UpdateConfigOrder,
  VolumeWait,
  type Service,
  type Task,
} from "../proto/generated.ts";
import { storageAt } from "./data/bind-sources.ts";
import { oneServerFiles } from "./data/database-servers.ts";
import { nodeFits } from "./constraint.ts";
import { hasWaitPolicy, type DataContext } from "./data/volume-policy.ts";
import { hasPassed } from "./pre-start.ts";
import { isBlocked, isStoppingFirst, mayHaveStarted, takesNoRoom } from "./replacement-phase.ts";
import { slotCount } from "./scale.ts";
import {
  hostnameOf,
  isAvailable,
  isLost,
  isOff,
  isOnNode,
  isVacated,
  isWanted,
  serves,
  stateOf,
  stateSince,
  type NodeLookup,
} from "./task-state.ts";
import { storageOf } from "./data/task-storage.ts";
import { updateOptions } from "./update-options.ts";
import type { VolumeLookup } from "./data/volume-copies.ts";
import { isPerSlot } from "./data/volume-mounts.ts";
import { fileVolumesOf } from "./data/file-volumes.ts";
import { hasImageVolumes, hasImplicitVolumes } from "./data/image-volumes.ts";

export type StopCause =
  /** An update or a rollback replaces it. */
  | "update"
  /** Its node is drained, shuts down, or no longer meets its constraints. */
  | "drain"
  | "rebalance"
  | "preemption"
  /** Its volumes are moved, backed up or restored. */
  | "copy"
  /** The task is to be marked REJECTED, which makes it count as ended before its node has stopped it. */
  | "rejection"
  /** Not voluntary: a user has removed its slot, or the swarm has given up on its node. */
  | "loss";

export interface Stop {
  readonly kind: "stop";
  readonly cause: StopCause;
  readonly task: Task;
  /** @default none is created before the task has stopped */
  readonly successor?: Task | undefined;
  /** The earlier tasks of its slot. @default none */
  readonly earlier?: readonly Task[];
  /** The wait for the successor has timed out, so the task may stop without it. @default false */
  readonly isOutOfTime?: boolean;
  /** How many other tasks must be available, instead of the service's own limit. */
  readonly minimum?: number;
  /**
   * For an update: how many other slots are down, and the causes for those that the update did not take down itself.
   * @default none
   */
  readonly down?: { readonly size: number; readonly causes: ReadonlyMap<unknown, string> };
}

export interface Start {
  readonly kind: "start";
  readonly task: Task;
  /** The other tasks of its slot. */
  readonly others: readonly Task[];
  /** The wait for a predecessor that was told to stop has timed out. @default false */
  readonly isOutOfTime?: boolean;
}

/** A slot's number, or its node in a global service. */
export type SlotId = number | string;

/** Why an update must not stop a task that still serves a site or port for another service. */
export interface HandoverHold {
  readonly reason: string;
  /** Whether the other service may in turn be waiting for this update, which would be a deadlock. */
  readonly isCircular: boolean;
}

export interface RuleContext extends DataContext {
  readonly volumes: VolumeLookup;
  /** Why no task of the service may start yet; empty if they may. */
  readonly dependencyWait: string;
  /** Whether the task has yet to wait for the delay of its restart policy. */
  readonly isDelayed: (task: Task) => boolean;
  /** See {@link availableSlots}. It reads all running tasks, so it is called only when it matters. */
  readonly available: () => ReadonlySet<SlotId>;
  /**
   * The tasks of other services that may still write to the storage of `task`: those of removed services, and
   * database servers that have to end before it starts.
   */
  readonly otherWriters: (task: Task) => readonly Task[];
  readonly handoverHold: (task: Task) => HandoverHold | undefined;
  /** Whether some running task {@link isUnconfirmed}. Called only for stops that have to wait, or have had to. */
  readonly hasUnconfirmed: () => boolean;
}

/** How long a node that is back may take to report the tasks that have ended in its absence. */
export const CONFIRMATION_MS = 3_000;

const GRANTED = Symbol("granted");

/** Proof that the rule allows a step. Only this file can make one, and no running task can be stopped without it. */
export interface Permit {
  readonly isAllowed: true;
  readonly [GRANTED]: Task;
}

export interface Wait {
  readonly isAllowed: false;
  readonly rule: "one-writer" | "silent-writer" | "prepare-first" | "stay-available" | "turn";
  readonly reason: string;
}

export type RuleDecision = Permit | Wait;

export function decide(ctx: RuleContext, step: Stop | Start): RuleDecision {
  const wait = step.kind === "stop" ? stopObstacle(ctx, step) : startObstacle(ctx, step);
  return wait ?? { isAllowed: true, [GRANTED]: step.task };
}

export function permits(permit: Permit | undefined, task: Task): boolean {
  return permit?.[GRANTED] === task;
}

type Subject = Pick<DataContext, "service" | "cluster">;

/**
 * Whether no successor may overlap with the task, whatever update order the spec names. The successor would share the
 * volumes that the task's spec does not mount (those of its image, and of changed mounted files), or miss what the task
 * still writes there. Only a service that may start without its data accepts that risk, and only for volumes whose
 * files are unchanged. A second server on a database's files is allowed only by a separate label.
 */
function mustRunAlone({ service, cluster }: Subject, task: Task): boolean {
  if (oneServerFiles(task, service.spec).length > 0) return true;
  if (hasWaitPolicy(service.spec, cluster)) return hasImplicitVolumes(task);
  return hasImageVolumes(task) || fileVolumesOf(task).length > 0;
}

/**
 * Whether the successor of `task` starts while `task` still runs. False once a stop-first replacement of `task` has
 * begun.
 */
export function startsFirst(subject: Subject, cause: StopCause, task: Task): boolean {
  if (isStoppingFirst(task) || mustRunAlone(subject, task)) return false;
  const { service } = subject;
  if (cause === "update") return updateOptions(service).startFirst;
  const { update } = service.spec ?? {};
  if (update?.order === UpdateConfigOrder.START_FIRST) return true;
  // Writable storage allows only one writer, so it means stop-first. For a drain, any update configuration means
  // stop-first too, because Docker's default order cannot be told from a chosen one.
  return !storageOf(task.spec).isWritable && (cause === "rebalance" || !update);
}

/**
 * The slots of the service in which one of `tasks` serves, and is not about to be stopped for a move, backup or restore
 * of its volumes.
 */
export function availableSlots(
  { holds }: Service,
  tasks: Iterable<Task>,
  node: NodeLookup,
): Set<SlotId> {
  const slots = new Set<SlotId>();
  for (const task of tasks) if (serves(task, node)) slots.add(slotIdOf(task));
  for (const { slot, isReleased } of holds) if (!isReleased) slots.delete(slot);
  return slots;
}

/** Whether the task's status is from before an absence of its node, which has only just returned. It may have lost power. */
export function isUnconfirmed(task: Task, node: NodeLookup, nowMs: number): boolean {
  const { state, sinceMs = 0 } = node(task.nodeId)?.status ?? {};
  // The previous leader's clock may have been ahead.
  const isRecent = Math.abs(nowMs - sinceMs) < CONFIRMATION_MS;
  return state === NodeState.READY && isRecent && stateSince(task) < sinceMs;
}

export function slotIdOf({ slot, nodeId }: Pick<Task, "slot" | "nodeId">): SlotId {
  return slot || nodeId;
}

/** Says that a service would fall below its limit, with only `available` tasks. */
export function belowMinimumText({ spec }: Service, available: number): string {
  const tasks = `${available} available task${available === 1 ? "" : "s"}`;
  return `service ${spec?.annotations?.name} would have ${tasks}, and needs ${spec?.minAvailable} (skep.min-available)`;
}

/** Whether `task` may be running somewhere, or start, as far as the swarm still waits for its node. */
export function mayStillRun(ctx: DataContext, task: Task): boolean {
  return isOnNode(task) && !takesNoRoom(task) && !isAbandoned(ctx, task);
}

/** Whether the task's node is drained, shuts down, or does not meet the service's constraints. */
export function mustLeaveNode({ service, node }: DataContext, { nodeId }: Task): boolean {
  const host = node(nodeId);
  const constraints = service.spec?.task?.placement?.constraints ?? [];
  return host !== undefined && (isVacated(host) || !nodeFits(host, constraints));
}

/** Whether the swarm has stopped waiting for the task's node. Draining a down node abandons it. */
export function isAbandoned(ctx: DataContext, { nodeId, spec }: Task): boolean {
  const host = ctx.node(nodeId);
  return isLost(host) && (isVacated(host) || ctx.isGivenUp(nodeId, spec));
}

/**
 * The shared storage that only this task is meant to write to. Storage that several replicas mount at once is assumed
 * to support several writers, and is left out, unless it has a database's files.
 */
export function exclusiveShares(
  { service, volumes }: Pick<RuleContext, "service" | "volumes">,
  task: Task,
): readonly string[] {
  if (service.spec?.mode !== "replicated" && service.spec?.mode !== "replicatedJob") return [];
  // The label skep.volume=shared does not replace tasks, so it is read from the service.
  const spec = task.spec && { ...task.spec, placement: service.spec.task?.placement ?? null };
  const { shared } = storageAt(task, volumes, spec);
  const atOnce =
    service.spec.mode === "replicatedJob"
      ? Math.min(slotCount(service), service.spec.replicatedJob.maxConcurrent)
      : slotCount(service);
  if (atOnce <= 1) return shared;
  const databases = oneServerFiles(task, service.spec).map(({ source }) => source);
  return shared.filter((source) => isPerSlot(source) || databases.includes(source));
}

/** Whether the task's successor waits until a user confirms, with `swarm node evict`, that the task's machine is off. */
export function waitsForEviction(
  ctx: Pick<RuleContext, "service" | "cluster" | "volumes">,
  task: Task,
): boolean {
  const isCareful =
    hasWaitPolicy(ctx.service.spec, ctx.cluster) || ctx.service.spec?.replaceAfter?.forever;
  return Boolean(isCareful) && exclusiveShares(ctx, task).length > 0;
}

/** Whether the task may still be writing to shared storage on a node that is down, but is not known to be off. */
export function isSilentWriter(
  ctx: Pick<RuleContext, "service" | "cluster" | "volumes">,
  task: Task,
): boolean {
  const host = ctx.volumes.node(task.nodeId);
  const isOnlySilent = isLost(host) && !isOff(host);
  return isOnlySilent && isOnNode(task) && mayHaveStarted(task) && waitsForEviction(ctx, task);
}

function wait(rule: Wait["rule"], reason: string): Wait {
  return { isAllowed: false, rule, reason };
}

function stopObstacle(ctx: RuleContext, stop: Stop): Wait | undefined {
  const { cause, task, successor } = stop;
  if (cause === "rejection") {
    // A task that is not healthy or ready yet is writing already.
    const hasProgram = stateOf(task) >= TaskState.STARTING && isOnNode(task);
    const isGuarded =
      storageOf(task.spec).isWritable ||
      hasImplicitVolumes(task) ||
      Boolean(ctx.service.spec?.minAvailable);
    return hasProgram && isGuarded
      ? wait("one-writer", "the task has to be replaced in order")
      : undefined;
  }
  // Only a running task is protected, and waiting cannot prevent a loss.
  if (cause === "loss" || stateOf(task) !== TaskState.RUNNING) return undefined;
  const isSucceeded = successor !== undefined && serves(successor, ctx.node);
  const hold = cause === "update" ? ctx.handoverHold(task) : undefined;
  // If the two services wait for each other, the hold applies only once the successor serves. A successor that needs
  // this stop to start would otherwise deadlock.
  if (hold && (isSucceeded || !hold.isCircular)) return wait("stay-available", hold.reason);
  // A successor that serves has taken over, so nothing is lost.
  if (isSucceeded) return undefined;
  // Rebalancing never justifies downtime, so it moves only tasks whose successor may run beside them.
  if (cause === "rebalance")
    return startsFirst(ctx, cause, task)
      ? wait("prepare-first", "the successor is not ready")
      : wait("one-writer", "it has writable storage, and its service does not say start-first");
  // Two rules remain: prepare first, then stay available. Running out of time waives only the first.
  const unprepared = successor && !stop.isOutOfTime && successorObstacle(ctx, stop, successor);
  return unprepared || availabilityObstacle(ctx, stop);
}

/** Whether a successor may run beside `task`, by the order of the update, the running rollback or the drain. */
function mayRunBeside(ctx: RuleContext, task: Task): boolean {
  if (startsFirst(ctx, "update", task)) return true;
  return mustLeaveNode(ctx, task) && startsFirst(ctx, "drain", task);
}

/** Prepare first: the task stays while its successor could not start at once. */
function successorObstacle(ctx: RuleContext, stop: Stop, successor: Task): Wait | undefined {
  if (hasNoNodeToGoTo(stop, successor)) return undefined;
  const overlaps = successor.desiredState > TaskState.READY || mayRunBeside(ctx, stop.task);
  // A successor that may run beside the task has to serve first, unless the task itself is in its way.
  if (overlaps && !isBlocked(successor)) return wait("prepare-first", "the successor is not ready");
  // Without an overlap there is a gap in service. Keep it short: stop only when the successor has got as far as it can
  // without the stop, and nothing else would delay its start.
  const isPrepared = stateOf(successor) === TaskState.READY || needsStopToPrepare(stop, successor);
  return isPrepared
    ? (silentWriterAmong(ctx, stop.earlier ?? []) ?? startPrecondition(ctx, successor))
    : wait("prepare-first", "the successor is not prepared");
}

/** Whether the successor waits for data on the very node that the task has to leave. */
function hasNoNodeToGoTo({ cause, task }: Stop, successor: Task): boolean {
  if (cause !== "drain" || successor.nodeId !== "") return false;
  return successor.volumeNodeId === task.nodeId || successor.volumeWait !== VolumeWait.NONE;
}

/**
 * Whether the successor can get a node only after the task has stopped. That is so if it needs the task's cluster volume
 * on another node, or its address. Nor do external schedulers, and managers that cannot store `Task.stops_first`, count
 * the task's place as free.
 */
function needsStopToPrepare({ task }: Stop, successor: Task): boolean {
  if (stateOf(successor) >= TaskState.ASSIGNED) return false;
  const lacksAddress = stateOf(successor) === TaskState.NEW && Boolean(successor.status?.err);
  const isPlacedOutside = Boolean(successor.spec?.placement?.scheduler);
  return isBlocked(successor) || lacksAddress || isPlacedOutside || !isStoppingFirst(task);
}

/** Stay available: enough other tasks must serve. A task that does not serve itself can always go. */
function availabilityObstacle(ctx: RuleContext, stop: Stop): Wait | undefined {
  const { service } = ctx;
  const { task, down, minimum = service.spec?.minAvailable ?? 0 } = stop;
  if (!isAvailable(task)) return undefined;
  const isFull = down !== undefined && down.size >= updateOptions(service).parallelism;
  // Slots that the update itself has taken down come back in a moment, so that wait needs no explanation.
  const [absent] = isFull ? down.causes.values() : [];
  if (isFull) return absent ? wait("stay-available", absent) : wait("turn", "it is not its turn");
  // If an update has waited for another replica's node and that node has just returned, keep waiting until it has had
  // time to report whether that replica still runs.
  const waitedFor = down && stop.successor?.origin?.waitsFor;
  if (waitedFor && ctx.hasUnconfirmed()) return wait("stay-available", waitedFor);
  if (minimum > 0) {
    const available = ctx.available();
    const others = available.size - Number(available.has(slotIdOf(task)));
    if (others < minimum) {
      const isOwnLimit = minimum === service.spec?.minAvailable;
      const reason = isOwnLimit ? belowMinimumText(service, others) : "no other task is available";
      return wait("stay-available", reason);
    }
  }
  return undefined;
}

/** What a task waits for, apart from the other tasks of its slot. */
function startPrecondition(ctx: RuleContext, task: Task): Wait | undefined {
  if (ctx.dependencyWait !== "") return wait("prepare-first", ctx.dependencyWait);
  if (!hasPassed(ctx.service, task.spec))
    return wait("prepare-first", "its init steps have not succeeded");
  return ctx.isDelayed(task) ? wait("prepare-first", "its restart is delayed") : undefined;
}

function silentWriterAmong(ctx: RuleContext, tasks: readonly Task[]): Wait | undefined {
  const writer = tasks.find((task) => isSilentWriter(ctx, task));
  if (!writer) return undefined;
  const name = hostnameOf(writer.nodeId, ctx.node);
  const risk = `node ${name} is silent, and may still write to ${exclusiveShares(ctx, writer).join(", ")}`;
  return wait("silent-writer", `${risk}. If that machine is off, run: swarm node evict ${name}`);
}

function startObstacle(ctx: RuleContext, start: Start): Wait | undefined {
  const { task } = start;
  // After a service was renamed, or removed and deployed again, the task's predecessors belong to another service.
  // Treat them as told to stop, even if they are not yet, so that no overlap is allowed.
  const former = ctx.otherWriters(task).map((one) => ({ ...one, desiredState: TaskState.REMOVE }));
  const others = former.length === 0 ? start.others : [...start.others, ...former];
  return (
    silentWriterAmong(ctx, others) ??
    startPrecondition(ctx, task) ??
    predecessorObstacle(ctx, start, others) ??
    placementObstacle(task, others)
  );
}

function predecessorObstacle(
  ctx: RuleContext,
  start: Start,
  others: readonly Task[],
): Wait | undefined {
  // Name the task with the lowest id. The order of a slot's tasks differs between plans, and the message must stay the
  // same.
  let first: string | undefined;
  for (const other of others) {
    const isInTheWay = mayStillRun(ctx, other) && !mayOverlap(ctx, start, other);
    if (isInTheWay && (first === undefined || other.id < first)) first = other.id;
  }
  return first ? wait("one-writer", `waits until task ${first} has stopped`) : undefined;
}

/**
 * Whether the task may start while `other` still runs. A predecessor that is still wanted may overlap if the order is
 * start-first. One that was told to stop may hang: after the timeout, only a start-first service starts without waiting
 * for it.
 */
function mayOverlap(ctx: RuleContext, start: Start, other: Task): boolean {
  if (isWanted(other)) return mayRunBeside(ctx, other);
  const goesOn = start.isOutOfTime === true && updateOptions(ctx.service).startFirst;
  if (!goesOn || mustRunAlone(ctx, other)) return false;
  return !isStoppingFirst(other);
}

/**
 * Delays the start of a writer until it has a node. An abandoned predecessor may still run when its node returns, and
 * the scheduler may put the task on that very node. A start cannot be undone, so it is decided only when the node is
 * known.
 */
function placementObstacle(task: Task, others: readonly Task[]): Wait | undefined {
  const isOpen = task.nodeId === "" && storageOf(task.spec).isWritable;
  const mayMeet = isOpen && others.some((other) => isOnNode(other) && !isWanted(other));
  return mayMeet ? wait("turn", "it has no node yet") : undefined;
}
