import { storageOf } from "../../../model/data/task-storage.ts";
import { nodeFits } from "../../../model/constraint.ts";
import { reservationOf } from "../../../model/reservation.ts";
import { slotKey } from "../../../manager/store/schema.ts";
import type { StoreEvent, StoreView } from "../../../manager/store/tables.ts";
import { stateOf } from "../../../model/task-state.ts";
import {
  NodeAvailability,
  NodeState,
  PublishMode,
  TaskState,
  type Node,
  type Task,
} from "../../../proto/generated.ts";
import { demand } from "../violation.ts";
import { show } from "./describe.ts";
import { hashOf } from "./digest.ts";

/** Maximum age of the node's state that a decision was based on when it is committed, µs. */
const DECISION_AGE_US = 3_000_000;

const isOnNode = (task: Task): boolean =>
  stateOf(task) >= TaskState.ASSIGNED && stateOf(task) <= TaskState.RUNNING;

const mayRun = ({ desiredState }: Task): boolean =>
  desiredState > TaskState.READY && desiredState <= TaskState.COMPLETE;

/** The tasks that take room on the node of `task`. A prepared successor has the room of the task that stops first for it. */
function neighboursOf(task: Task, view: StoreView): readonly Task[] {
  const all = [...view.task.by("node", task.nodeId)].filter(
    (one) => isOnNode(one) && !one.lacksRoom,
  );
  const isReplaced = (old: Task): boolean =>
    old.stopsFirst &&
    all.some((one) => one.desiredState === TaskState.READY && slotKey(one) === slotKey(old));
  // The slot's room passes on from a successor that was withdrawn, and so will never start.
  const isWithdrawn = (one: Task): boolean =>
    one.desiredState === TaskState.REMOVE &&
    stateOf(one) <= TaskState.READY &&
    slotKey(one) === slotKey(task);
  return all.filter((one) => !isReplaced(one) && !isWithdrawn(one));
}

/** A task that was prepared in the room of another one does not start beside it. */
function checkReleased(task: Task, view: StoreView): void {
  const isBeside = [...view.task.by("slot", slotKey(task))].some(
    (old) => old.stopsFirst && old.nodeId === task.nodeId && isOnNode(old),
  );
  const isUp = view.node.get(task.nodeId)?.status?.state !== NodeState.DOWN;
  demand(
    !task.lacksRoom && !(isBeside && isUp),
    "reservations",
    () => `${show(task)} starts without room`,
  );
}

/** The invariants of each placement. */
export class PlacementChecks {
  readonly #now: () => number;
  /** Time of the last change of each node's spec, µs. */
  readonly #changedAt = new Map<string, number>();

  constructor(now: () => number) {
    this.#now = now;
  }

  check(events: readonly StoreEvent[], view: StoreView): void {
    for (const event of events) {
      if (event.kind === "node" && hashOf(event.object.spec) !== hashOf(event.old?.spec ?? null))
        this.#changedAt.set(event.object.id, this.#now());
      if (event.kind !== "task" || !event.old) continue;
      const { object: task, old } = event;
      if (task.preemption && !old.preemption) checkVictim(task, view);
      const isReleased = old.desiredState === TaskState.READY && mayRun(task);
      if (isReleased) checkReleased(task, view);
      if (task.lacksRoom) continue;
      if (stateOf(old) >= TaskState.ASSIGNED || stateOf(task) !== TaskState.ASSIGNED) continue;
      checkRoom(task, view);
      checkNeighbours(task, view);
      const node = view.node.get(task.nodeId);
      if (node) checkOverlays(task, node, view);
      if (node && this.#now() - (this.#changedAt.get(node.id) ?? 0) > DECISION_AGE_US)
        checkNode(task, node);
    }
  }
}

/** Only a preemptible replica without local data is displaced, and only for a higher priority. */
function checkVictim(task: Task, view: StoreView): void {
  const spec = view.service.get(task.serviceId)?.spec;
  const yields = !spec || (spec.preemptible && spec.priority < task.preemption!.priority);
  demand(
    yields && task.slot !== 0 && storageOf(task.spec).kind !== "node",
    "preemption",
    () => `${show(task)} may not be displaced`,
  );
}

/** The reservations on a node do not exceed its resources. */
function checkRoom(task: Task, view: StoreView): void {
  const total = view.node.get(task.nodeId)?.description?.resources;
  if (!total || !reservationOf(task)) return;
  let [cpus, memory] = [0, 0];
  for (const other of neighboursOf(task, view)) {
    for (const one of [other.spec, ...(other.spec?.sidecars ?? [])]) {
      cpus += one?.resources?.reservations?.nanoCpus ?? 0;
      memory += one?.resources?.reservations?.memoryBytes ?? 0;
    }
  }
  // Successors that were withdrawn before they started may still overbook a resource that this task does not need.
  const { nanoCpus = 0, memoryBytes = 0 } = reservationOf(task) ?? {};
  const fits =
    (nanoCpus === 0 || cpus <= total.nanoCpus) &&
    (memoryBytes === 0 || memory <= total.memoryBytes);
  demand(
    fits,
    "reservations",
    () => `${show(task)} does not fit beside ${neighboursOf(task, view).map(show).join(", ")}`,
  );
}

/** Host ports are used only once, and a service does not exceed its limit of replicas per node. */
function checkNeighbours(task: Task, view: StoreView): void {
  const most = task.spec?.placement?.maxReplicas ?? 0;
  const ports = hostPorts(task);
  let siblings = 0;
  for (const other of neighboursOf(task, view)) {
    const active = other.desiredState <= TaskState.COMPLETE && !other.stopsFirst;
    const alike = hashOf(other.spec?.placement ?? null) === hashOf(task.spec?.placement ?? null);
    if (other.serviceId === task.serviceId && active && alike) siblings++;
    const clash = other.id !== task.id && hostPorts(other).some((port) => ports.includes(port));
    demand(!clash, "host-port", () => `${show(task)} and ${show(other)} have one port`);
  }
  const few = most === 0 || siblings <= most;
  demand(few, "max-replicas", () => `${show(task)} is number ${siblings} of ${most}`);
}

function hostPorts({ endpoint }: Task): readonly string[] {
  return (endpoint?.spec?.ports ?? [])
    .filter((port) => port.publishMode === PublishMode.HOST && port.publishedPort !== 0)
    .map((port) => `${port.protocol}/${port.publishedPort}`);
}

/** A node without overlay support has no task on overlays other than the routing mesh. */
function checkOverlays(task: Task, node: Node, view: StoreView): void {
  if (node.description?.networking?.overlays) return;
  const own = task.networks.filter(({ networkId }) => !view.network.get(networkId)?.spec?.ingress);
  demand(own.length === 0, "overlays", () => `${show(task)} is placed where no overlay can be`);
}

function checkNode(task: Task, node: Node): void {
  const active = node.spec?.availability === NodeAvailability.ACTIVE;
  demand(active, "availability", () => `${show(task)} is placed on a node that takes none`);
  const fits = nodeFits(node, task.spec?.placement?.constraints ?? []);
  demand(fits, "constraint", () => `${show(task)} is placed against its constraints`);
}
