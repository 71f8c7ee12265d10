import { isAvailable, stateOf } from "../../../model/task-state.ts";
import { isJob } from "../../../model/workload.ts";
import { NODE_REASON } from "../../../manager/orchestrator/plan/enforce.ts";
import { updateOptions, type UpdateOptions } from "../../../model/update-options.ts";
import { slotKey } from "../../../manager/store/schema.ts";
import type { StoreEvent, StoreView } from "../../../manager/store/tables.ts";
import {
  Departure,
  ChangeKind,
  NodeAvailability,
  NodeState,
  TaskState,
  UpdateConfigFailureAction,
  UpdateStatusState,
  type Service,
  type Task,
} from "../../../proto/generated.ts";
import { demand } from "../violation.ts";
import { show } from "./describe.ts";
import { endedBy } from "./restart-checks.ts";
import { isUpdating } from "./service-checks.ts";

/** A failure this recent may have been reported while the update was being completed, ms. */
const FRESH_MS = 2_000;

/** The observed progress of one update. */
interface Seen {
  /** Slots whose first task of the update failed early, with the time at which that was known, ms. */
  readonly failed: Map<string, number>;
  /** Slots that were started, with the time since which their first task has run. */
  readonly begun: Map<string, number | undefined>;
  /** Slots in which a task ran or was about to run when they were started. */
  readonly taken: Set<string>;
}

const slotOf = ({ slot, nodeId }: Task): string => (slot === 0 ? nodeId : String(slot));
/** Whether a task was ended because of its node: the global service no longer has a slot there. */
const hasLostItsPlace = ({ slot, status }: Task): boolean =>
  slot === 0 && [status?.message, status?.err].includes(NODE_REASON);
const { COMPLETED, ROLLBACK_COMPLETED } = UpdateStatusState;

/** Follows every update through its tasks, and compares them with the reported status. */
export class UpdateChecks {
  readonly #nowMs: () => number;
  readonly #seen = new Map<string, Seen>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  check(events: readonly StoreEvent[], view: StoreView): void {
    const ended = endedBy(events);
    for (const event of events) {
      if (event.kind === "task" && event.change !== ChangeKind.REMOVE) {
        this.#follow(event.object, event.old, view, ended);
        if (ended.has(event.object.id)) this.#stopped(event.object, view);
      } else if (event.kind === "service" && event.old) this.#judge(event.object, event.old, view);
    }
  }

  #of(serviceId: string, startedAtMs: number): Seen {
    const key = `${serviceId}@${startedAtMs}`;
    let seen = this.#seen.get(key);
    if (!seen)
      this.#seen.set(key, (seen = { failed: new Map(), begun: new Map(), taken: new Set() }));
    return seen;
  }

  #follow(task: Task, old: Task | undefined, view: StoreView, ended: ReadonlySet<string>): void {
    const { updateStartedAtMs = 0, reason = "" } = task.origin ?? {};
    if (updateStartedAtMs === 0 || !reason.startsWith("update")) return;
    const service = view.service.get(task.serviceId);
    if (!service) return;
    const seen = this.#of(task.serviceId, updateStartedAtMs);
    const slot = slotOf(task);
    if (!old) {
      if (!seen.begun.has(slot)) seen.begun.set(slot, undefined);
      if (!isTaken(task, view, ended)) return;
      seen.taken.add(slot);
      checkParallelism(task, service, seen, view, task.meta?.createdAtMs ?? 0);
      return;
    }
    if (stateOf(task) === stateOf(old)) return;
    const now = this.#nowMs();
    // A lost node reports its progress when it comes back. By then another task has the slot.
    const wanted = task.desiredState <= TaskState.COMPLETE;
    if (wanted && stateOf(task) === TaskState.RUNNING)
      seen.begun.set(slot, seen.begun.get(slot) ?? now);
    const failed =
      stateOf(task) === TaskState.FAILED ||
      (stateOf(task) === TaskState.REJECTED && !hasLostItsPlace(task));
    const since = seen.begun.get(slot);
    const early = since === undefined || now - since < updateOptions(service).monitorMs - FRESH_MS;
    if (failed && early && isUpdating(service)) seen.failed.set(slot, now);
  }

  /** A slot that was prepared ahead counts against the parallelism from when its old task is stopped. */
  #stopped(old: Task, view: StoreView): void {
    const service = view.service.get(old.serviceId);
    const slot = [...view.task.by("slot", slotKey(old))];
    const successor = slot.find((task) => task.desiredState <= TaskState.COMPLETE);
    if (!service || !successor?.origin || !isAvailable(old) || isGone(old, view)) return;
    checkParallelism(
      successor,
      service,
      this.#of(service.id, successor.origin.updateStartedAtMs),
      view,
      old.meta?.updatedAtMs ?? 0,
    );
  }

  #judge(service: Service, old: Service, view: StoreView): void {
    const { updateStatus: status } = service;
    if (!status || !isUpdating(old) || service.specVersion?.index !== old.specVersion?.index)
      return;
    if (status.state !== COMPLETED && status.state !== ROLLBACK_COMPLETED) return;
    const name = service.spec?.annotations?.name ?? "";
    const options = updateOptions(old);
    const seen = this.#of(service.id, status.startedAtMs);
    const stale = [...seen.failed.values()].filter((at) => at < status.completedAtMs - FRESH_MS);
    const strict =
      options.maxFailureRatio === 0 && options.failureAction !== UpdateConfigFailureAction.CONTINUE;
    const honest = !strict || stale.length === 0;
    demand(honest, "update", () => `the update of ${name} completes with ${stale.length} failures`);
    const last = lastRun(service, options, seen, view);
    const watched = status.completedAtMs - last >= options.monitorMs - FRESH_MS;
    demand(
      watched,
      "update",
      () => `the update of ${name} completes before its last task is watched`,
    );
    this.#checkLeftBehind(service, view);
  }

  /** No slot was left with a task of an older specification. */
  #checkLeftBehind(service: Service, view: StoreView): void {
    if (isJob(service.spec)) return;
    const image = (task: Task): string =>
      task.spec?.runtime === "container" ? task.spec.container.image : "";
    const wanted = service.spec?.task?.runtime === "container" && service.spec.task.container.image;
    for (const task of view.task.by("service", service.id)) {
      const live = task.desiredState <= TaskState.COMPLETE && stateOf(task) <= TaskState.RUNNING;
      if (!live || isGone(task, view)) continue;
      const slot = [...view.task.by("slot", slotKey(task))];
      const current = slot.some((other) => image(other) === wanted);
      demand(current, "update", () => `the update is completed without ${show(task)}`);
    }
  }
}

/**
 * When the last of the update's tasks that should still run started to run, ms. A task that did not run within its
 * deadline is not waited for: it may start while the update is being completed.
 */
function lastRun(
  { id, updateStatus }: Service,
  options: UpdateOptions,
  seen: Seen,
  view: StoreView,
): number {
  const { startedAtMs = 0, completedAtMs = 0 } = updateStatus ?? {};
  let last = -Infinity;
  for (const task of view.task.by("service", id)) {
    if (task.origin?.updateStartedAtMs !== startedAtMs) continue;
    if (task.desiredState > TaskState.COMPLETE || isGone(task, view)) continue;
    const began = seen.begun.get(slotOf(task)) ?? -Infinity;
    const overdue = began - (task.meta?.createdAtMs ?? 0) >= options.deadlineMs;
    if (!overdue || began < completedAtMs - FRESH_MS) last = Math.max(last, began);
  }
  return last;
}

/** Whether the task's node cannot keep the task or accepts no new ones, so that its slot is not updated. */
function isGone({ nodeId, slot }: Task, view: StoreView): boolean {
  if (nodeId === "") return false;
  const node = view.node.get(nodeId);
  const { availability } = node?.spec ?? {};
  const closed = availability === NodeAvailability.DRAIN || (slot === 0 && availability !== 0);
  if (closed || node?.description?.departure === Departure.SHUTDOWN) return true;
  return node === undefined || node.status?.state === NodeState.DOWN;
}

/**
 * Whether `made` replaces a task that ran or should have run: one that is still wanted, or one `ended` by the same
 * commit. Failed and lost tasks are replaced anyway, whatever other tasks of the slot are ending.
 */
function isTaken(made: Task, view: StoreView, ended: ReadonlySet<string>): boolean {
  for (const task of view.task.by("slot", slotKey(made))) {
    if (task.id === made.id || stateOf(task) > TaskState.RUNNING || isGone(task, view)) continue;
    if (task.desiredState <= TaskState.COMPLETE || ended.has(task.id)) return true;
  }
  return false;
}

/** No more slots are updated at once than the configuration allows. Those past their deadline at `atMs` do not count. */
function checkParallelism(
  made: Task,
  service: Service,
  seen: Seen,
  view: StoreView,
  atMs: number,
): void {
  const update = service.updateStatus?.startedAtMs ?? 0;
  const { parallelism } = updateOptions(service);
  if (!isUpdating(service) || made.origin?.updateStartedAtMs !== update) return;
  const busy = [...view.task.by("service", service.id)].filter(
    (task) =>
      task.origin?.updateStartedAtMs === update &&
      task.origin.reason.startsWith("update") &&
      seen.taken.has(slotOf(task)) &&
      !isGone(task, view) &&
      task.desiredState <= TaskState.COMPLETE &&
      stateOf(task) < TaskState.RUNNING &&
      (task.id === made.id ||
        (task.meta?.createdAtMs ?? 0) > atMs - updateOptions(service).deadlineMs),
  );
  // As many again may be prepared, while their old tasks keep running.
  const isAhead = (task: Task): boolean =>
    task.desiredState === TaskState.READY &&
    [...view.task.by("slot", slotKey(task))].some(
      (old) => stateOf(old) === TaskState.RUNNING && old.desiredState <= TaskState.COMPLETE,
    );
  const begun = busy.filter((task) => !isAhead(task));
  const text = (): string =>
    `${begun.length} of ${parallelism} at a time: ${busy.map(show).join(", ")}`;
  demand(begun.length <= parallelism && busy.length <= 2 * parallelism, "update", text);
}
