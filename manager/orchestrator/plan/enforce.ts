import { nodeFits } from "../../../model/constraint.ts";
import { amountsByKind, reservationOf } from "../../../model/reservation.ts";
import { decide } from "../../../model/stop-rule.ts";
import { stateOf } from "../../../model/task-state.ts";
import { isHalted, isUpdating } from "../../../model/update-options.ts";
import { isJob } from "../../../model/workload.ts";
import { make } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  TaskState,
  type Node,
  type Service,
  type Task,
  type Volume,
} from "../../../proto/generated.ts";
import { ruleContextOf } from "../../store/rule-context.ts";
import type { StoreView } from "../../store/tables.ts";
import { lastGood } from "./release.ts";

const NODE_MESSAGE = "task rejected by constraint enforcer";
/** The error of a task whose node no longer meets its constraints; the same text as in SwarmKit. */
export const NODE_REASON = "assigned node no longer meets constraints";
const VOLUME_MESSAGE = "task rejected by volume enforcer";
const VOLUME_REASON = "attached to volume which is being drained";

/**
 * The tasks that must leave `node`, marked as REJECTED: the constraints of their service do not hold, or the node
 * has fewer resources than its tasks reserve. The oldest tasks keep their place. Only active nodes are checked:
 * draining and pausing have their own rules.
 */
export function planEnforceNode(view: StoreView, node: Node, now: number): readonly Task[] {
  if (node.spec?.availability !== NodeAvailability.ACTIVE) return [];
  const rejected: Task[] = [];
  const room = roomOf(node);
  const tasks = [...view.task.by("node", node.id)].filter(occupiesNode).sort(byAge);
  for (const task of tasks) {
    const service = view.service.get(task.serviceId);
    const spec = awaitsUpdate(task, service) ? task.spec : (service?.spec?.task ?? task.spec);
    // A task that is only prepared (desired state READY) does not count: it may be waiting to take over the resources
    // of another task.
    const needsRoom = task.desiredState !== TaskState.READY;
    const fits =
      nodeFits(node, spec?.placement?.constraints ?? []) && (!needsRoom || take(room, task));
    if (!fits && mayBeRejected(task, service, view))
      rejected.push(rejectedTask(task, now, NODE_MESSAGE, NODE_REASON));
  }
  return rejected;
}

/** Whether an update that is under way or paused has yet to reach the task, and so to apply the new constraints to it. */
function awaitsUpdate({ specVersion }: Task, service: Service | undefined): boolean {
  if (!service || specVersion?.index === service.specVersion?.index) return false;
  return isUpdating(service) || isHalted(service) || lastGood(service) !== undefined;
}

/**
 * Whether the stop rule (model/stop-rule.ts) allows a rejection. The successor of a rejected task starts while the node
 * is still stopping the task, which is unsafe for a task that writes data. `planDrain` moves such tasks instead.
 */
function mayBeRejected(task: Task, service: Service | undefined, view: StoreView): boolean {
  if (!service || isJob(service.spec)) return true;
  return decide(ruleContextOf(service, view), { kind: "stop", cause: "rejection", task }).isAllowed;
}

/** The tasks that use `volume` while it is drained, marked as REJECTED. */
export function planEnforceVolume(view: StoreView, volume: Volume, now: number): readonly Task[] {
  if (volume.spec?.availability !== NodeAvailability.DRAIN) return [];
  return [...view.task.by("volume", volume.id)]
    .filter(occupiesNode)
    .map((task) => rejectedTask(task, now, VOLUME_MESSAGE, VOLUME_REASON));
}

/** Whether the task occupies its node and can be evicted from it. */
function occupiesNode(task: Task): boolean {
  const state = stateOf(task);
  if (state < TaskState.ASSIGNED || state >= TaskState.COMPLETE) return false;
  return task.desiredState >= TaskState.ASSIGNED && task.desiredState <= TaskState.COMPLETE;
}

function byAge(a: Task, b: Task): number {
  return (a.meta?.createdAtMs ?? 0) - (b.meta?.createdAtMs ?? 0) || (a.id < b.id ? -1 : 1);
}

interface Room {
  cpu: number;
  memory: number;
  readonly generic: Map<string, number>;
}

/** The resources of `node`; undefined if its description names none. */
function roomOf(node: Node): Room | undefined {
  const resources = node.description?.resources;
  if (!resources) return undefined;
  const generic = amountsByKind(resources.generic);
  return { cpu: resources.nanoCpus, memory: resources.memoryBytes, generic };
}

/** Subtracts the reservation of `task` from `room`. If there is not enough, subtracts nothing and returns false. */
function take(room: Room | undefined, task: Task): boolean {
  const wanted = reservationOf(task);
  if (!room || !wanted) return true;
  if (wanted.nanoCpus > room.cpu || wanted.memoryBytes > room.memory) return false;
  const generic = [...amountsByKind(wanted.generic)].map(
    ([kind, amount]) => [kind, (room.generic.get(kind) ?? 0) - amount] as const,
  );
  if (generic.some(([, left]) => left < 0)) return false;
  room.cpu -= wanted.nanoCpus;
  room.memory -= wanted.memoryBytes;
  for (const [kind, left] of generic) room.generic.set(kind, left);
  return true;
}

function rejectedTask(task: Task, now: number, message: string, err: string): Task {
  const state = TaskState.REJECTED;
  const fields = { ...task.status, state, message, err, timestampMs: now, appliedAtMs: now };
  return { ...task, status: make("TaskStatus", fields) };
}
