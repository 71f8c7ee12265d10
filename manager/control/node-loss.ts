/** What becomes of services when nodes go down, or are drained. */
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { storageAt } from "../../model/data/bind-sources.ts";
import { asStaying } from "../../model/replacement-phase.ts";
import { isSticky, mustWait } from "../../model/data/volume-policy.ts";
import {
  belowMinimumText,
  decide,
  slotIdOf,
  startsFirst,
  waitsForEviction,
} from "../../model/stop-rule.ts";
import { isRunning, isVacated, serves } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import type { Service, ServiceFate, Task } from "../../proto/generated.ts";
import { currentNodes } from "../scheduler/current-nodes.ts";
import { forecastLoss, type Forecast, type ForecastOptions } from "../scheduler/forecast.ts";
import { isActive } from "../scheduler/node-info.ts";
import type { NodeSet } from "../scheduler/node-set.ts";
import { Pace } from "../scheduler/pace.ts";
import { defaultStrategyOf } from "../scheduler/strategies/index.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import { slotKey } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import type { ControlModules, Rpc } from "./context.ts";
import { dataOn } from "./volume-forecast.ts";

export function forecastOptions({ store, clock, random }: ControlModules): ForecastOptions {
  return {
    defaultStrategy: defaultStrategyOf(store.view),
    nowMs: clock.monotonic(),
    random,
    pace: new Pace(clock),
  };
}

function tasksOn(view: StoreView, nodeIds: ReadonlySet<string>): readonly Task[] {
  return [...nodeIds].flatMap((id) => [...view.task.by("node", id)]).filter(isActive);
}

/** Whether the successor of `task` would wait for its node, however long that is away. */
function waitsForNode(view: StoreView, task: Task): boolean {
  const service = view.service.get(task.serviceId);
  const [cluster] = view.cluster.all();
  if (!service) return false;
  const volumes = volumeLookupOf(view);
  const { kind } = storageAt(task, volumes, service.spec?.task);
  return isSticky(service) || (mustWait({ service, cluster, volumes }) && kind === "node");
}

/**
 * One task for each slot that loses its replica with the nodes in `down`. During a replacement a slot has a second task,
 * which is not another replica, and is taken out of `nodes`.
 */
function lostReplicas(view: StoreView, down: ReadonlySet<string>, nodes: NodeSet): readonly Task[] {
  const stays = (task: Task): boolean =>
    !down.has(task.nodeId) && serves(task, (id) => view.node.get(id));
  return tasksOn(view, down).flatMap((task) => {
    const slot = [...view.task.by("slot", slotKey(task))].filter(isActive);
    const replica = slot.find(stays) ?? slot.find(isRunning) ?? slot[0];
    if (replica?.id !== task.id) return [];
    for (const other of slot) nodes.forget(other);
    return asStaying(task);
  });
}

async function forecastsWithout(
  modules: ControlModules,
  down: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Forecast>> {
  const { store } = modules;
  const nodes = await currentNodes(modules, down, signal);
  const lost = lostReplicas(store.view, down, nodes);
  return forecastLoss(lost, nodes, forecastOptions(modules), (task) =>
    waitsForNode(store.view, task),
  );
}

function movedBy(forecast: Forecast | undefined): number {
  return [...(forecast?.placed.values() ?? [])].reduce((sum, count) => sum + count, 0);
}

/**
 * Why the stop rule would never let all tasks of the service leave those nodes; empty if it would. It plays the drain through:
 * first the `moved` tasks that get a successor elsewhere, one by one, and then the others, which stay missing.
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
    if (isReplaced && startsFirst(service, "drain", task)) continue;
    if (!decide(ctx, { kind: "stop", cause: "drain", task }).isAllowed) {
      const lasting = leaving.length - Math.max(at, moved);
      return belowMinimumText(service, ctx.available().size - Math.max(1, lasting));
    }
    if (!isReplaced) ctx.noteDown(slotIdOf(task));
  }
  return "";
}

/** Throws unless every service keeps its `skep.min-available` when the node is drained, after those that are emptied already. */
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
  const forecasts = await forecastsWithout(modules, down, signal);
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

/** Why the successors of `lost` would not start by themselves; empty if they would. */
function evictionNote(
  view: StoreView,
  service: Service | undefined,
  lost: readonly Task[],
): string {
  const waits =
    service && lost.some((task) => waitsForEviction(ruleContextOf(service, view), task));
  return waits ? "it has shared storage, and moves only after swarm node evict" : "";
}

/** Forecasts which services would survive the loss of nodes. */
export const whatIf: Rpc<"whatIf"> = async (modules, request, call) => {
  const { store, raft } = modules;
  if (request.down.length === 0) throw invalid("name at least one node that goes down");
  const down = new Set(request.down.map((ref) => store.view.node.resolve(ref).id));
  const forecasts = await forecastsWithout(modules, down, call.signal);
  const { view } = store;
  const data = dataOn(down, view);
  const victims = [...forecasts.values()].flatMap((one) => one.victims ?? []);
  const lostOf = groupBy([...tasksOn(view, down), ...victims], ({ serviceId }) => serviceId);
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
    const hasData = gone.some((task) => storageAt(task, volumeLookupOf(view)).holdsReplica);
    return make("ServiceFate", {
      serviceId,
      name: (gone[0]?.serviceAnnotations ?? service?.spec?.annotations)?.name ?? "",
      volumes: [...(data.get(serviceId) ?? [])].toSorted(),
      untouched,
      keepsMinimum: minimum > 0 && untouched >= minimum,
      moved,
      lost: forecast?.waiting ?? 0,
      preempted: gone.filter(({ nodeId }) => !down.has(nodeId)).length,
      explanation: forecast?.explanation || evictionNote(view, service, gone),
      // In a reboot, tasks with data on these nodes wait for them instead of moving.
      belowMinimum: belowMinimum(view, service, down, hasData ? 0 : moved),
    });
  };
  const services = [...new Set([...lostOf.keys(), ...data.keys()])].map(fateOf);
  // Managers that are down stay members, so they count towards the size of the quorum.
  const voters = raft.status().members.filter(({ learner }) => !learner);
  const left = voters.filter(({ nodeId, reachable }) => reachable && !down.has(nodeId));
  return { services, keepsQuorum: left.length > voters.length / 2 };
};
