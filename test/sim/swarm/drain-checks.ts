import {
  DRAIN_ATTEMPTS_MAX,
  DRAIN_PLACE_WAIT_MS,
} from "../../../manager/orchestrator/plan/drain.ts";
import { slotKey } from "../../../manager/store/schema.ts";
import type { StoreEvent, StoreView } from "../../../manager/store/tables.ts";
import { stateOf } from "../../../model/task-state.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import {
  ChangeKind,
  NodeAvailability,
  NodeState,
  RestartPolicyCondition,
  TaskState,
  UpdateConfigOrder,
} from "../../../proto/generated.ts";
import type { RestartPolicy, Service, Task } from "../../../proto/generated.ts";
import { demand } from "../violation.ts";
import { trueMs } from "./clock-steps.ts";
import { show } from "./describe.ts";
import { isUpdating } from "./service-checks.ts";

/** Maximum age of the node's state that a decision was based on when it is committed, ms. */
const DECISION_AGE_MS = 3_000;

/**
 * A task on a drained node keeps running until its successor runs or has had its time, unless the service's update
 * order says otherwise.
 */
export function checkDrain(events: readonly StoreEvent[], view: StoreView): void {
  for (const event of events) {
    if (event.kind !== "task" || event.change !== ChangeKind.UPDATE || !event.old) continue;
    const { object: task, old } = event;
    const ended =
      old.desiredState === TaskState.RUNNING && task.desiredState === TaskState.SHUTDOWN;
    const service = view.service.get(task.serviceId);
    if (!ended || !service || stateOf(task) !== TaskState.RUNNING) continue;
    if (isPlain(service, task) && (isDraining(task, view) || makesWay(task, view)))
      demand(
        isFollowed(task, view),
        "drain",
        () => `${show(task)} is ended before its successor runs`,
      );
  }
}

/** Whether the drain is the only reason for the task to end. */
function isPlain(service: Service, task: Task): boolean {
  const { spec, specVersion } = service;
  const { update, task: template } = spec ?? {};
  const startsFirst = !update || update.order === UpdateConfigOrder.START_FIRST;
  const plain = spec?.mode === "replicated" && startsFirst && comesBack(template?.restart ?? null);
  return plain && !isUpdating(service) && specVersion?.index === task.specVersion?.index;
}

/** Whether every ended task is replaced. */
function comesBack(restart: RestartPolicy | null): boolean {
  if (!restart) return true;
  return restart.condition === RestartPolicyCondition.ANY && restart.maxAttempts === 0;
}

function isDraining(task: Task, view: StoreView): boolean {
  const node = view.node.get(task.nodeId);
  const settled =
    trueMs(task.meta?.updatedAtMs) - trueMs(node?.meta?.updatedAtMs) > DECISION_AGE_MS;
  const drained = node?.spec?.availability === NodeAvailability.DRAIN;
  return settled && drained && node.status?.state !== NodeState.DOWN;
}

/** Whether the task is stopped for a successor that a drain has prepared, although the two could overlap. */
function makesWay(task: Task, view: StoreView): boolean {
  if (task.preemption || storageOf(task.spec).isWritable || !task.stopsFirst) return false;
  return [...view.task.by("slot", slotKey(task))].some(
    (other) =>
      other.desiredState === TaskState.READY &&
      stateOf(other) === TaskState.READY &&
      /^moved: node \S+ is drained$/.test(other.origin?.reason ?? ""),
  );
}

function isFollowed(task: Task, view: StoreView): boolean {
  const now = trueMs(task.meta?.updatedAtMs);
  for (const other of view.task.by("slot", slotKey(task))) {
    if (other.id === task.id) continue;
    const age = now - trueMs(other.meta?.createdAtMs ?? now);
    const tries = (other.origin?.restarts ?? 0) - (task.origin?.restarts ?? 0);
    if (stateOf(other) === TaskState.RUNNING) return true;
    if (age >= DRAIN_PLACE_WAIT_MS || tries >= DRAIN_ATTEMPTS_MAX) return true;
  }
  return false;
}
