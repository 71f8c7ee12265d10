/** Whether the rollout of a service is over (manager/stacks/README.md, "When a release has failed"). Nothing else decides that. */
import { DEFAULTS } from "../contract/defaults.ts";
import { groupBy } from "../lib/group-by.ts";
import { NS_PER_MS } from "../lib/units.ts";
import { make } from "../proto/codec.ts";
import {
  TaskState,
  UpdateStatusState,
  type Node,
  type Rollout,
  type Service,
  type Task,
} from "../proto/generated.ts";
import { isServer, mayComplete } from "./completion.ts";
import { importedCompletions } from "./imported.ts";
import { newestOf } from "./newest-task.ts";
import { nameOf } from "./owner.ts";
import { isRolledBack } from "./pre-start.ts";
import { isWaiting } from "./release.ts";
import { slotCount } from "./scale.ts";
import { slotIdOf } from "./stop-rule.ts";
import { precedesStart } from "./stopped.ts";
import {
  hasEnded,
  hasFailed,
  hasSucceeded,
  hostnameOf,
  indexOf,
  isAvailable,
  isLive,
  isLost,
  isOnNode,
  isRunning,
  isWanted,
  notReadyReason,
  stateOf,
  stateSince,
} from "./task-state.ts";
import { dirtyTest } from "./up-to-date.ts";
import { isHalted, isUpdating } from "./update-options.ts";
import { waitReason } from "./wait-reason.ts";
import { isJob } from "./workload.ts";

/** How long a task may fit on no node. */
const UNPLACED_MS_MAX = 30_000;
/** How long tasks may keep failing after the last progress. The first failure after that fails the rollout. */
const CRASHING_MS_MAX = 120_000;
/**
 * Extra wait during an update. The orchestrator starts monitoring a task a moment after the task starts, and the
 * update's result should be stored before the rollout is judged.
 */
const UPDATE_MARGIN_MS = 1_000;
/** With more slots than this, only the total is shown, as in Docker. */
const SLOTS_SHOWN_MAX = 20;

export interface RolloutView {
  readonly task: { by(index: "service", key: string): Iterable<Task> };
  readonly node: { get(id: string): Node | undefined };
}

/** Describes the caller's wait for the rollout. */
export interface Wait {
  readonly nowMs: number;
  /** When the wait began. No time limit starts earlier. @default only the times in the store count */
  readonly sinceMs?: number | undefined;
  /**
   * What the caller did to the service. After `update`, any rollback is a failure. After `nothing`, the result of an
   * earlier update is ignored. @default only an automatic rollback is a failure
   */
  readonly asked?: (service: Service) => "update" | "nothing" | undefined;
  /** Whether a job with a schedule has to complete its run. @default false */
  readonly awaitsSchedules?: boolean;
}

interface Slot {
  /** Its number, or for a global service its node's ID. */
  readonly id: number | string;
  /** The task of the current spec that represents the slot: the wanted one, and of two wanted ones the less advanced. */
  readonly task: Task | undefined;
  /** Whether `task` has ended, and gets no successor. */
  readonly isOver: boolean;
  /** The slot's last ended task, if that task failed, and the number of failures in a row. */
  readonly crash: { readonly task: Task; readonly times: number } | undefined;
}

const latest = (times: readonly number[]): number => times.reduce((a, b) => Math.max(a, b), 0);

/** When a user last changed the service's spec. */
export function changedAt({ revisions, meta }: Service): number {
  return revisions.at(-1)?.timeMs ?? meta?.createdAtMs ?? 0;
}

function failureText({ task: { status }, times }: NonNullable<Slot["crash"]>): string {
  const reason = status?.err || status?.message || "no reason given";
  return `failed ${times === 1 ? "once" : `${times} times`}: ${reason}`;
}

/** Whether a node is starting the task, or running it as part of a job. */
function isUnderWay(task: Task): boolean {
  if (!isOnNode(task) || notReadyReason(task) || waitReason(task)) return false;
  const { desiredState } = task;
  return (
    desiredState === TaskState.COMPLETE || (desiredState === TaskState.RUNNING && !isRunning(task))
  );
}

/** Evaluates the rollout of one service at one moment. */
class Reading {
  readonly service: Service;
  /**
   * When the service last made progress. It extends the time limits of the whole stack, whose services may depend on
   * this one without declaring it.
   */
  readonly progressMs: number;
  /**
   * Whether a task is not ready yet, and none has crashed. Meanwhile, crashes of the stack's other services are
   * tolerated for longer.
   */
  readonly isWarmingUp: boolean;
  readonly waitsForDependency: boolean;
  readonly #view: RolloutView;
  readonly #wait: Wait;
  readonly #asked: "update" | "nothing" | undefined;
  readonly #changedMs: number;
  readonly #isJob: boolean;
  /** Whether it is stopped, or scaled to 0. */
  readonly #isIdle: boolean;
  /** The tasks on nodes that are not lost, and those of a job that have completed. */
  readonly #tasks: readonly Task[];
  readonly #isDirty: (task: Task) => boolean;
  readonly #slots: readonly Slot[];
  readonly #done: readonly Slot[];
  /** The slots with a failed task whose successor has not yet run for the monitor period. */
  readonly #crashing: readonly Slot[];

  constructor(view: RolloutView, service: Service, wait: Wait) {
    const { spec, updateStatus: update, jobStatus } = service;
    this.service = service;
    this.#view = view;
    this.#wait = wait;
    const asked = wait.asked?.(service);
    const isNews =
      (isUpdating(service) && !update?.hasConverged) ||
      (update?.completedAtMs || update?.startedAtMs || 0) >= (wait.sinceMs ?? Infinity);
    this.#asked = asked === "nothing" && isNews ? undefined : asked;
    this.#changedMs = changedAt(service);
    this.#isJob = isJob(spec);
    this.#isIdle = Boolean(spec?.stopped) || (spec?.mode === "replicated" && !slotCount(service));
    this.#isDirty = dirtyTest(service, (id) => view.node.get(id));
    this.#tasks = [...view.task.by("service", service.id)].filter(
      (task) =>
        !task.nodeId || !isLost(view.node.get(task.nodeId)) || (this.#isJob && hasSucceeded(task)),
    );
    const run = jobStatus?.jobIteration?.index ?? 0;
    const ofRun = this.#tasks.filter((task) => (task.jobIteration?.index ?? 0) === run);
    this.#slots = [...groupBy(this.#isIdle ? [] : ofRun, slotIdOf)]
      .flatMap(([id, tasks]) => this.#slotOf(id, tasks))
      .toSorted((a, b) => Number(a.id) - Number(b.id));
    this.#done = this.#slots.filter(({ task }) =>
      this.#isJob ? hasSucceeded(task) : task && isWanted(task) && isAvailable(task),
    );
    const done = new Set(this.#done);
    this.#crashing = this.#slots.filter(
      (slot) => slot.crash && (!done.has(slot) || this.#watchMs(slot) > 0),
    );
    const calm = this.#crashing.length === 0;
    const isStarting = calm && this.#some(isUnderWay);
    this.isWarmingUp = calm && this.#some((task) => notReadyReason(task) !== "");
    this.waitsForDependency = this.#some((task) => waitReason(task) === "dependency");
    const crashing = new Set(this.#crashing);
    const ranMs = this.#done.flatMap((slot) =>
      slot.task && !crashing.has(slot) ? stateSince(slot.task) : [],
    );
    this.progressMs = isStarting ? wait.nowMs : this.#past(latest([this.#changedMs, ...ranMs]));
  }

  /**
   * Corrects a stored time, which comes from the leader's clock. A time that lies far in the future is replaced with
   * the start of the wait.
   */
  #past(atMs: number): number {
    const { nowMs, sinceMs = 0 } = this.#wait;
    return atMs > nowMs + UPDATE_MARGIN_MS ? sinceMs : atMs;
  }

  #some(test: (task: Task) => boolean): boolean {
    return this.#slots.some(({ task }) => task && test(task));
  }

  /**
   * Summarizes a slot. Returns `[]` for a slot that is only history: it was scaled away, or its node no longer gets a
   * task.
   */
  #slotOf(id: Slot["id"], all: readonly Task[]): Slot | [] {
    // Skip tasks that are about to be deleted, such as the provisional replacement of a task whose node is back.
    const tasks = all.filter((task) => task.desiredState !== TaskState.REMOVE);
    const isCurrent = (task: Task): boolean => this.#isJob || !this.#isDirty(task);
    const [wanted] = tasks
      .filter((task) => isWanted(task) && isCurrent(task))
      .toSorted((a, b) => a.desiredState - b.desiredState || stateOf(a) - stateOf(b));
    // Old tasks match the spec again after a return to an earlier spec, so only the newest task can represent the slot.
    const newest = newestOf(tasks);
    const isLast =
      newest &&
      isCurrent(newest) &&
      !precedesStart(newest, this.service) &&
      // If another task is still wanted, the newest one may be left from an earlier attempt at an update that is about
      // to begin again. Then it counts only if it has the current version.
      (!tasks.some(isWanted) || indexOf(newest.specVersion) === indexOf(this.service.specVersion));
    const task = wanted ?? (isLast && hasEnded(newest) ? newest : undefined);
    const wasCancelled =
      task && typeof id === "string" && !wanted && !hasFailed(task) && !hasSucceeded(task);
    if (wasCancelled || (!task && !tasks.some(isWanted))) return [];
    const ended = newestOf(tasks, hasEnded);
    const sinceMs = this.#wait.sinceMs ?? 0;
    const recent = tasks.filter(
      (one) => hasFailed(one) && isCurrent(one) && stateSince(one) >= sinceMs,
    );
    const times = Math.max(1, recent.length, task?.origin?.quickFailures ?? 0);
    const hasCrashed =
      ended && hasFailed(ended) && (ended === task || Boolean(task?.origin?.restarts));
    const isOver = task !== undefined && (!wanted || (this.#isJob && hasSucceeded(task)));
    return { id, task, isOver, crash: hasCrashed ? { task: ended, times } : undefined };
  }

  /** How much longer the task of `slot` has to keep running before it counts as stable. */
  #watchMs({ task, crash }: Slot): number {
    const { spec, updateStatus: update } = this.service;
    if (!task || this.#isJob) return 0;
    const isUntouched = this.#asked === "nothing";
    const hasPassed =
      update &&
      (update.completedAtMs > 0 || update.hasConverged) &&
      update.startedAtMs >= this.#changedMs;
    // After a crash the task is always monitored, because a task in a crash loop also runs for a moment.
    if (!crash && (isUntouched || hasPassed)) return 0;
    const ownMs = isUntouched ? 0 : (spec?.update?.monitorNs?.value ?? 0) / NS_PER_MS;
    const periodMs =
      (ownMs || DEFAULTS.updateMonitorMs) + (isUpdating(this.service) ? UPDATE_MARGIN_MS : 0);
    return this.#past(Math.max(stateSince(task), this.#changedMs)) + periodMs - this.#wait.nowMs;
  }

  /**
   * Whether a rollback has undone the change that the caller waits for. A rollback that began before the last change
   * has not.
   */
  get #isUndone(): boolean {
    const { updateStatus: update } = this.service;
    if (!update || !isRolledBack(this.service) || this.#asked === "nothing") return false;
    const beganByItself = update.failure !== "";
    if (!update.isChangedSince) return this.#asked === "update" || beganByItself;
    return beganByItself && update.startedAtMs > (this.#wait.sinceMs ?? Infinity);
  }

  #nameOf({ id }: Slot): string {
    return `${nameOf(this.service)}.${id}`;
  }

  /**
   * What delays the service: a task that fits on no node, the slot with the most failures, a task that is not ready, or
   * one that may not start yet.
   */
  #trouble(): Rollout["trouble"] {
    const find = (
      verb: string,
      why: (task: Task) => string | false | undefined,
    ): Rollout["trouble"] => {
      const slot = this.#slots.find(({ task }) => task && isLive(task) && why(task));
      if (!slot?.task) return null;
      return {
        kind: "waits",
        taskId: slot.task.id,
        text: `${this.#nameOf(slot)} ${verb}: ${why(slot.task)}`,
      };
    };
    const [worst] = this.#crashing.toSorted(
      (a, b) => (b.crash?.times ?? 0) - (a.crash?.times ?? 0),
    );
    const fails =
      worst?.crash && worst.crash.times > 1
        ? {
            kind: "fails",
            taskId: worst.crash.task.id,
            text: `${this.#nameOf(worst)} ${failureText(worst.crash)}`,
          }
        : null;
    return (
      find("waits", (task) => stateOf(task) <= TaskState.PENDING && task.status?.err) ??
      fails ??
      find("is not ready", notReadyReason) ??
      find("waits", (task) => task.desiredState === TaskState.READY && task.origin?.waitsFor)
    );
  }

  #lines(total: number): Rollout["slots"] {
    const hostname = (id: string): string => hostnameOf(id, (one) => this.#view.node.get(one));
    if (this.#isIdle) {
      const nodes = new Set(this.#tasks.filter(isOnNode).map(({ nodeId }) => hostname(nodeId)));
      return [...nodes]
        .slice(0, SLOTS_SHOWN_MAX)
        .map((name) => make("RolloutSlot", { name, delay: "stopping" }));
    }
    const shown = this.#slots.filter(({ task }) => task && !(this.#isJob && hasEnded(task)));
    if ((this.#isJob ? shown.length : total) > SLOTS_SHOWN_MAX) return [];
    return shown.map(({ id, task = make("Task"), crash }, at) => ({
      name: typeof id === "string" ? hostname(id) : `${this.#isJob ? id : at + 1}/${total}`,
      state: stateOf(task),
      delay:
        crash && !isRunning(task)
          ? failureText(crash)
          : task.status?.err || notReadyReason(task) || (task.origin?.waitsFor ?? ""),
    }));
  }

  /** The state of the rollout before the time limits of {@link limited} are applied. */
  rollout(): Rollout {
    const { spec, updateStatus: update, holds } = this.service;
    const given = this.#isJob ? importedCompletions(this.service) : undefined;
    const done = given ?? this.#done.length;
    const total = this.#isIdle ? 0 : slotCount(this.service) || (given ?? this.#slots.length);
    const isUndone = !this.#isIdle && this.#isUndone;
    const base = make("Rollout", {
      state: "converging",
      done,
      total,
      isUndone,
      slots: this.#lines(total),
    });
    const running = { ...base, state: "running" };
    const failed = (reason: string): Rollout => ({ ...base, state: "failed", reason });
    // A stopped service is done only when all its tasks have ended, because a script may go on to work on its data.
    if (this.#isIdle) return this.#tasks.some(isOnNode) ? base : running;
    if (isWaiting(this.service) || (spec?.schedule && !this.#wait.awaitsSchedules)) return running;
    const isConverged = total > 0 && (this.#isJob ? done >= total : done === total);
    if (
      isHalted(this.service) &&
      !(this.#asked === "nothing" && isConverged && this.#crashing.length === 0)
    )
      return failed(
        `service ${isRolledBack(this.service) ? "rollback" : "update"} paused: ${update?.message}`,
      );
    const cause = update?.failure || update?.message;
    const success = isUndone ? failed(`the service was rolled back: ${cause}`) : running;
    if (isConverged) {
      const watchMs = Math.ceil(latest(this.#done.map((slot) => this.#watchMs(slot))));
      const hasStepsLeft = update?.state === UpdateStatusState.UPDATING && spec?.release;
      const badAnswers =
        isRolledBack(this.service) &&
        this.#tasks.some((task) => isRunning(task) && this.#isDirty(task));
      if (watchMs === 0 && !hasStepsLeft && !badAnswers)
        return { ...success, isComplete: this.#isJob };
      return { ...base, watchMs, trouble: this.#trouble() };
    }
    const over = this.#slots.flatMap(({ task, isOver }) => (task && isOver ? task : []));
    // A hold keeps a replica stopped for a backup, a move or a restore. Such replicas start again by themselves, unless
    // the hold is pinned, as after an interrupted restore.
    const goesOn =
      isUpdating(this.service) || (holds.length > 0 && !holds.some(({ isPinned }) => isPinned));
    if (goesOn || over.length === 0 || over.length + (this.#isJob ? 0 : done) !== total)
      return { ...base, trouble: this.#trouble() };
    const bad = over.filter((task) => !hasSucceeded(task));
    const why = bad[0]?.status?.err ? `: ${bad[0].status.err}` : "";
    if (bad.length > 0)
      return failed(`${bad.length} of ${total} tasks failed and are not restarted${why}`);
    if (!mayComplete(spec)) return success;
    if (!isServer(spec)) return { ...success, done: total, isComplete: done === 0 };
    const exposure = spec?.https?.sites.length ? "a site" : "a published port";
    return failed(
      `it has ${exposure}, but has exited with 0. Start it again: swarm restart ${nameOf(this.service)}`,
    );
  }

  /** Gives up on a converging service that makes no progress, although the swarm goes on trying. */
  limited(rollout: Rollout, stack: Pick<Reading, "progressMs" | "isWarmingUp">): Rollout {
    const { nowMs, sinceMs = 0 } = this.#wait;
    const { updateStatus: update, preStart: step } = this.service;
    const end = (state: string, reason: string): Rollout => ({
      ...rollout,
      state,
      reason,
      isRetried: true,
    });
    const isUnplaced = (task: Task): boolean =>
      stateOf(task) === TaskState.PENDING &&
      Boolean(task.status?.err) &&
      waitReason(task) !== "external-scheduler" &&
      nowMs - Math.max(sinceMs, this.#past(task.meta?.createdAtMs ?? nowMs)) >= UNPLACED_MS_MAX;
    if (rollout.trouble && this.#some(isUnplaced)) return end("unplaceable", rollout.trouble.text);
    // Updates and init steps have their own deadlines.
    if (isUpdating(this.service) || (step?.jobId && !step.error)) return rollout;
    const progressMs = Math.max(sinceMs, stack.progressMs, this.#past(update?.completedAtMs ?? 0));
    const crash = this.#crashing.find(
      (slot) => slot.crash && stateSince(slot.crash.task) - progressMs >= CRASHING_MS_MAX,
    )?.crash;
    const isStalled = nowMs - progressMs >= DEFAULTS.updateDeadlineMs;
    if (crash && (isStalled || !stack.isWarmingUp))
      return end("failed", `its tasks keep failing: one ${failureText(crash)}`);
    const { done, total, trouble } = rollout;
    const isBusy = (total > 0 && done === total) || this.#some(isUnderWay);
    if (isBusy || !isStalled) return rollout;
    return end(
      "failed",
      `it makes no progress: ${trouble?.text ?? `${done} of ${total} tasks run`}`,
    );
  }
}

/** The rollouts of services that start together, in their order. Their time limits start again while one of them makes progress. */
export function rolloutsOf(
  view: RolloutView,
  services: readonly Service[],
  wait: Wait,
): readonly Rollout[] {
  const readings = services.map((service) => new Reading(view, service, wait));
  const stack = {
    progressMs: latest(readings.map(({ progressMs }) => progressMs)),
    isWarmingUp: readings.some(({ isWarmingUp }) => isWarmingUp),
  };
  const rollouts = new Map<string, Rollout>();
  for (const reading of readings) {
    const own = reading.rollout();
    rollouts.set(
      nameOf(reading.service),
      own.state === "converging" ? reading.limited(own, stack) : own,
    );
  }
  // A service that waits for a failed dependency fails too. The loop also visits the entries that it adds, so failures
  // propagate.
  const needs = readings.flatMap(({ service, waitsForDependency }) =>
    (waitsForDependency ? (service.spec?.dependsOn ?? []) : []).map(({ serviceName }) => ({
      serviceName,
      name: nameOf(service),
    })),
  );
  const dependents = groupBy(needs, ({ serviceName }) => serviceName);
  const bad = new Map(
    [...rollouts].filter(([, { state }]) => state === "failed" || state === "unplaceable"),
  );
  for (const [needed, { state, isRetried }] of bad)
    for (const { name } of dependents.get(needed) ?? []) {
      const own = rollouts.get(name);
      if (own?.state !== "converging") continue;
      const shared = {
        ...own,
        state,
        isRetried,
        reason: `it depends on ${needed}, which does not run`,
      };
      rollouts.set(name, shared);
      bad.set(name, shared);
    }
  return [...rollouts.values()];
}
