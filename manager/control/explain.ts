import type { QuotaChange } from "../../contract/api/quotas.ts";
import { assert } from "../../lib/assert.ts";
import { newId } from "../../lib/ids.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeState,
  PublishMode,
  type Node,
  type NodeVerdict,
  type PlanServiceResponse,
  type Service,
  type Task,
} from "../../proto/generated.ts";
import type { ServiceChanges } from "../../model/former-sites.ts";
import { portName } from "../../model/port-name.ts";
import { factsOf, type ClusterFacts } from "../scheduler/cluster-facts.ts";
import { nameOf } from "../scheduler/filters/filter.ts";
import { forecastService, type Forecast } from "../scheduler/forecast.ts";
import { isActive, isDatabaseServer, NodeInfo } from "../scheduler/node-info.ts";
import type { NodeSet } from "../scheduler/node-set.ts";
import { TimeSlicer } from "../scheduler/time-slicer.ts";
import { judge, smallestChange, type NodeFit } from "../scheduler/node-fit.ts";
import { planQuota } from "../store/quota.ts";
import { hasGivenUp, otherServersOf } from "../store/rule-context.ts";
import { refusalOfServices } from "../store/service-guards.ts";
import { Transaction } from "../store/transaction.ts";
import type { ControlModules, Rpc } from "./context.ts";
import { withDataAccess } from "./data-access.ts";
import { bootWaitText, replicaWaitOf } from "./replica-waits.ts";
import { forecastOptions, planNode, whatIf } from "./node-loss.ts";
import { checkNewName, checkReferences } from "./service-references.ts";
import { withUserScale } from "./user-scale.ts";
import { updatedService } from "./service-update.ts";
import { withMode } from "./service-writes.ts";
import { currentNodes } from "../scheduler/current-nodes.ts";
import { conditionsOf, makesLastChoice } from "../../model/conditions.ts";
import { PREEMPTION, waitReason } from "../../model/wait-reason.ts";
import { preemptionText } from "../../model/priority.ts";
import { scaledSpec } from "../../model/scale.ts";
import { unreachableNodes } from "../../model/unreachable-nodes.ts";
import { dirtyTest } from "../../model/up-to-date.ts";
import { checkService } from "./validate/service.ts";
import { stateOf } from "../../model/task-state.ts";
import { replacementNotes, replacementText } from "./replacement-text.ts";
import { waitText } from "./wait-text.ts";
import { dataRulesOf } from "./volume-forecast.ts";
import { clusterMounts } from "../../model/workload.ts";
import { checkImported } from "./validate/imported.ts";

function verdictOf(task: Task, { info, lacks }: NodeFit, isCutOff: boolean): NodeVerdict {
  const reasons = conditionsOf(info.node)
    .filter(makesLastChoice)
    .map(({ reason }) => reason);
  return make("NodeVerdict", {
    nodeId: info.id,
    hostname: nameOf(info),
    lacks: lacks.map(({ filter, what, needed, available, change }) =>
      make("Lack", { filter, what, needed, available, change }),
    ),
    serviceTasks: info.countOf(task.serviceId),
    tasks: info.total,
    lastChoice: isCutOff ? [...reasons, "node-unreachable"] : reasons,
  });
}

/** Describes why clients cannot reach the published ports of the task's service on some nodes. */
function portTroubles(task: Task, nodes: readonly Node[]): readonly string[] {
  const ports = new Set(
    (task.endpoint?.ports ?? [])
      .filter(({ publishMode }) => publishMode === PublishMode.INGRESS)
      .map(({ protocol, publishedPort }) => portName({ protocol, port: publishedPort })),
  );
  return nodes.flatMap(({ id, status, description }) =>
    status?.state === NodeState.READY
      ? (description?.networking?.portTroubles ?? [])
          .filter(({ port }) => ports.has(port))
          .map(({ port, reason }) => `${port} on node ${description?.hostname || id}: ${reason}`)
      : [],
  );
}

/** Explains a task's placement, or why it has none: lists what each node currently lacks for it. */
const explainTask: Rpc<"explainTask"> = async (modules, request, call) => {
  const { store, clock } = modules;
  const task = store.view.task.resolve(request.ref);
  const nodes =
    request.node === "" ? [...store.view.node.all()] : [store.view.node.resolve(request.node)];
  const slicer = new TimeSlicer(clock);
  const fits: NodeFit[] = [];
  const facts = factsOf(store);
  // Load all nodes only for cluster volumes and databases, whose placement depends on the tasks of other nodes.
  const picture =
    clusterMounts(task).length > 0 || isDatabaseServer(task)
      ? await currentNodes(modules, new Set(), call.signal)
      : undefined;
  // The task replaces the other tasks of its slot, so their resources count as free.
  const replaced = [...facts.slotOf(task)].filter(isActive);
  for (const other of [task, ...replaced]) picture?.forget(other);
  for (const node of nodes) {
    const info = picture?.get(node.id) ?? new NodeInfo(node, facts);
    if (!picture) for (const other of store.view.task.by("node", node.id)) info.add(other);
    for (const other of replaced) info.remove(other);
    fits.push(judge(task, info));
    if (slicer.isOver(true)) await slicer.pause();
    call.signal.throwIfAborted();
  }
  // A task of a global service can run only on its own node.
  const open = fits.filter(({ info }) => task.slot !== 0 || info.id === task.nodeId);
  const cutOff = unreachableNodes(store.view.node.all());
  const wait = replicaWaitOf(store.view, task) ?? null;
  const change = wait?.next ?? smallestChange(open) ?? "";
  return make("ExplainTaskResponse", {
    taskId: task.id,
    nodeId: task.nodeId,
    state: stateOf(task),
    message: preemptionText(task) || (task.status?.message ?? ""),
    err: task.status?.err ?? "",
    wait,
    waitsFor:
      replacementText(store.view, task) ||
      wait?.reason ||
      bootWaitText(store.view, task) ||
      waitText(task, store.view.node.get(task.nodeId)),
    nodes: fits.map((fit) => verdictOf(task, fit, cutOff.has(fit.info.id))),
    smallestChange: waitReason(task) === PREEMPTION ? "" : change,
    portTroubles: portTroubles(task, nodes),
  });
};

function sharesOf(nodes: NodeSet, { placed }: Forecast) {
  return [...placed].map(([nodeId, tasks]) => {
    const info = nodes.get(nodeId);
    return make("NodeShare", { nodeId, hostname: info ? nameOf(info) : nodeId, tasks });
  });
}

/**
 * Forecasts where the tasks of a service would run if its spec were written now. Applies the same checks as a
 * write.
 */
const planService: Rpc<"planService"> = async (modules, request, call) => {
  const { store, clock, random } = modules;
  const before = request.id === "" ? null : store.view.service.resolve(request.id).spec;
  const wanted = withMode(checkService(request.spec, before));
  const id = request.id === "" ? newId(random) : store.view.service.resolve(request.id).id;
  const stored = request.id === "" ? undefined : store.view.service.resolve(request.id);
  const spec = checkReferences(store.view, modules.raft.status(), wanted, stored?.id ?? "");
  if (!stored) checkNewName(store.view, spec);
  const planned: Service = stored
    ? updatedService(stored, spec, {
        nowMs: clock.now(),
        registryAuthFromPrevious: false,
        isProven: true,
      })
    : make("Service", {
        id,
        spec: withUserScale(spec, null).spec,
        imported: checkImported(request.imported, spec, store.view),
      });
  // Runs the access checks only. The transaction is never committed.
  withDataAccess(new Transaction(store.view), planned, call.caller, { stored });
  // Check the sites (domains that the proxy serves) only for updates. A plan for a new service may merely ask where a
  // volume belongs, with the mounts of a running service.
  const refusal = stored && refusalOfServices(store.view, new Map([[id, planned]]), {});
  if (refusal) throw refusal;
  const quota = planQuota(store.view, planned.spec, stored?.spec ?? null).map(quotaMessage);
  if (request.checkOnly) return make("PlanServiceResponse", { quota });
  return { ...(await forecastTasks(modules, planned, call.signal)), quota };
};

/**
 * What would become of the tasks of a service if it were stored as `planned`. Other services keep their tasks, except the
 * database servers that give up their files.
 * @param changes all services that are written or removed together with it
 */
export async function forecastTasks(
  modules: ControlModules,
  planned: Service,
  signal: AbortSignal,
  changes: ServiceChanges = new Map([[planned.id, planned]]),
): Promise<PlanServiceResponse> {
  const { store } = modules;
  const { spec } = planned;
  assert(spec, "a planned service has a spec");
  const serviceAfter = (id: string): Service | null | undefined =>
    changes.has(id) ? changes.get(id) : store.view.service.get(id);
  const facts: ClusterFacts = { ...factsOf(store), serviceSpec: (id) => serviceAfter(id)?.spec };
  const nodes = await currentNodes(modules, new Set(), signal, facts);
  for (const server of otherServersOf(store.view, planned))
    if (hasGivenUp(serviceAfter(server.serviceId), server, planned)) nodes.forget(server);
  const present = [...store.view.task.by("service", planned.id)].filter(isActive);
  if (spec.stopped) {
    const explanation = "it runs no tasks until it is started";
    return make("PlanServiceResponse", { removed: present.length, explanation });
  }
  const isDirty = dirtyTest(planned, (id) => store.view.node.get(id));
  const run = planned.jobStatus?.jobIteration?.index;
  // A job finishes the tasks it has started, until it is run again.
  const isUpToDate = (task: Task): boolean =>
    run === undefined ? !isDirty(task) : task.jobIteration?.index === run;
  const service = {
    id: planned.id,
    spec: scaledSpec(planned) ?? spec,
    present,
    isUpToDate,
    ...dataRulesOf(planned, store),
  };
  const forecast = await forecastService(service, nodes, forecastOptions(modules));
  const { kept, replaced, removed, waiting, explanation, leaving: withoutData } = forecast;
  const placements = sharesOf(nodes, forecast);
  return {
    placements,
    kept,
    replaced,
    removed,
    waiting,
    explanation,
    withoutData,
    quota: [],
    preempted: forecast.victims?.length ?? 0,
    replacement: replacementNotes(
      store.view,
      planned,
      present.filter((task) => !isUpToDate(task)),
    ),
  };
}

export const explainCalls = { explainTask, planService, planNode, whatIf };

export function quotaMessage(change: QuotaChange): PlanServiceResponse["quota"][number] {
  const { Team, Resource, Limit, Used, Added } = change;
  return { team: Team, resource: Resource, limit: Limit, used: Used, added: Added };
}
