import { overlap, parseAddress, parseSubnet, sizeOf } from "../../../lib/subnet.ts";
import { networkUsage } from "../../../manager/control/network-usage.ts";
import type { StoreEvent, StoreView } from "../../../manager/store/tables.ts";
import { usageOfPools } from "../../../model/address-pools.ts";
import { stateOf } from "../../../model/task-state.ts";
import { subnetsOfNetworks, subnetsOfNodes } from "../../../model/used-subnets.ts";
import {
  ChangeKind,
  EndpointSpecMode,
  PublishMode,
  TaskState,
  type EndpointSpec,
  type Network,
  type NetworkAttachment,
  type Node,
  type Service,
  type Task,
  type TaskSpec,
} from "../../../proto/generated.ts";
import { demand } from "../violation.ts";
import { show } from "./describe.ts";

/** Whether a task is running or may still run. */
function isLive(task: Task): boolean {
  const begins = stateOf(task) >= TaskState.ASSIGNED || task.desiredState <= TaskState.COMPLETE;
  return begins && stateOf(task) <= TaskState.RUNNING;
}

const isOverlay = ({ spec }: Network): boolean =>
  ["", "overlay"].includes(spec?.driver?.name ?? "");

const publishes = (endpoint: EndpointSpec | null | undefined): boolean =>
  endpoint?.ports.some(({ publishMode }) => publishMode === PublishMode.INGRESS) ?? false;

/** The overlays that a workload should be on. */
function overlaysOf(
  view: StoreView,
  task: TaskSpec | null | undefined,
  endpoint: EndpointSpec | null | undefined,
): readonly Network[] {
  const ids = new Set(task?.networks.map(({ target }) => target));
  return [...view.network.all()].filter(
    (network) =>
      (ids.has(network.id) && isOverlay(network)) ||
      (network.spec?.ingress === true && publishes(endpoint)),
  );
}

function* addressesOf(attachments: readonly NetworkAttachment[]): Iterable<string> {
  for (const { networkId, addresses } of attachments)
    for (const cidr of addresses) yield `${networkId} ${cidr.split("/")[0]}`;
}

/** The addresses of an object. */
function* heldBy({ kind, object }: Pick<StoreEvent, "kind" | "object">): Iterable<string> {
  if (kind === "task" && isLive(object as Task)) yield* addressesOf((object as Task).networks);
  if (kind === "node") yield* addressesOf((object as Node).attachments);
  if (kind === "service")
    for (const { networkId, addr } of (object as Service).endpoint?.virtualIps ?? [])
      yield `${networkId} ${addr.split("/")[0]}`;
}

/** An address has one holder, and a task that may be placed has all its addresses. */
export class AddressChecks {
  readonly #holders = new Map<string, string>();

  check(events: readonly StoreEvent[], view: StoreView): void {
    for (const event of events) {
      const { kind, object, old } = event;
      const owner = `${kind} ${object.id}`;
      for (const address of old ? heldBy({ kind, object: old }) : [])
        if (this.#holders.get(address) === owner) this.#holders.delete(address);
      if (kind !== "network" && event.change !== ChangeKind.REMOVE)
        for (const address of heldBy(event)) this.#take(address, owner);
      if (kind === "task" && event.change !== ChangeKind.REMOVE) checkTask(object, old, view);
      if (kind === "network" && event.change !== ChangeKind.REMOVE) checkNetwork(object, view);
    }
  }

  #take(address: string, owner: string): void {
    const holder = this.#holders.get(address);
    const message = (): string => `${holder} and ${owner} both have ${address}`;
    demand(holder === undefined || holder === owner, "address-twice", message);
    this.#holders.set(address, owner);
  }
}

/** A task that has left NEW has an address on each of its overlays. */
function checkTask(task: Task, old: Task | undefined, view: StoreView): void {
  if (stateOf(task) === TaskState.NEW || (old && stateOf(old) !== TaskState.NEW)) return;
  // A task that ends before it starts needs none.
  if (!isLive(task)) return;
  for (const network of overlaysOf(view, task.spec, task.endpoint?.spec)) {
    const [address = ""] =
      task.networks.find(({ networkId }) => networkId === network.id)?.addresses ?? [];
    const isGood = isGiven(network, address);
    const name = network.spec?.annotations?.name;
    demand(isGood, "without-address", () => `${show(task)} has "${address}" on ${name}`);
  }
}

/** Whether the address is in one of the network's subnets, and is not the gateway's. */
function isGiven({ ipam }: Network, cidr: string): boolean {
  const address = parseAddress(cidr) ?? -1;
  return (ipam?.configs ?? []).some(({ subnet, gateway }) => {
    const block = parseSubnet(subnet);
    const at = block ? address - block.first : -1;
    return block && at > 0 && at < sizeOf(block) - 1 && address !== parseAddress(gateway);
  });
}

function subnetsOf({ ipam }: Network) {
  return (ipam?.configs ?? []).flatMap(({ subnet }) => parseSubnet(subnet) ?? []);
}

/** No two networks have an address in common. */
function checkNetwork(network: Network, view: StoreView): void {
  for (const other of view.network.all()) {
    if (other.id === network.id) continue;
    const clash = subnetsOf(other).some((a) => subnetsOf(network).some((b) => overlap(a, b)));
    const names = (): string =>
      [network, other].map((n) => n.spec?.annotations?.name).join(" and ");
    demand(!clash, "subnets", () => `the subnets of ${names()} overlap`);
  }
}

const isOn = (attachments: readonly NetworkAttachment[], { id }: Network): boolean =>
  attachments.some(({ networkId }) => networkId === id);

/** The overlays on which a service should have a virtual address. */
function wantingVirtualIp(view: StoreView, { spec }: Service): readonly Network[] {
  const isVirtual = (spec?.endpoint?.mode ?? EndpointSpecMode.VIP) === EndpointSpecMode.VIP;
  return isVirtual ? overlaysOf(view, spec?.task, spec?.endpoint) : [];
}

/** Those of them on which it has none. */
function lackingVirtualIp(view: StoreView, service: Service): readonly Network[] {
  const given = (service.endpoint?.virtualIps ?? []).map(({ networkId }) => networkId);
  return wantingVirtualIp(view, service).filter(({ id }) => !given.includes(id));
}

/** Whether the cluster's pools have a subnet that no network or node uses. */
function hasFreeSubnet(view: StoreView): boolean {
  const [cluster] = view.cluster.all();
  const taken = [...subnetsOfNetworks(view.network.all()), ...subnetsOfNodes(view.node.all())];
  const subnets = taken.map(({ subnet }) => subnet);
  return usageOfPools(cluster, subnets).some(({ available }) => available > 0);
}

/** Errors in the final state: missing addresses, or addresses that were not released. */
export function addressProblem(view: StoreView): string | null {
  const able = [...view.node.all()].filter(({ description }) => description?.networking?.overlays);
  /** Whether tasks may wait for an address: the remaining ones are reserved for nodes. */
  const isFull = (network: Network): boolean => {
    const usage = networkUsage(view, network);
    const free = usage.subnets.reduce((sum, { available }) => sum + available, 0);
    return free <= able.filter(({ attachments }) => !isOn(attachments, network)).length;
  };
  const without = [...view.network.all()].find((network) => isOverlay(network) && !network.ipam);
  if (without && hasFreeSubnet(view)) return `${without.spec?.annotations?.name} has no subnet`;
  for (const task of view.task.all()) {
    const waits = stateOf(task) === TaskState.NEW && isLive(task);
    const service = view.service.get(task.serviceId);
    const overlays = overlaysOf(view, task.spec, service?.spec?.endpoint);
    // A task of an earlier spec also waits for the virtual addresses of the present one.
    const lacking = service ? lackingVirtualIp(view, service) : [];
    if (waits && ![...overlays, ...lacking].some(isFull)) return `${show(task)} waits for nothing`;
  }
  for (const service of view.service.all()) {
    const wanted = wantingVirtualIp(view, service);
    const given = service.endpoint?.virtualIps ?? [];
    const name = service.spec?.annotations?.name;
    if (wanted.some(isFull)) continue;
    if (given.length > wanted.length) return `${name} has an address where it is no more`;
    if (lackingVirtualIp(view, service).length > 0) return `${name} has no virtual address`;
  }
  /** Whether the network has job tasks, which are short-lived: a node keeps its address until the next one arrives. */
  const isJobs = (network: Network): boolean =>
    [...view.service.all()].some(
      ({ spec }) =>
        (spec?.mode === "replicatedJob" || spec?.mode === "globalJob") &&
        overlaysOf(view, spec.task, spec.endpoint).includes(network),
    );
  const isMeshed = [...view.service.all()].some(({ spec }) => publishes(spec?.endpoint));
  for (const node of view.node.all()) {
    const tasks = [...view.task.by("node", node.id)].filter(isLive);
    for (const network of view.network.all()) {
      const isUsed = tasks.some((task) => isOn(task.networks, network));
      const isWanted = able.includes(node) && (isUsed || (network.spec?.ingress && isMeshed));
      const what = `node ${node.id} on ${network.spec?.annotations?.name}`;
      if (isWanted && !isOn(node.attachments, network) && !isFull(network))
        return `${what} has no address`;
      if (!isWanted && isOn(node.attachments, network) && !isJobs(network))
        return `${what} keeps an address it does not use`;
    }
  }
  return null;
}
