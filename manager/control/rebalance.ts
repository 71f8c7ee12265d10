import { nameOf } from "../../model/owner.ts";
import { hostnameOf, isMoving, type NodeLookup } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskMoveStatePhase,
  TaskState,
  type Service,
  type Task,
  type TaskMoveState,
} from "../../proto/generated.ts";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import { TimeSlicer } from "../scheduler/time-slicer.ts";
import { isAtRest } from "../scheduler/rebalance/candidates.ts";
import type { RebalanceMove } from "../scheduler/rebalance/choose-moves.ts";
import { proposeMoves, writeMoves } from "../scheduler/rebalance/rebalance.ts";
import type { StoreView } from "../store/tables.ts";
import { readView, type Rpc } from "./context.ts";

const MOVES_MAX = 1_000;

/** The services in `refs`, each once, in that order; all services by name when `refs` is empty. */
function servicesOf(view: StoreView, refs: readonly string[]): readonly Service[] {
  if (refs.length > 0)
    return [...new Set([...new Set(refs)].map((ref) => view.service.resolve(ref)))];
  return [...view.service.all()].sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
}

/** Refuses services whose tasks cannot be moved now, and says why. */
function checkNamed(view: StoreView, services: readonly Service[]): void {
  for (const service of services) {
    const { spec, id } = service;
    const name = spec?.annotations?.name ?? id;
    const scheduler = spec?.task?.placement?.scheduler ?? "";
    if (spec?.mode !== "replicated")
      throw invalid(
        `service ${name} is not replicated: only tasks of replicated services can be moved`,
      );
    if (scheduler !== "") throw invalid(`service ${name} is placed by the scheduler ${scheduler}`);
    if (!isAtRest(service))
      throw failedPrecondition(
        `service ${name} is being updated, or its update is paused: finish that first`,
      );
    for (const task of view.task.by("service", id))
      if (isMoving(task) && task.desiredState <= TaskState.RUNNING)
        throw failedPrecondition(`tasks of service ${name} are already being moved`, {
          details: { reason: "busy", name },
        });
  }
}

/** Plans which tasks to move to other nodes and, unless it is a dry run, requests the moves. */
const rebalance: Rpc<"rebalance"> = async (modules, request, call) => {
  const { store, clock } = modules;
  const services = servicesOf(store.view, request.services);
  if (request.services.length > 0) checkNamed(store.view, services);
  const movesMax = Math.min(request.movesMax || MOVES_MAX, MOVES_MAX);
  const options = { movesMax, mayTake: () => true };
  const moves = await proposeMoves(modules, services, options, call.signal);
  const now = clock.now();
  if (!request.dryRun) await writeMoves(modules, moves, call.signal);
  return { moves: moves.map((move) => plannedState(store.view, move, now)) };
};

function plannedState(
  view: StoreView,
  { task, toNodeId }: RebalanceMove,
  now: number,
): TaskMoveState {
  const stored = view.task.get(task.id);
  const requestedAtMs = stored?.move?.requestedAtMs ?? now;
  return make("TaskMoveState", {
    ...placeOf(view, task, toNodeId),
    requestedAtMs,
    phase: TaskMoveStatePhase.WAITING,
  });
}

function placeOf(view: StoreView, task: Task, toNodeId: string) {
  const node: NodeLookup = (id) => view.node.get(id);
  return {
    taskId: task.id,
    serviceId: task.serviceId,
    serviceName: task.serviceAnnotations?.name ?? "",
    slot: task.slot,
    fromNodeId: task.nodeId,
    fromHostname: hostnameOf(task.nodeId, node),
    toNodeId,
    toHostname: hostnameOf(toNodeId, node),
  };
}

/** The state of the requested moves, as far back as the task history goes. */
const listMoves: Rpc<"listMoves"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const moves: TaskMoveState[] = [];
  const slicer = new TimeSlicer(modules.clock);
  for (const service of servicesOf(view, request.services)) {
    moves.push(...movesOf(modules.store.view, service));
    if (slicer.isOver(true)) await slicer.pause();
  }
  return { moves };
};

function movesOf(view: StoreView, service: Service): readonly TaskMoveState[] {
  const tasks = [...view.task.by("service", service.id)];
  const successors = new Map(
    tasks.flatMap((task) => (task.origin?.movedTaskId ? [[keyOf(task.origin), task]] : [])),
  );
  const moved = tasks.filter(({ move }) => move !== null);
  const known = new Set(moved.map(({ id }) => id));
  // The moved task may have been pruned from the history while its successor still exists.
  const forgotten = [...successors.values()].filter(
    ({ origin }) => !known.has(origin?.movedTaskId ?? ""),
  );
  return [
    ...moved.map((task) => moveStateOf(view, task, successors.get(moveKey(task)))),
    ...forgotten.map((task) => moveStateOfForgotten(view, task)),
  ];
}

const keyOf = (origin: { readonly movedTaskId: string; readonly moveRequestedAtMs: number }) =>
  `${origin.movedTaskId}/${origin.moveRequestedAtMs}`;

const moveKey = ({ id, move }: Task): string => `${id}/${move?.requestedAtMs ?? 0}`;

function moveStateOf(view: StoreView, task: Task, successor: Task | undefined): TaskMoveState {
  const fields = {
    ...placeOf(view, task, task.move?.nodeId ?? ""),
    requestedAtMs: task.move?.requestedAtMs ?? 0,
    successorId: successor?.id ?? "",
  };
  const say = (phase: TaskMoveStatePhase, reason = "") =>
    make("TaskMoveState", { ...fields, phase, reason });
  if (!isMoving(task)) return say(TaskMoveStatePhase.GIVEN_UP, task.moveRefusal?.reason ?? "");
  if (task.desiredState > TaskState.RUNNING) return ended(say, successor);
  if (!successor) return say(TaskMoveStatePhase.WAITING);
  return say(TaskMoveStatePhase.STARTING, successor.status?.err || successor.status?.message);
}

/** The task is shutting down, because its successor runs or for another reason. */
function ended(
  say: (phase: TaskMoveStatePhase, reason?: string) => TaskMoveState,
  successor: Task | undefined,
): TaskMoveState {
  const hasRun = (successor?.status?.state ?? TaskState.NEW) >= TaskState.RUNNING;
  if (successor && hasRun) return say(TaskMoveStatePhase.DONE);
  return say(TaskMoveStatePhase.GIVEN_UP, "the task ended before its successor ran");
}

function moveStateOfForgotten(view: StoreView, successor: Task): TaskMoveState {
  return make("TaskMoveState", {
    ...placeOf(view, successor, successor.nodeId),
    taskId: successor.origin?.movedTaskId ?? "",
    fromNodeId: "",
    fromHostname: "",
    requestedAtMs: successor.origin?.moveRequestedAtMs ?? 0,
    phase: TaskMoveStatePhase.DONE,
    successorId: successor.id,
  });
}

export const rebalanceCalls = { rebalance, listMoves };
