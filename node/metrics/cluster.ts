import type { Clock } from "../../lib/clock.ts";
import { firstOf } from "../../lib/first-of.ts";
import { inSlices } from "../../lib/in-slices.ts";
import type { ClusterCounts } from "../../manager/cluster-counts.ts";
import { addressUsage, HeldAddresses } from "../../manager/control/network-usage.ts";
import { completedSlots, TaskTally } from "../../manager/control/service-counts.ts";
import { CONDITIONS } from "../../contract/node-conditions.ts";
import { currentConditions } from "../../model/conditions.ts";
import { WAIT_REASONS, waitReason } from "../../model/wait-reason.ts";
import { FILTERS } from "../../manager/scheduler/filters/index.ts";
import type { Store } from "../../manager/store/store.ts";
import type { StoreView } from "../../manager/store/tables.ts";
import { isWaiting } from "../../model/release.ts";
import { stateOf } from "../../model/task-state.ts";
import {
  NodeState,
  TaskState,
  UpdateStatusState,
  type Node,
  type Service,
  type SubnetUsage,
} from "../../proto/generated.ts";
import {
  add,
  counter,
  gauge,
  histogram,
  samplesBy,
  samplesByState,
  type Family,
  type Sample,
} from "./family.ts";
import { isServer } from "../../model/completion.ts";

/** Maximum services and networks with their own series; the oldest are chosen. */
export const SERVICES_MAX = 2_000;
export const NETWORKS_MAX = 1_000;

/** Tasks counted between two turns of the event loop. */
const TASKS_PER_SLICE = 1_000;

/** States in which no update is under way. */
const SETTLED: ReadonlySet<number> = new Set([
  UpdateStatusState.UNKNOWN,
  UpdateStatusState.COMPLETED,
  UpdateStatusState.ROLLBACK_COMPLETED,
]);

const UPDATE_STATES: ReadonlyMap<number, string> = new Map(
  Object.entries(UpdateStatusState).map(([name, state]) => [state, name.toLowerCase()]),
);

export interface ClusterFacts {
  readonly store: Pick<Store, "view" | "scan">;
  readonly counts: Pick<ClusterCounts, "startTimes" | "updates" | "restartsOf">;
  readonly clock: Pick<Clock, "now" | "turn">;
}

/**
 * The metrics of the whole cluster, which every manager has. All come from one pass over the tasks, in slices, so
 * that a scrape delays no other work. Changes during the pass may or may not be counted.
 */
export async function clusterFamilies(
  facts: ClusterFacts,
  signal: AbortSignal,
): Promise<readonly Family[]> {
  const { store, counts } = facts;
  const { states, waiting, held, services } = await countAll(facts, signal);
  await facts.clock.turn();
  const { view } = store;
  const nodes = new Map<number, number>();
  for (const { status } of view.node.all()) add(nodes, status?.state ?? NodeState.UNKNOWN);
  const heldNodes = [...view.node.all()].filter(({ status }) => status?.absence?.held);
  return [
    gauge("swarm_manager_nodes", "Nodes by state", samplesByState(NodeState, nodes)),
    gauge(
      "swarm_manager_nodes_held",
      "Silent nodes whose tasks are not replaced yet, because many are silent at once",
      heldNodes.length,
    ),
    gauge(
      "swarm_manager_node_conditions",
      "Ready nodes that report a condition, by its reason",
      samplesBy("reason", countConditions(view)),
    ),
    gauge(
      "swarm_manager_tasks_total",
      "Tasks by observed state",
      samplesByState(TaskState, states),
    ),
    gauge(
      "swarm_tasks_waiting",
      "Tasks that should run and cannot start yet, by reason",
      samplesBy("reason", waiting),
    ),
    histogram(
      "swarm_dispatcher_scheduling_delay_seconds",
      "Time from the request for a task until it runs, while this manager leads",
      counts.startTimes,
    ),
    ...serviceFamilies(services, counts),
    ...addressFamilies(view, held),
    gauge(
      "swarm_metrics_left_out",
      "Objects without series of their own, because there are too many",
      samplesBy("kind", [
        ["service", Math.max(0, view.service.size - SERVICES_MAX)],
        ["network", Math.max(0, view.network.size - NETWORKS_MAX)],
      ]),
    ),
  ];
}

function countConditions(view: StoreView): ReadonlyMap<string, number> {
  const counts = new Map(Object.keys(CONDITIONS).map((reason) => [reason, 0]));
  for (const node of view.node.all())
    for (const reason of new Set(currentConditions(node).map((one) => one.reason)))
      if (counts.has(reason)) add(counts, reason);
  return counts;
}

/** The numbers of objects; 0 on workers. */
export function totalFamilies(view: StoreView | undefined): readonly Family[] {
  return (["service", "network", "secret", "config"] as const).map((kind) =>
    gauge(`swarm_manager_${kind}s_total`, `Number of ${kind}s`, view?.[kind].size ?? 0),
  );
}

interface TaskTotals {
  readonly states: ReadonlyMap<number, number>;
  readonly waiting: ReadonlyMap<string, number>;
  /** The addresses of tasks. */
  readonly held: HeldAddresses;
  /** The services with series of their own, by id. */
  readonly services: ReadonlyMap<string, CountedService>;
}

interface CountedService {
  readonly service: Service;
  readonly tally: TaskTally;
  /** The number of its replicas that have exited with 0 and are not restarted, and so do not count as desired. */
  readonly completed: number;
}

async function countAll({ store, clock }: ClusterFacts, signal: AbortSignal): Promise<TaskTotals> {
  const states = new Map<number, number>();
  const waiting = new Map(
    [...WAIT_REASONS, ...FILTERS.map(({ name }) => name)].map((reason) => [reason, 0]),
  );
  const held = new HeldAddresses();
  const services = new Map<string, CountedService>();
  for (const service of firstOf(store.view.service.all(), SERVICES_MAX))
    services.set(service.id, {
      service,
      tally: new TaskTally(service),
      completed: isServer(service.spec) ? 0 : completedSlots(service, store.view),
    });
  const node = (id: string): Node | undefined => store.view.node.get(id);
  await inSlices(
    store.scan("task"),
    (task) => {
      add(states, stateOf(task));
      held.addTask(task);
      const reason = waitReason(task);
      if (reason !== undefined) add(waiting, reason);
      services.get(task.serviceId)?.tally.add(task, node);
    },
    clock,
    signal,
    TASKS_PER_SLICE,
  );
  return { states, waiting, held, services };
}

function serviceFamilies(
  services: TaskTotals["services"],
  counts: ClusterFacts["counts"],
): readonly Family[] {
  const desired: Sample[] = [];
  const running: Sample[] = [];
  const restarts: Sample[] = [];
  const updates: Sample[] = [];
  for (const { service, tally, completed } of services.values()) {
    const labels = { service: service.spec?.annotations?.name ?? "" };
    const isJob = service.spec?.mode === "replicatedJob";
    desired.push({ labels, value: isJob ? tally.due : tally.desired - completed });
    running.push({ labels, value: tally.running });
    restarts.push({ labels, value: counts.restartsOf(service.id) });
    const state = service.spec?.stopped ? undefined : updateStateOf(service);
    if (state !== undefined) updates.push({ labels: { ...labels, state }, value: 1 });
  }
  return [
    gauge("swarm_service_tasks_desired", "Tasks that the service should have now", desired),
    gauge("swarm_service_tasks_running", "Running tasks of the service", running),
    counter(
      "swarm_service_restarts_total",
      "Tasks that replaced a failed one of the service, while this manager leads",
      restarts,
    ),
    gauge(
      "swarm_service_update_state",
      "1 for each service whose update or rollback is not over, with its state",
      updates,
    ),
    counter(
      "swarm_service_updates_total",
      "Updates of services by the state they have reached, while this manager leads",
      [...counts.updates].map(([state, value]) => ({ value, labels: labelsOf(state) })),
    ),
  ];
}

const labelsOf = (state: UpdateStatusState): { readonly state: string } => ({
  state: UPDATE_STATES.get(state) ?? "unknown",
});

/**
 * The state of an update or rollback that is not over; undefined if there is none. An update that has reached one of
 * its planned `wait` steps is `waiting`, not `paused`.
 */
function updateStateOf(service: Service): string | undefined {
  if (isWaiting(service)) return "waiting";
  const state = service.updateStatus?.state ?? UpdateStatusState.UNKNOWN;
  return SETTLED.has(state) ? undefined : labelsOf(state).state;
}

function addressFamilies(view: StoreView, held: HeldAddresses): readonly Family[] {
  held.addOthers(view);
  const { networks, pools } = addressUsage(view, held);
  const ofNetworks = firstOf(networks, NETWORKS_MAX).flatMap(({ name, subnets }) =>
    subnets.flatMap((usage) => samplesOfSubnet(usage, { network: name })),
  );
  return [
    gauge(
      "swarm_manager_network_addresses",
      "Addresses of networks by subnet and state",
      ofNetworks,
    ),
    gauge(
      "swarm_manager_pool_subnets",
      "Subnets of the address pools by state",
      pools.flatMap((usage) => samplesOfSubnet(usage, {})),
    ),
  ];
}

function samplesOfSubnet(
  { subnet, inUse, reserved, available }: SubnetUsage,
  labels: Readonly<Record<string, string>>,
): readonly Sample[] {
  const states = { used: inUse, reserved, free: available };
  return Object.entries(states).map(([state, value]) => ({
    value,
    labels: { ...labels, subnet, state },
  }));
}
