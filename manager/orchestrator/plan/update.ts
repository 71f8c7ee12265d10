import { stepName } from "../../../contract/api/extra-containers.ts";
import { COMPOSE_LABEL } from "../../../contract/api/labels.ts";
import { timeAsId } from "../../../lib/timeline.ts";
import { briefDuration, NS_PER_MS } from "../../../lib/units.ts";
import { labelOf } from "../../../model/owner.ts";
import { awaitsSteps, digestOf } from "../../../model/pre-start.ts";
import {
  currentShare,
  isWaiting,
  progressText,
  releaseOf,
  slotsOf,
} from "../../../model/release.ts";
import { isStoppingFirst } from "../../../model/replacement-phase.ts";
import { startsFirst } from "../../../model/stop-rule.ts";
import { endedByItself, isAvailable, isRunning } from "../../../model/task-state.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import { make } from "../../../proto/codec.ts";
import {
  UpdateConfigFailureAction,
  UpdateStatusObstacle as Obstacle,
  UpdateStatusState,
  type ReleaseProgress,
  type Service,
  type Task,
  type UpdateStatus,
} from "../../../proto/generated.ts";
import type { Draft } from "./draft.ts";
import { originalIn, placeTask, type ServiceContext } from "./service-context.ts";
import { STEP_MS_MAX } from "./pre-start.ts";
import { nextTurn, overdueText, releaseDeadline } from "./release.ts";
import type { Slot } from "./slot.ts";
import type { SortedSlots } from "./steady.ts";
import { markStopsFirst, predecessorIn, stop } from "./stops.ts";
import {
  isHalted,
  isRollback,
  updateOptions,
  type UpdateOptions,
} from "../../../model/update-options.ts";
import { rollbackTo } from "../../../model/site-protection.ts";
import { runningUpdate, updateOrigin } from "./update-origin.ts";
import {
  isAnyOutOfDate,
  isPreparedIn,
  readProgress,
  type UpdateProgress,
} from "./update-progress.ts";
import { isOutOfDate, type UpdateFailure } from "./update-result.ts";

/** Added to a delay that is longer than the monitor period, so that the last task is monitored too. */
const MONITOR_MARGIN_MS = 1_000;

/** After the first task has passed its monitor period, the last one must still run this long. It catches a task that ends at once on its node. */
const SETTLE_MS = 1_000;

const CONVERGED = "all tasks are updated, and are watched until their checks can have failed";

/** How often an update polls a dependency that it waits for. No event signals that a failed job will not be restarted. */
const DEPENDENCY_CHECK_MS = 1_000;

/**
 * Takes one step of a rolling update or rollback: checks the slots begun so far, pauses or rolls back if too many
 * failed, begins as many more as the configuration allows, and completes the update once the last task has passed
 * the monitor period. All state is in the service's status and on the tasks, so any leader can take the next step.
 */
export function planUpdate(ctx: ServiceContext, slots: SortedSlots, draft: Draft): void {
  if (isHalted(ctx.service)) return;
  if (awaitsSteps(ctx.service)) return awaitSteps(ctx, draft);
  const begun = begin(ctx, slots, draft);
  if (!begun) return;
  const options = updateOptions(begun.service);
  if (awaitDependencies(begun, options, draft)) return;
  const progress = readProgress(begun, slots, options, draft);
  const { resting = [] } = slots;
  const goal = slotsOf(currentShare(begun.service), progress.slots + resting.length);
  const reached = resting.filter((slot) => !isOutOfDate(begun, slot)).length;
  const missing = goal - reached - (progress.slots - progress.waiting.size);
  const due = Math.min(Math.max(0, missing), progress.waiting.size);
  const failure = decisiveFailure(progress, goal, options);
  const text = failure?.text ?? missedDeadline(begun, draft);
  if (text !== undefined) giveUp(begun, text, draft, Obstacle.NONE, failure?.task);
  else if (due > 0 || progress.busy > 0) {
    if (progress.begun === 0) clearDependencyWait(begun, draft);
    stopPredecessors(begun, progress, draft);
    beginSlots(begun, progress, due, draft);
  } else if (isWatched(begun, progress, options, draft)) goOn(begun, progress, draft);
}

/**
 * Delays the update until the service's init steps, such as migrations, have succeeded, and fails it if one of them
 * fails.
 */
function awaitSteps(ctx: ServiceContext, draft: Draft): void {
  const { preStart: status, spec, previousSpec } = ctx.service;
  // The steps wait for the service's dependencies too.
  const failure = previousSpec ? dependencyFailure(ctx) : undefined;
  if (failure) return giveUp(ctx, failure, draft, Obstacle.DEPENDENCY);
  if (!status?.error || status.digest !== digestOf(spec?.task)) return;
  const text = `because init step ${stepName(status.done)} failed: ${status.error}`;
  giveUp(ctx, text, draft, Obstacle.INIT_STEP);
}

function dependencyFailure({ unmet }: ServiceContext): string | undefined {
  const failed = unmet.find(({ holdsRelease, failure }) => holdsRelease && failure !== "");
  return failed && `because service ${failed.dependency.serviceName} ${failed.failure}`;
}

/**
 * Delays the update until the service's dependencies are met, so that the old release keeps serving. Fails the update
 * if a dependency fails, or stays unmet and unchanged for the update's deadline. Returns whether the update must do
 * nothing else now.
 */
function awaitDependencies(ctx: ServiceContext, options: UpdateOptions, draft: Draft): boolean {
  const { service, timeline } = ctx;
  const status = service.updateStatus;
  if (!status || isWaiting(service)) return false;
  const unmet = ctx.unmet.find(({ holdsRelease }) => holdsRelease);
  if (!unmet) return false;
  // A dependency that is running a migration or being updated gets as long as an init step would.
  const ownMs = (service.spec?.release?.deadlineNs ?? 0) / NS_PER_MS;
  const limitMs = Math.max(options.deadlineMs, unmet.isBusy ? ownMs || STEP_MS_MAX : 0);
  const isLate = timeline.deadline(Math.max(status.startedAtMs, unmet.sinceMs), limitMs) <= ctx.now;
  const limit = briefDuration(limitMs * NS_PER_MS);
  const text =
    dependencyFailure(ctx) ??
    (isLate
      ? `because after ${limit} it is still ${ctx.dependencyWait}`
      : missedDeadline(ctx, draft));
  const message = `update in progress, but ${ctx.dependencyWait}`;
  const obstacle = Obstacle.DEPENDENCY;
  if (text !== undefined) giveUp(ctx, text, draft, obstacle);
  else if (status.message !== message)
    draft.updateService({ ...service, updateStatus: { ...status, message, obstacle } });
  draft.wake(ctx.now + DEPENDENCY_CHECK_MS);
  return true;
}

/** Clears the status message of {@link awaitDependencies} when the first slot begins. */
function clearDependencyWait({ service }: ServiceContext, draft: Draft): void {
  const status = service.updateStatus;
  if (status?.state !== UpdateStatusState.UPDATING || !service.spec?.dependsOn.length) return;
  const message = progressText(releaseOf(service)?.release.steps ?? [], status.release?.step ?? 0);
  const updateStatus = { ...status, message, obstacle: Obstacle.NONE };
  if (status.message !== message) draft.updateService({ ...service, updateStatus });
}

/** The context, with a running update in the service's status; undefined if there is nothing to update. */
function begin(ctx: ServiceContext, slots: SortedSlots, draft: Draft): ServiceContext | undefined {
  if (runningUpdate(ctx.service) !== 0) return ctx;
  const status = ctx.service.updateStatus;
  // A rollback requested by a user may have no start time yet.
  const asked =
    status?.state === UpdateStatusState.UPDATING ||
    status?.state === UpdateStatusState.ROLLBACK_STARTED;
  // While the previous spec still applies to slots that the update has not reached, a service without slots gets no new
  // ones. Run the update anyway, so that it completes.
  const isStuck =
    ctx.previousSpecContext !== undefined && slots.all.length + (slots.resting ?? []).length === 0;
  if (!asked && !isStuck && !isAnyOutOfDate(ctx, slots) && !isAnyPrepared(ctx, slots))
    return undefined;
  if (draft.full) return undefined;
  const { release = null } = ctx.service.spec ?? {};
  const progress = release && make("ReleaseProgress", { stepSinceMs: ctx.now });
  const service = asked
    ? withStatus(ctx, status.state, status.message, status.release)
    : withStatus(ctx, UpdateStatusState.UPDATING, progressText(release?.steps ?? [], 0), progress);
  draft.updateService(service);
  return { ...ctx, service };
}

/** The latest failure, if there are more failures than the configuration tolerates. */
function decisiveFailure(
  { failures, total }: UpdateProgress,
  goal: number,
  options: UpdateOptions,
): UpdateFailure | undefined {
  // If the stop rule (model/stop-rule.ts) has kept a slot's old task running past the deadline, the update fails,
  // whatever its failure action and ratio.
  const blocked = failures.find(({ isBlockedByStopRule }) => isBlockedByStopRule);
  if (blocked || options.failureAction === UpdateConfigFailureAction.CONTINUE) return blocked;
  // A stepwise release counts only the tasks that had to be replaced so far.
  const tried = Math.min(total, Math.max(1, goal));
  if (failures.length === 0 || failures.length / tried <= options.maxFailureRatio) return undefined;
  // Makes the result independent of the order of the slots if several failed at the same time.
  const isLater = (a: UpdateFailure, b: UpdateFailure): boolean =>
    a.at === b.at ? a.text < b.text : a.at > b.at;
  return failures.reduce((latest, failure) => (isLater(failure, latest) ? failure : latest));
}

/**
 * Pauses the update, or rolls it back to the previous specification. A rollback can only be paused. So can an
 * update whose previous specification is no longer valid, for example because its secret was removed or its port
 * taken.
 */
function giveUp(
  ctx: ServiceContext,
  text: string,
  draft: Draft,
  obstacle: Obstacle = Obstacle.NONE,
  task?: Task,
): void {
  const { service } = ctx;
  const release = releaseOf(service)?.progress;
  const halted = release ? { ...release, waits: false } : null;
  const pause = (state: UpdateStatusState, message: string): void =>
    draft.updateService(withStatus(ctx, state, message, halted, obstacle));
  if (isRollback(service))
    return pause(UpdateStatusState.ROLLBACK_PAUSED, `rollback paused ${text}`);
  const { failureAction } = updateOptions(service);
  if (failureAction !== UpdateConfigFailureAction.ROLLBACK || !service.previousSpec)
    return pause(UpdateStatusState.PAUSED, `update paused ${text}`);
  const started = withStatus(ctx, UpdateStatusState.ROLLBACK_STARTED, `update rolled back ${text}`);
  // The rollback's later messages replace this one, and the history may drop the task, so the cause is stored.
  const error = task && endedByItself(task) && task.status?.err;
  const failure = error ? `task ${task.id} failed: ${error}` : text.replace(/^because /, "");
  const failedTaskId = task && hasStarted(task) ? task.id : "";
  const before: Service = {
    ...started,
    updateStatus: make("UpdateStatus", { ...started.updateStatus, failure, failedTaskId }),
    ...rollbackTo(service.previousSpec, service),
    specVersion: service.previousSpecVersion,
    previousSpec: null,
    previousSpecVersion: null,
  };
  const refusal = ctx.refusal(before);
  if (refusal === "") draft.updateService(before);
  else
    pause(UpdateStatusState.PAUSED, `update paused ${text}; it cannot be rolled back: ${refusal}`);
}

/** The failure message if the release has missed its deadline; otherwise undefined. */
function missedDeadline(
  { service, now, timeline }: ServiceContext,
  draft: Draft,
): string | undefined {
  const deadline = releaseDeadline(service, timeline);
  if (deadline <= now) return overdueText(service);
  draft.wake(deadline);
  return undefined;
}

/** Whether the last task has passed the monitor period. */
function isWatched(
  { now, service }: ServiceContext,
  { total, firstDoneAt, lastDoneAt, failures }: UpdateProgress,
  { delayMs, monitorMs, checksMs }: UpdateOptions,
  draft: Draft,
): boolean {
  const endOf = (periodMs: number): number =>
    lastDoneAt + (delayMs >= periodMs ? delayMs + MONITOR_MARGIN_MS : periodMs);
  if (total === 0 || endOf(monitorMs) <= now) return true;
  // Decide when to report convergence: clients then report success, while the health checks are monitored a little
  // longer. In Compose mode clients wait for one monitor period from the first task, rather than from the last. Every
  // task is still monitored for its full period, and may still fail the update.
  const isWatchedOnce =
    labelOf(service.spec, COMPOSE_LABEL) === "true" &&
    failures.length === 0 &&
    !isRollback(service);
  const convergedAt = Math.min(
    endOf(monitorMs - checksMs),
    isWatchedOnce ? Math.max(firstDoneAt + monitorMs - checksMs, lastDoneAt + SETTLE_MS) : Infinity,
  );
  draft.wake(convergedAt > now ? convergedAt : endOf(monitorMs));
  const status = service.updateStatus;
  if (convergedAt <= now && status && !status.release && status.message !== CONVERGED)
    draft.updateService({
      ...service,
      updateStatus: { ...status, message: CONVERGED, hasConverged: true },
    });
  return false;
}

/** Takes the release to its next step. A plain update is complete, as is one of a service without tasks. */
function goOn(ctx: ServiceContext, progress: UpdateProgress, draft: Draft): void {
  const running = releaseOf(ctx.service);
  if (!running || progress.slots === 0) return complete(ctx, progress, draft);
  const turn = nextTurn(running, ctx.now, ctx.timeline);
  if (turn.kind === "is complete") complete(ctx, progress, draft);
  else if (turn.kind === "fails") giveUp(ctx, turn.text, draft);
  else if (turn.kind === "stays") draft.wake(turn.until);
  else {
    const { state, message, release } = turn;
    const updateStatus = make("UpdateStatus", {
      ...ctx.service.updateStatus,
      state,
      message,
      release,
    });
    draft.updateService({ ...ctx.service, updateStatus });
  }
}

function complete(ctx: ServiceContext, { failures }: UpdateProgress, draft: Draft): void {
  const back = isRollback(ctx.service);
  const late = failures.filter((failure) => failure.overdue);
  const rest = late.length > 0 ? `; ${late.length} not running, ${late.at(-1)?.text}` : "";
  const state = back ? UpdateStatusState.ROLLBACK_COMPLETED : UpdateStatusState.COMPLETED;
  draft.updateService(withStatus(ctx, state, `${back ? "rollback" : "update"} completed${rest}`));
}

/** Whether a successor is ready to take over although its update is over, as when an image was pushed late. */
function isAnyPrepared(ctx: ServiceContext, { others }: SortedSlots): boolean {
  for (const slot of others) if (isPreparedIn(ctx, slot)) return true;
  return false;
}

/** Stops the outdated tasks whose successors are prepared, as far as the stop rule allows. */
function stopPredecessors(ctx: ServiceContext, progress: UpdateProgress, draft: Draft): void {
  const downSlots = new Set(progress.down.keys());
  // Collect the causes once: searching all slots for each of thousands of stops would block the event loop.
  const causes = new Map(progress.down.entries().filter(([, cause]) => cause !== ""));
  for (const slot of [...progress.preparing.keys()].sort((a, b) => a.slot - b.slot)) {
    const old = draft.full ? undefined : predecessorIn(slot);
    // The update order may have changed to stop-first since the slot began. Without the stop-first mark, the old task
    // would stop before its successor has a node.
    if (old && !startsFirst(ctx, "update", old)) markStopsFirst(slot, old, draft);
    const task = predecessorIn(slot);
    if (!task || draft.full) continue;
    const successor = slot.wanted.find((other) => other !== task);
    const wasDown = downSlots.delete(slot);
    const ownCause = causes.get(slot);
    causes.delete(slot);
    const down = { size: downSlots.size, causes };
    const isStopped = stop(ctx, slot, { cause: "update", task, successor, down }, draft);
    if (isStopped || wasDown) downSlots.add(slot);
    if (ownCause) causes.set(slot, ownCause);
  }
}

/** Begins up to `due` of the waiting slots, those without a running task first, as they have nothing to lose. */
function beginSlots(
  ctx: ServiceContext,
  progress: UpdateProgress,
  due: number,
  draft: Draft,
): void {
  const { parallelism, delayMs, startFirst } = updateOptions(ctx.service);
  draft.awaitRunning();
  // While the first new task is being monitored, no other slot begins.
  if (progress.firstTaskMonitor === "under way") return;
  const isWatching = progress.firstTaskMonitor === "due";
  let free = (isWatching ? 1 : parallelism) - progress.busy;
  // The next successors are prepared while the present ones stop and start. Otherwise each pull would lengthen the update.
  const isPreparing = (slot: Slot): boolean => slot.wanted.some(isStoppingFirst);
  const preparing = [...progress.preparing].filter(([slot, isBusy]) => isBusy && isPreparing(slot));
  const looksAhead = !isWatching && !startFirst && delayMs === 0;
  let ahead = looksAhead ? parallelism - preparing.length : 0;
  // In most steps no slot can begin. Sorting thousands of slots is worthwhile only if one can.
  const mayLookAhead = (): boolean => ahead > 0 && free > -parallelism;
  if (due === 0 || (free <= 0 && !mayLookAhead())) return;
  for (const slot of progress.waiting.first(Math.min(due, free + parallelism))) {
    // Only slots with an available task are prepared ahead: beginning any other slot would stop its task at once.
    const mayBegin = free > 0 || (mayLookAhead() && slot.wanted.some(isAvailable));
    if (!mayBegin || draft.full) break;
    beginSlot(ctx, slot, draft);
    free--;
    if (isPreparing(slot)) ahead--;
  }
}

function beginSlot(ctx: ServiceContext, slot: Slot, draft: Draft): void {
  // One running task stays for now. Others are left from an earlier replacement.
  const kept = slot.wanted.find(isAvailable) ?? slot.wanted.find(isRunning);
  for (const task of slot.wanted)
    if (task !== kept) stop(ctx, slot, { cause: "update", task, minimum: 0 }, draft);
  // A task on a node that was given up as lost is not marked as stop-first: it is told to stop only once its
  // replacement runs, in case the node returns first.
  if (kept && !startsFirst(ctx, "update", kept) && kept !== originalIn(ctx, slot))
    markStopsFirst(slot, kept, draft);
  placeTask(ctx, slot, draft, updateOrigin(runningUpdate(ctx.service)));
  // If the task never changes, no event triggers another plan.
  draft.wake(ctx.now + updateOptions(ctx.service).deadlineMs);
}

/** The service with a new state of its update. An update that begins gets its own start time. */
function withStatus(
  ctx: ServiceContext,
  state: UpdateStatusState,
  message: string,
  release: ReleaseProgress | null = null,
  obstacle: Obstacle = Obstacle.NONE,
): Service {
  const { service, now } = ctx;
  const before = service.updateStatus?.startedAtMs ?? 0;
  const starts =
    state === UpdateStatusState.UPDATING || state === UpdateStatusState.ROLLBACK_STARTED;
  const ends =
    state === UpdateStatusState.COMPLETED || state === UpdateStatusState.ROLLBACK_COMPLETED;
  const rollback = isRollback(service) ? service.updateStatus : null;
  const fields: UpdateStatus = {
    state,
    message,
    // Tasks refer to their update by its start time, so no two updates may share one.
    startedAtMs: starts ? timeAsId(before, now) : before,
    completedAtMs: ends ? now : 0,
    release,
    obstacle,
    hasConverged: false,
    failure: rollback?.failure ?? "",
    failedTaskId: rollback?.failedTaskId ?? "",
    isChangedSince: rollback?.isChangedSince ?? false,
  };
  return { ...service, updateStatus: make("UpdateStatus", fields) };
}
