/** What becomes of services when nodes go down, or are drained. */
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { nodeFits } from "../../model/constraint.ts";
import { asStaying } from "../../model/replacement-phase.ts";
import { belowMinimumText, decide, slotIdOf, startsFirst } from "../../model/stop-rule.ts";
import { isDrained, isLost, isRunning, isVacated, serves } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeAvailability,
  type ControlApi,
  type LeavingApi,
  type Node,
  type ReplicaFate,
  type Service,
  type ServiceFate,
  type Task,
} from "../../proto/generated.ts";
import { currentNodes } from "../scheduler/current-nodes.ts";
import { forecastLoss, type Forecast, type ForecastOptions } from "../scheduler/forecast.ts";
import { isActive } from "../scheduler/node-info.ts";
import type { NodeSet } from "../scheduler/node-set.ts";
import { TimeSlicer } from "../scheduler/time-slicer.ts";
import { defaultStrategyOf } from "../scheduler/strategies/index.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import { slotKey } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";
import { tasksInSlot } from "../store/volume-lookup.ts";
import type { ControlModules, Rpc } from "./context.ts";
import { servicesAwaitingEviction } from "./possible-writers.ts";
import {
  dataAt,
  hasRejoined,
  isMovable,
  keepsImageFiles,
  replicasOn,
  wouldWait,
} from "./replica-data.ts";

export function forecastOptions({ store, clock, random }: ControlModules): ForecastOptions {
  return {
    defaultStrategy: defaultStrategyOf(store.view),
    nowMs: clock.monotonic(),
    random,
    slicer: new TimeSlicer(clock),
  };
}

function tasksOn(view: StoreView, nodeIds: ReadonlySet<string>): readonly Task[] {
  return [...nodeIds].flatMap((id) => [...view.task.by("node", id)]).filter(isActive);
}

/** Whether the successor of `task` would wait for its node, however long that is away. */
function waitsForNode(view: StoreView, { serviceId, slot, nodeId }: Task): boolean {
  const service = view.service.get(serviceId);
  return service !== undefined && wouldWait(view, { service, slot }, nodeId);
}

/** What happens to some nodes. */
interface Disruption {
  readonly nodeIds: ReadonlySet<string>;
  /** `down`: they go silent. `update`: they stop the tasks that no longer suit them. */
  readonly kind: "down" | "update" | "removal";
  /** Whether the tasks of a service there end. @default all do */
  readonly stops?: (service: Service | undefined) => boolean;
  /** Whether the nodes take no new task of a service. @default they take none */
  readonly refuses?: (service: Service) => boolean;
}

function endingTasks(view: StoreView, { nodeIds, kind, stops }: Disruption): readonly Task[] {
  return tasksOn(view, nodeIds).filter(({ serviceId, slot, nodeId }) => {
    const service = view.service.get(serviceId);
    if (service && kind === "removal" && hasRejoined(view, { service, slot }, nodeId)) return false;
    return stops?.(service) ?? true;
  });
}

/**
 * One task for each slot that loses its replica in the disruption. During a replacement a slot has two tasks for one
 * replica; all tasks of such a slot are taken out of `nodes`, which frees their resources.
 */
function lostReplicas(view: StoreView, disruption: Disruption, nodes: NodeSet): readonly Task[] {
  const down = disruption.nodeIds;
  const stays = (task: Task): boolean =>
    !down.has(task.nodeId) && serves(task, (id) => view.node.get(id));
  return endingTasks(view, disruption).flatMap((task) => {
    const slot = [...view.task.by("slot", slotKey(task))].filter(isActive);
    const replica = slot.find(stays) ?? slot.find(isRunning) ?? slot[0];
    if (replica?.id !== task.id) return [];
    for (const other of slot) nodes.forget(other);
    return asStaying(task);
  });
}

async function forecastsWithout(
  modules: ControlModules,
  disruption: Disruption,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Forecast>> {
  const { store } = modules;
  const nodes = await currentNodes(modules, disruption.nodeIds, signal);
  const lost = lostReplicas(store.view, disruption, nodes);
  return forecastLoss(lost, nodes, forecastOptions(modules), (task) =>
    waitsForNode(store.view, task),
  );
}

function movedBy(forecast: Forecast | undefined): number {
  return [...(forecast?.placed.values() ?? [])].reduce((sum, count) => sum + count, 0);
}

/**
 * Why `skep.min-available` would keep some tasks of the service on those nodes forever; empty if it would not.
 * Simulates the drain with the stop rule: first the `moved` tasks that get a successor elsewhere, one by one, then the
 * others, which stay missing.
 */
function belowMinimum(
  view: StoreView,
  service: Service | undefined,
  nodeIds: ReadonlySet<string>,
  moved: number,
): string {
  if (!service?.spec?.minAvailable) return "";
  const ctx = ruleContextOf(service, view);
  const serving = [...view.task.by("running", service.id)].filter((task) => serves(task, ctx.node));
  const leaving = serving.filter(({ nodeId }) => nodeIds.has(nodeId));
  for (const [at, task] of leaving.entries()) {
    const isReplaced = at < moved;
    if (isReplaced && startsFirst(ctx, "drain", task)) continue;
    if (!decide(ctx, { kind: "stop", cause: "drain", task }).isAllowed) {
      const lasting = leaving.length - Math.max(at, moved);
      return belowMinimumText(service, ctx.available().size - Math.max(1, lasting));
    }
    if (!isReplaced) ctx.noteDown(slotIdOf(task));
  }
  return "";
}

/**
 * Throws unless every service keeps its `skep.min-available` when the node is drained. Nodes that are already drained
 * or shutting down count as gone too.
 */
export async function mustSurviveDrain(
  modules: ControlModules,
  nodeId: string,
  signal: AbortSignal,
): Promise<void> {
  const { store } = modules;
  const limited = new Set(
    tasksOn(store.view, new Set([nodeId]))
      .map(({ serviceId }) => serviceId)
      .filter((id) => store.view.service.get(id)?.spec?.minAvailable),
  );
  if (limited.size === 0) return;
  const vacated = [...store.view.node.all()].filter(isVacated).map(({ id }) => id);
  const down = new Set([nodeId, ...vacated]);
  const forecasts = await forecastsWithout(modules, { nodeIds: down, kind: "update" }, signal);
  const texts = [...limited]
    .map((id) =>
      belowMinimum(store.view, store.view.service.get(id), down, movedBy(forecasts.get(id))),
    )
    .filter(Boolean);
  if (texts.length === 0) return;
  const name = store.view.node.get(nodeId)?.description?.hostname || nodeId;
  throw failedPrecondition(
    `node ${name} was not drained: ${texts.join("; ")}. Bring the missing replicas back first (swarm service ps SERVICE), or run: swarm node drain --force ${name}`,
  );
}

/** What becomes of the replicas that have data on the nodes, by the id of their service. */
function replicaFates(
  view: StoreView,
  { nodeIds, kind, stops, refuses }: Disruption,
): ReadonlyMap<string, readonly { readonly fate: ReplicaFate }[]> {
  const fates = [...nodeIds].flatMap((nodeId) =>
    replicasOn(view, nodeId).flatMap((replica) => {
      const { service, slot } = replica;
      if (refuses?.(service) === false) return [];
      if (kind === "removal" && hasRejoined(view, replica, nodeId)) return [];
      const data = dataAt(view, replica, nodeId);
      const names = [...data.volumes, ...data.directories];
      const waits = wouldWait(view, replica, nodeId, kind === "removal");
      const task = tasksInSlot(view, { serviceId: service.id, slot, nodeId }).find(
        (one) => one.nodeId === nodeId && isActive(one) && !isLost(view.node.get(nodeId)),
      );
      const isStopped = task !== undefined && (stops?.(service) ?? true);
      const hasData = names.length > 0 || (waits && task !== undefined);
      const mayWait =
        !hasData && isStopped && kind !== "removal" && keepsImageFiles(view, service, task);
      if (!hasData && !mayWait) return [];
      const fate = make("ReplicaFate", {
        slot,
        data: names,
        directories: data.directories,
        stops: isStopped,
        waits,
        mayWait,
        isMovable: isMovable(view, replica, nodeId, data),
      });
      return { serviceId: service.id, fate };
    }),
  );
  const sorted = fates.toSorted((a, b) => a.fate.slot - b.fate.slot);
  return groupBy(sorted, ({ serviceId }) => serviceId);
}

/** Why tasks of a service would not run, or not at once; empty if they would. */
function explanationOf(
  forecast: Forecast | undefined,
  replicas: readonly ReplicaFate[],
  isEvictionNeeded: boolean,
): string {
  const waiting = replicas.filter(({ stops, waits }) => stops && waits).length;
  const hasData = replicas.some(({ data }) => data.length > 0);
  if (waiting > 0 && waiting === forecast?.waiting)
    return hasData ? "it waits for the node with its data" : "it waits for its node";
  const eviction = "it has shared storage, and moves only after swarm node evict";
  return forecast?.explanation || (isEvictionNeeded ? eviction : "");
}

async function forecastOf(
  modules: ControlModules,
  disruption: Disruption,
  signal: AbortSignal,
): Promise<readonly ServiceFate[]> {
  const forecasts = await forecastsWithout(modules, disruption, signal);
  const { view } = modules.store;
  const down = disruption.nodeIds;
  const withData = replicaFates(view, disruption);
  const victims = [...forecasts.values()].flatMap((one) => one.victims ?? []);
  const lostOf = groupBy(
    [...endingTasks(view, disruption), ...victims],
    ({ serviceId }) => serviceId,
  );
  const awaiting = disruption.kind === "down" ? servicesAwaitingEviction(view, down) : [];
  const fateOf = (serviceId: string): ServiceFate => {
    const service = view.service.get(serviceId);
    const forecast = forecasts.get(serviceId);
    const gone = lostOf.get(serviceId) ?? [];
    const goneIds = new Set(gone.map(({ id }) => id));
    const serving = [...view.task.by("running", serviceId)].filter(
      (task) => !goneIds.has(task.id) && serves(task, (id) => view.node.get(id)),
    );
    const untouched = new Set(serving.map(slotIdOf)).size;
    const minimum = service?.spec?.minAvailable ?? 0;
    const moved = movedBy(forecast);
    const replicas = (withData.get(serviceId) ?? []).map(({ fate }) => fate);
    const isEvictionNeeded = awaiting.includes(serviceId);
    const waitsForBoot =
      disruption.kind === "down" && replicas.some(({ stops, mayWait }) => stops && !mayWait);
    return make("ServiceFate", {
      serviceId,
      name: (gone[0]?.serviceAnnotations ?? service?.spec?.annotations)?.name ?? "",
      volumes: [...new Set(replicas.flatMap(({ data }) => data))].toSorted(),
      replicas,
      needsEviction: isEvictionNeeded,
      untouched,
      keepsMinimum: minimum > 0 && untouched >= minimum,
      moved,
      lost: forecast?.waiting ?? 0,
      preempted: gone.filter(({ nodeId }) => !down.has(nodeId)).length,
      explanation: explanationOf(forecast, replicas, isEvictionNeeded),
      // A node that is down may be rebooting. Tasks with data on it wait for it, so none counts as moved.
      belowMinimum: belowMinimum(view, service, down, waitsForBoot ? 0 : moved),
    });
  };
  return [...new Set([...lostOf.keys(), ...withData.keys(), ...awaiting])].map(fateOf);
}

/** Forecasts what a new spec of a node, or its removal, would stop. The quorum has its own checks. */
export const planNode: Rpc<"planNode"> = async (modules, { id, spec }, call) => {
  const node = modules.store.view.node.resolve(id);
  const nodeIds = new Set([node.id]);
  const changed: Node = { ...node, spec, role: spec?.desiredRole ?? node.role };
  const isExcluded = (service: Service | undefined): boolean => {
    const constraints = service?.spec?.task?.placement?.constraints ?? [];
    return nodeFits(node, constraints) && !nodeFits(changed, constraints);
  };
  const closes =
    spec?.availability !== NodeAvailability.ACTIVE &&
    spec?.availability !== node.spec?.availability;
  const update: Disruption = {
    nodeIds,
    kind: "update",
    stops: (service) => (closes && isDrained(changed)) || isExcluded(service),
    refuses: (service) => closes || isExcluded(service),
  };
  const disruption: Disruption = spec ? update : { nodeIds, kind: "removal" };
  return { services: await forecastOf(modules, disruption, call.signal), keepsQuorum: true };
};

/** Forecasts which services would survive the loss of nodes. */
export const whatIf: Rpc<"whatIf"> = async (modules, request, call) => {
  const { store, raft } = modules;
  if (request.down.length === 0) throw invalid("name at least one node that goes down");
  const down = new Set(request.down.map((ref) => store.view.node.resolve(ref).id));
  const services = await forecastOf(modules, { nodeIds: down, kind: "down" }, call.signal);
  // Managers that are down stay members, so they count towards the size of the quorum.
  const voters = raft.status().members.filter(({ learner }) => !learner);
  const left = voters.filter(({ nodeId, reachable }) => reachable && !down.has(nodeId));
  return { services, keepsQuorum: left.length > voters.length / 2 };
};

/**
 * Lets a node ask what its own departure would cause. Services that would only be preempted on other nodes are left
 * out, because a worker may not learn about them.
 */
export function leavingApi(control: Pick<ControlApi, "whatIf">): LeavingApi {
  return {
    async forecastLeave(_, call) {
      const loss = await control.whatIf({ down: [call.caller.nodeId] }, call);
      const isOwn = ({ preempted, replicas }: ServiceFate): boolean =>
        preempted === 0 || replicas.length > 0;
      return { ...loss, services: loss.services.filter(isOwn) };
    },
  };
}
