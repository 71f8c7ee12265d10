import type { StoreEvent, StoreView } from "../../../manager/store/tables.ts";
import { indexOf, stateOf } from "../../../model/task-state.ts";
import {
  ChangeKind,
  NodeState,
  ScheduleConcurrency,
  TaskState,
  UpdateConfigOrder,
  type Service,
  type Task,
} from "../../../proto/generated.ts";
import { checkTransitions } from "../transitions.ts";
import { demand } from "../violation.ts";
import { trueMs } from "./clock-steps.ts";
import { show } from "./describe.ts";
import { hashOf } from "./digest.ts";

type TaskEvent = Extract<StoreEvent, { kind: "task" }>;

const DAY_MS = 24 * 3600_000;

const isOnNode = (task: Task): boolean =>
  stateOf(task) >= TaskState.ASSIGNED && stateOf(task) <= TaskState.RUNNING;

/** Whether the task's node is unreachable. */
function isLost(task: Task, view: StoreView): boolean {
  const node = view.node.get(task.nodeId);
  return node === undefined || node.status?.state === NodeState.DOWN;
}

/** The invariants of every task that a commit changes. */
export function checkTasks(events: readonly StoreEvent[], view: StoreView): void {
  const slots = new Set<string>();
  for (const event of events) {
    if (event.kind !== "task") continue;
    checkTask(event, view);
    const { serviceId, slot, nodeId } = event.object;
    slots.add(slot === 0 ? `${serviceId}/@${nodeId}` : `${serviceId}/${slot}`);
  }
  for (const slot of slots) checkSlot(slot, view);
}

function checkTask({ change, object: task, old }: TaskEvent, view: StoreView): void {
  if (change === ChangeKind.REMOVE) return checkRemoved(task, view);
  checkReason(task);
  checkTransitions(old, task);
  if (!old) return checkCreated(task);
  checkWriters(task, old);
  if (stateOf(task) === TaskState.ORPHANED && stateOf(old) !== TaskState.ORPHANED)
    checkOrphaned(task, view);
}

/** The tasks of a lost node stay assigned to it for a day, whichever manager leads. */
function checkOrphaned(task: Task, view: StoreView): void {
  const node = view.node.get(task.nodeId);
  const since = trueMs(task.meta?.updatedAtMs) - trueMs(node?.meta?.updatedAtMs);
  const lost = node === undefined || since >= DAY_MS;
  demand(lost, "orphan", () => `${show(task)} is given up while its node may come back`);
}

function checkCreated(task: Task): void {
  const named = task.serviceId !== "" && task.serviceAnnotations?.name !== "";
  demand(named, "task-without-service", () => `${show(task)} is made for no service`);
  const state = stateOf(task);
  const isReady = state === TaskState.PENDING && task.endpoint !== null;
  const isFresh = state === TaskState.NEW || isReady;
  demand(isFresh, "one-writer", () => `${show(task)} is not made as NEW, or without an endpoint`);
}

/** A task that may still be running is not removed from the store. */
function checkRemoved(task: Task, view: StoreView): void {
  const gone = !isOnNode(task) || isLost(task, view);
  demand(gone, "live-task-removed", () => `${show(task)} is taken out while it is on its node`);
}

/** Every task that does not run has a reason. */
function checkReason(task: Task): void {
  const { message = "", err = "" } = task.status ?? {};
  const told = message !== "" || err !== "";
  demand(told, "reason", () => `${show(task)} has neither message nor error`);
  const state = stateOf(task);
  const bad = state === TaskState.FAILED || state === TaskState.REJECTED;
  demand(!bad || err !== "", "reason", () => `${show(task)} has no error`);
}

/** Each field has one writer, states only increase, and a task's identity never changes. */
function checkWriters(task: Task, old: Task): void {
  const say = (what: string) => (): string => `${what} of ${show(task)} changes`;
  const same =
    task.serviceId === old.serviceId &&
    task.slot === old.slot &&
    task.specVersion?.index === old.specVersion?.index &&
    task.jobIteration?.index === old.jobIteration?.index;
  demand(same, "one-writer", say("the identity"));
  demand(hashOf(task.spec) === hashOf(old.spec), "one-writer", say("the spec"));
  const placed =
    task.nodeId === old.nodeId || (old.nodeId === "" && stateOf(old) < TaskState.ASSIGNED);
  demand(placed, "one-writer", say("the node"));
  const observed = stateOf(task) >= stateOf(old);
  demand(observed, "state-falls", () => `${show(task)} falls back from state ${stateOf(old)}`);
  const wanted = task.desiredState >= old.desiredState;
  demand(wanted, "state-falls", () => `${show(task)} was wanted at ${old.desiredState} before`);
  const both = task.desiredState !== old.desiredState && stateOf(task) !== stateOf(old);
  demand(
    !both || stateOf(old) < TaskState.ASSIGNED,
    "one-writer",
    say("desired and observed state"),
  );
}

/**
 * Limits the tasks of a slot that may run at the same time: one, or two during a replacement. Runs of a job that may
 * overlap have their own.
 */
function checkSlot(key: string, view: StoreView): void {
  const service = view.service.get(key.slice(0, key.indexOf("/")));
  if (!service) return;
  const active: Task[] = [];
  for (const task of view.task.by("slot", key)) {
    const wanted = task.desiredState > TaskState.READY && task.desiredState <= TaskState.COMPLETE;
    if (wanted && stateOf(task) <= TaskState.RUNNING && !isLost(task, view)) active.push(task);
  }
  const sideBySide = service.spec?.schedule?.concurrency === ScheduleConcurrency.ALLOW;
  const runOf = ({ jobIteration }: Task): number => (sideBySide ? indexOf(jobIteration) : 0);
  for (const run of new Set(active.map(runOf)))
    checkRun(
      key,
      service,
      active.filter((task) => runOf(task) === run),
    );
}

function checkRun(key: string, service: Service, told: readonly Task[]): void {
  // A task that is moved keeps running until its successor runs, whatever the update order.
  const moved = told.some(({ id }) => told.some(({ origin }) => origin?.movedTaskId === id));
  // So does a task whose node is back at the last moment.
  const isBack = told.some(({ id }) => told.some(({ origin }) => origin?.standsInFor === id));
  const most = mayOverlap(service) || moved || isBack ? 2 : 1;
  const text = (): string => told.map(show).join(", ");
  demand(told.length <= most, "slot", () => `slot ${key} has ${told.length} of ${most}: ${text()}`);
}

/** Whether two tasks of one slot may run at the same time. */
export function mayOverlap({ spec, previousSpec }: Service): boolean {
  // After a change of the service's specification, there may be tasks of both update orders.
  const configs = [spec?.update, spec?.rollback, previousSpec?.update, previousSpec?.rollback];
  const drained = !spec?.update;
  return drained || configs.some((config) => config?.order === UpdateConfigOrder.START_FIRST);
}
