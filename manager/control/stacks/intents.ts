/**
 * Records a request to stop, start, restart or remove services as an intent on each service. Also has the writes with
 * which manager/stacks/intents.ts carries intents out.
 */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { failedPrecondition, isSwarmError, noSuchObject, SwarmError } from "../../../lib/errors.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { checkSeen } from "../../../model/fingerprint.ts";
import { endsTasks, intentOrder, isPending, type WithIntent } from "../../../model/intent.ts";
import { labelOf, nameOf } from "../../../model/owner.ts";
import { withFailureKept } from "../../../model/release-state.ts";
import { isStoppedOrAtZero } from "../../../model/scale.ts";
import { precedesStart, withoutStop } from "../../../model/stopped.ts";
import { hasEnded, hostnameOf, indexOf, isLost, isOnNode } from "../../../model/task-state.ts";
import { isUpdating } from "../../../model/update-options.ts";
import { make } from "../../../proto/codec.ts";
import {
  ServiceDependencyCondition as Condition,
  type RecordIntentRequest,
  type RecordIntentResponse,
  type Service,
  type ServiceIntent,
  type Task,
} from "../../../proto/generated.ts";
import { askerOf } from "../../store/asker.ts";
import { checkServiceWrites } from "../../store/service-guards.ts";
import { versionOf } from "../../store/table.ts";
import type { StoreView } from "../../store/tables.ts";
import { Transaction } from "../../store/transaction.ts";
import type { Rpc } from "../context.ts";
import { hasLabel } from "../filter.ts";
import { removeUnusedNetwork } from "../networks.ts";
import { removeUnused } from "../secret-config-rules.ts";
import { startedService } from "../service-update.ts";
import { writeRemoval } from "../service-writes.ts";
import { withStopNoted } from "../stop-and-start.ts";
import { viewsAtEnd } from "./end-state.ts";
import { noteRemoval, servicesOf } from "./record.ts";

/** The conditions on which a start counts as done, from the weakest to the strongest. */
const GOALS: readonly string[] = ["started", "running", "completed"];

type Removed = Pick<RecordIntentResponse, "targets" | "leftovers">;

/** The service with its intent applied. Starting a service that is not stopped is a stop and a start in one write. */
export function afterIntent(service: WithIntent, nowMs: number): Service {
  const { spec, intent } = service;
  if (!spec || intent.action === "wait") return service;
  const stop = { stopped: true, stopTimeoutNs: intent.stopTimeoutNs };
  const isAsItIs = spec.stopped && intent.action === "start";
  const stopped = isAsItIs
    ? service
    : withStopNoted({ ...service, spec: { ...spec, ...stop } }, service, nowMs);
  return endsTasks(intent) ? stopped : startedService(stopped, nowMs);
}

/** The tasks since the service's last start, and for a job those of its current run. */
export function currentTasks(view: StoreView, service: Service): readonly Task[] {
  const run = indexOf(service.jobStatus?.jobIteration ?? null);
  return [...view.task.by("service", service.id)].filter((task) =>
    service.jobStatus ? indexOf(task.jobIteration) === run : !precedesStart(task, service),
  );
}

/** One warning for each node that is down while it has a task of the service, and so cannot report that the task has stopped. */
export function lostTaskWarnings(view: StoreView, service: Service): readonly string[] {
  const tasks = [...view.task.by("service", service.id)].filter(isOnNode);
  return [...new Set(tasks.map(({ nodeId }) => nodeId))]
    .filter((nodeId) => isLost(view.node.get(nodeId)))
    .map((nodeId) => hostnameOf(nodeId, (id) => view.node.get(id)))
    .map(
      (node) =>
        `node ${node} is down. If ${nameOf(service)} still runs there, it stops when the node is back`,
    );
}

/** Removes the stack's secrets, configs and networks that are unused and have not changed since the request. */
function removeObjects(tx: Transaction, end: StoreView, intent: ServiceIntent): Removed {
  const { id, stack, label } = intent;
  const removed = { targets: [] as Removed["targets"][number][], leftovers: [] as string[] };
  for (const kind of ["secret", "config", "network"] as const)
    for (const object of end[kind].all()) {
      const labels = object.spec?.annotations?.labels ?? {};
      if (labels[STACK_LABEL] !== stack || versionOf(object) > id) continue;
      if (label !== "" && !hasLabel(labels, label)) continue;
      try {
        if (kind === "network") removeUnusedNetwork(tx, object.id, null, end);
        else removeUnused(kind, tx, object.id, end);
        removed.targets.push({ kind, id: object.id, name: nameOf(object) });
      } catch (error) {
        if (!isSwarmError(error)) throw error;
        removed.leftovers.push(`${kind} ${nameOf(object)} stays: ${error.message}`);
      }
    }
  return removed;
}

/**
 * Removes `services` together, so that each stack's record is written once. If no service of `intent.stack` remains,
 * that stack's secrets, configs and networks are removed too.
 */
export function writeRemovals(
  tx: Transaction,
  services: readonly Service[],
  intent: ServiceIntent,
  nowMs: number,
): Removed {
  for (const service of services) {
    // Removing the service would drop its holds, the stored markers that keep its replicas stopped, and a later
    // deployment could start on half moved or half restored volumes.
    if (service.holds.some(({ isReleased }) => !isReleased))
      throw failedPrecondition(
        `service ${nameOf(service)} is held by an operation on its data. Next: swarm backup operations`,
        { details: { reason: "busy", name: nameOf(service) } },
      );
    writeRemoval(tx, service);
  }
  checkServiceWrites(tx);
  const removals = tx.changes.flatMap((one) => (one.action === "remove" ? one.id : []));
  const end = viewsAtEnd(tx.view, new Map(removals.map((id) => [id, null])))();
  const gone = services.map((one) => ({ ...one, spec: one.spec && withoutStop(one.spec) }));
  for (const ofStack of groupBy(gone, ({ spec }) => labelOf(spec, STACK_LABEL)).values())
    noteRemoval(tx, ofStack, nowMs);
  const isEmpty = intent.stack !== "" && servicesOf(end, intent.stack).length === 0;
  return isEmpty ? removeObjects(tx, end, intent) : { targets: [], leftovers: [] };
}

/** {@link writeRemovals}, with errors that say that no service was removed. */
function checkedRemovals(...removal: Parameters<typeof writeRemovals>): Removed {
  try {
    return writeRemovals(...removal);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    const { code, message, details } = error;
    throw new SwarmError(code, `nothing was removed, because ${message}`, { details });
  }
}

/** Whether the service is stopped, or all its tasks have ended by themselves and none follows. */
function needsStart(view: StoreView, service: Service): boolean {
  if (isStoppedOrAtZero(service) || service.spec?.schedule) return Boolean(service.spec?.stopped);
  const tasks = currentTasks(view, service);
  // A service that is being updated, or is stopped for a backup or move of its data, needs no start: those start its
  // replicas by themselves.
  const isIdle = !isUpdating(service) && service.holds.length === 0;
  return isIdle && tasks.length > 0 && tasks.every(hasEnded);
}

/**
 * Merges a start or restart into the service's pending intent, since several commands may start one service at once. A
 * start neither cancels a restart that is under way, nor weakens the goal of an earlier start.
 */
function joined(stored: Service, later: ServiceIntent): ServiceIntent {
  if (!isPending(stored) || later.action === "restart") return later;
  const { intent } = stored;
  const isStuck = intent.error !== "";
  if (endsTasks(intent) || (isStuck && intent.action !== "restart")) return later;
  const goal = GOALS.indexOf(later.goal) > GOALS.indexOf(intent.goal) ? later.goal : intent.goal;
  // A restart whose tasks have all ended gets another attempt.
  const isRetry = isStuck && later.action === "start";
  return {
    ...(intent.action === "wait" || isRetry ? later : intent),
    id: later.id,
    goal,
    error: "",
  };
}

/** Sets the goal of each service's start or restart to the strongest `depends_on` condition that the other services have on it. */
function withGoals(
  view: StoreView,
  services: readonly WithIntent[],
  { mustRun }: RecordIntentRequest,
): readonly WithIntent[] {
  const dependencies = services.flatMap(({ spec }) => spec?.dependsOn ?? []);
  const needs = groupBy(dependencies, ({ serviceName }) => serviceName.toLowerCase());
  return services.map((service) => {
    const { intent } = service;
    const asked = new Set(needs.get(nameOf(service).toLowerCase())?.map((one) => one.condition));
    const least = mustRun || asked.has(Condition.HEALTHY) ? "running" : "started";
    const goal = asked.has(Condition.COMPLETED) ? "completed" : least;
    const isRestart = intent.action === "restart";
    const action = isRestart || needsStart(view, service) ? intent.action : "wait";
    return {
      ...service,
      intent: joined(view.service.resolve(service.id), { ...intent, action, goal }),
    };
  });
}

/**
 * A completed release (deployment) of a stack shows as failed only while one of its services keeps crashing. Stopping
 * the service ends the crashes, so the failure is stored first.
 */
function noteCrashes(tx: Transaction, stopping: readonly Service[], nowMs: number): void {
  for (const [name, services] of groupBy(stopping, ({ spec }) => labelOf(spec, STACK_LABEL))) {
    const stack = tx.view.stack.get(name);
    if (stack?.releases.at(-1)?.state !== "done") continue;
    const noted = withFailureKept(tx.view, stack, services, nowMs);
    if (noted !== stack) tx.update("stack", noted);
  }
}

export const recordIntent: Rpc<"recordIntent"> = ({ store, clock }, request, call) =>
  store.update((tx) => {
    const { view } = tx;
    const { action, stopTimeoutNs, stack, label } = request;
    const fields = { action, stopTimeoutNs, stack, label, askedBy: askerOf(call) };
    const intent = make("ServiceIntent", { ...fields, id: store.version, phase: "waiting" });
    const named = [...new Set(request.serviceIds)].flatMap((id) => {
      const service = view.service.get(id);
      if (!service && action !== "remove") throw noSuchObject("service", id);
      return service ? { ...service, intent } : [];
    });
    checkSeen(
      named.filter(({ isOneOff }) => !isOneOff),
      request.seen,
    );
    const order = intentOrder(endsTasks(intent) ? named : withGoals(view, named, request));
    const services = [...order.keys()];
    // Unless the request is applied at once, its final state is tried in a transaction that is dropped, so that it is
    // refused before anything changes.
    const isImmediate = action === "remove" && (request.isImmediate || services.length === 0);
    const end = isImmediate ? tx : new Transaction(view);
    const removed =
      action === "remove" ? checkedRemovals(end, services, intent, clock.now()) : undefined;
    if (!removed) {
      for (const service of services) end.update("service", afterIntent(service, clock.now()));
      checkServiceWrites(end);
    }
    if (!isImmediate) for (const service of services) tx.update("service", service);
    if (action === "stop") noteCrashes(tx, services, clock.now());
    const targets = services.map((one) => ({ kind: "service", id: one.id, name: nameOf(one) }));
    return {
      id: intent.id,
      targets: [...targets, ...(removed?.targets ?? [])],
      warnings: removed ? services.flatMap((one) => lostTaskWarnings(view, one)) : [],
      leftovers: removed?.leftovers ?? [],
    };
  }, call);
