import { COMPOSE_LABEL } from "../../../contract/api/labels.ts";
import { make } from "../../../proto/codec.ts";
import {
  Departure,
  NodeState,
  PublishMode,
  TaskState,
  type Handover,
  type Node,
  type Network,
  type OverlayNetwork,
  type OverlayNode,
  type OverlayRelease,
  type OverlayService,
  type OverlaySubnet,
  type OverlayTask,
  type PortConfig,
  type Service,
  type Task,
  type TaskSpec,
  type VirtualIp,
} from "../../../proto/generated.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { parseSubnet } from "../../../lib/subnet.ts";
import { portKey } from "../../../model/endpoint.ts";
import { hostOf } from "../../../model/fixed-addresses.ts";
import { openPorts } from "../../../model/handover.ts";
import { currentShare } from "../../../model/release.ts";
import { countsConnections, holdsClients } from "../../../model/scale.ts";
import { taskName } from "../../../model/task-name.ts";
import { VXLAN_IDS } from "../../store/schema.ts";
import type { StoreView } from "../../store/tables.ts";
import {
  hasLostUnderlay,
  swarmEncryption,
  underlayOf,
  wireguardKey,
} from "../../../model/overlay.ts";
import { isLost, isUnready, stateOf } from "../../../model/task-state.ts";
import { namesOf, shortIdOf } from "./task-names.ts";

export type OverlayItem =
  | { readonly item: "network"; readonly network: OverlayNetwork }
  | { readonly item: "node"; readonly node: OverlayNode }
  | { readonly item: "task"; readonly task: OverlayTask }
  | { readonly item: "service"; readonly service: OverlayService };

/**
 * The kinds of items on a map, the description of an overlay network that nodes are sent, in addition to the network
 * itself.
 */
export type ItemKind = Exclude<OverlayItem["item"], "network">;

const NO_PORTS: readonly PortConfig[] = [];

function ingressPorts(ports: readonly PortConfig[] | undefined): readonly PortConfig[] {
  if (!ports || ports.length === 0) return NO_PORTS;
  return ports.filter(({ publishMode }) => publishMode === PublishMode.INGRESS);
}

/** Whether the service has ports in ingress mode, which every node answers. */
export function isPublished({ endpoint }: Service): boolean {
  return ingressPorts(endpoint?.ports).length > 0;
}

/** The network as an item; null when it no longer exists. */
export function networkItem(networkId: string, view: StoreView): OverlayNetwork | null {
  const network = view.network.get(networkId);
  if (!network) return null;
  const { spec, driverState, ipam } = network;
  const [cluster] = view.cluster.all();
  const options = { ...spec?.driver?.options, ...driverState?.options };
  return make("OverlayNetwork", {
    id: networkId,
    name: spec?.annotations?.name ?? "",
    vni: Number(options[VXLAN_IDS]?.split(",")[0] ?? 0),
    subnets: (ipam?.configs ?? []).map(({ subnet }) => subnet),
    internal: spec?.internal ?? false,
    attachable: spec?.attachable ?? false,
    ingress: spec?.ingress ?? false,
    options,
    vxlanPort: cluster?.vxlanUdpPort || DEFAULTS.dataPathPort,
    encryption: swarmEncryption(cluster),
    ipv4Subnets: severalSubnets(network),
    labels: spec?.annotations?.labels ?? {},
  });
}

/** The IPv4 subnets of a network with several, in the order of their VXLAN ids; otherwise none. */
function severalSubnets({ ipam, driverState }: Network): readonly OverlaySubnet[] {
  const configs = (ipam?.configs ?? []).filter(({ subnet }) => parseSubnet(subnet));
  if (configs.length < 2) return [];
  const vnis = (driverState?.options[VXLAN_IDS] ?? "").split(",").map(Number);
  return configs.map(({ subnet, gateway }, at) => ({ subnet, gateway, vni: vnis[at] ?? 0 }));
}

/** The current state of an item on the map of `network`; null when it is not on the map. */
export function itemOf(
  kind: ItemKind,
  id: string,
  network: OverlayNetwork,
  view: StoreView,
  elsewhere: ServesElsewhere = servesElsewhere(view),
): OverlayItem | null {
  switch (kind) {
    case "node": {
      const node = view.node.get(id);
      const found = node && nodeOn(network, node);
      return found ? { item: kind, node: found } : null;
    }
    case "task": {
      const task = view.task.get(id);
      const found = task && taskOn(network, task, view, elsewhere);
      return found ? { item: kind, task: found } : null;
    }
    case "service": {
      const service = view.service.get(id);
      const own = service ? serviceOn(network, service, view) : null;
      const handover = view.handover.get(id);
      const found = handover ? handoverSourceOn(network, handover, own) : own;
      return found ? { item: kind, service: found } : null;
    }
  }
}

function nodeOn(network: OverlayNetwork, node: Node): OverlayNode | null {
  const { id, attachments } = node;
  const attachment = attachments.find(({ networkId }) => networkId === network.id);
  if (!attachment && !network.ingress) return null;
  const [address = "", ipv6 = ""] = attachment?.addresses ?? [];
  return {
    nodeId: id,
    address,
    ipv6,
    underlay: underlayOf(node),
    mtu: node.description?.networking?.mtu ?? 0,
    down: isLost(node),
    wireguardKey: wireguardKey(node.description?.networking?.wireguardKey),
    addressLost: hasLostUnderlay(node),
  };
}

/** Whether tasks on the node have IPv6 addresses on the network, which they have if the node's attachment has one. */
function carriesIpv6(network: OverlayNetwork, node: Node | undefined): boolean {
  const attachment = node?.attachments.find(({ networkId }) => networkId === network.id);
  return (attachment?.addresses.length ?? 0) > 1;
}

/** Whether the task accepts traffic. A running task with an error is unhealthy and about to be stopped by its node. */
export function isServing({ status, desiredState }: Task): boolean {
  if (status?.state !== TaskState.RUNNING || status.err !== "" || status.container?.paused)
    return false;
  return desiredState <= TaskState.COMPLETE && !isUnready({ status });
}

/**
 * Whether a task that is still starting gets traffic from other services while no task of its service serves. That
 * applies in Compose mode: in Compose a name leads to a container as soon as it runs, and health checks rely on that
 * when they call their own service or a peer.
 */
export function mayServeEarly(task: Task): boolean {
  if (stateOf(task) !== TaskState.STARTING || task.desiredState > TaskState.COMPLETE) return false;
  return task.serviceAnnotations?.labels[COMPOSE_LABEL] === "true";
}

/** Whether the node may be lost or shutting down. A restart of swarmd does not count: its tasks keep serving. */
export function isSuspect({ status, description }: Node): boolean {
  return status?.state === NodeState.DISCONNECTED && description?.departure !== Departure.RESTART;
}

/** Whether a service, by its id, has a task that serves on a node that is not suspect. */
export type ServesElsewhere = (serviceId: string) => boolean;

/** Creates a `ServesElsewhere` predicate for one state of the store, with cached results. */
export function servesElsewhere(view: StoreView): ServesElsewhere {
  const known = new Map<string, boolean>();
  const find = (serviceId: string): boolean => {
    for (const task of view.task.by("service", serviceId)) {
      const node = view.node.get(task.nodeId);
      if (node && isServing(task) && !isLost(node) && !isSuspect(node)) return true;
    }
    return false;
  };
  return (serviceId) => {
    const found = known.get(serviceId) ?? find(serviceId);
    known.set(serviceId, found);
    return found;
  };
}

/** Whether new traffic may go to the task's node. A suspect node gets some only if no other one can serve. */
function isReached(
  { serviceId }: Task,
  node: Node | undefined,
  elsewhere: ServesElsewhere,
): boolean {
  if (!node) return true;
  if (isSuspect(node)) return serviceId === "" || !elsewhere(serviceId);
  return !isLost(node);
}

/**
 * Whether `network` is that of the swarm's HTTPS proxy, and the task joins it only so that the proxy can serve the
 * task's sites (domains). There, services have only their ids as names: other names would lead their peers to an
 * address that is closed to them.
 */
function isForSites(task: TaskSpec | null | undefined, network: OverlayNetwork): boolean {
  return task?.networks.some(({ target, forSites }) => forSites && target === network.id) ?? false;
}

function taskOn(
  network: OverlayNetwork,
  task: Task,
  view: StoreView,
  elsewhere: ServesElsewhere,
): OverlayTask | null {
  const attachment = task.networks.find(({ networkId }) => networkId === network.id);
  const [address, ipv6 = ""] = attachment?.addresses ?? [];
  const state = stateOf(task);
  if (!address || state < TaskState.ASSIGNED || state > TaskState.RUNNING) return null;
  const node = view.node.get(task.nodeId);
  const isContainer = task.spec?.runtime === "attachment";
  const stopped = isContainer && (task.status?.container?.stopped ?? false);
  const onlyAnswers = isForSites(task.spec, network);
  const names = network.ingress ? [taskName(task)] : namesOf(task, attachment?.aliases ?? [], node);
  return {
    taskId: task.id,
    nodeId: task.nodeId,
    serviceId: task.serviceId,
    address: hostOf(address),
    ipv6: carriesIpv6(network, node) ? hostOf(ipv6) : "",
    names: onlyAnswers ? [task.id] : names,
    onlyAnswers,
    serves:
      (!stopped && isServing(task) && isReached(task, node, elsewhere)) ||
      (!network.ingress &&
        !onlyAnswers &&
        mayServeEarly(task) &&
        !isLost(node) &&
        !elsewhere(task.serviceId)),
    stopped,
    leaving: task.desiredState > TaskState.COMPLETE,
    containerId: isContainer ? shortIdOf(task) : "",
    nodePorts: ingressPorts(task.status?.ports),
    specVersion: task.specVersion?.index ?? 0,
    onlyHere: task.networks.length === 1,
  };
}

/**
 * Whether the task is a process that was started by a version without overlays. Such a process listens for its
 * published ports on the node's own addresses, which the routing mesh would bypass.
 */
export function isBesideMesh(task: Task): boolean {
  return (
    task.networks.length === 0 &&
    task.spec?.runtime === "process" &&
    isServing(task) &&
    ingressPorts(task.endpoint?.spec?.ports).length > 0
  );
}

/**
 * The ports of the service that every node answers. Ports that a handover still routes to their former service are left
 * out: after a deployment moves a port, the former service keeps it until the new one is ready.
 */
function meshPorts({ id, endpoint }: Service, view: StoreView): readonly PortConfig[] {
  const ports = ingressPorts(endpoint?.ports);
  if (ports.length === 0) return NO_PORTS;
  for (const task of view.task.by("service", id)) if (isBesideMesh(task)) return NO_PORTS;
  if (view.handover.size === 0) return ports;
  const passing = new Set([...view.handover.all()].flatMap(openPorts).map(portKey));
  return ports.filter((port) => !passing.has(portKey(port)));
}

/**
 * The item of a handover's source, the service that is giving up a site or port: `own`, plus the virtual address and
 * the ports that still lead to it. Nodes see an ordinary service.
 */
function handoverSourceOn(
  network: OverlayNetwork,
  handover: Handover,
  own: OverlayService | null,
): OverlayService | null {
  const { id: serviceId, virtualIp, clientPolicy } = handover;
  const item = own ?? make("OverlayService", { serviceId, name: serviceId, clientPolicy });
  const ports = network.ingress ? openPorts(handover) : NO_PORTS;
  if (ports.length > 0) return { ...item, ports: [...item.ports, ...ports] };
  if (virtualIp?.networkId !== network.id) return own;
  const { addr, ipv6 } = virtualIp;
  return { ...item, name: serviceId, virtualIp: hostOf(addr), virtualIpv6: hostOf(ipv6) };
}

/**
 * A service's name resolves to its fixed addresses, if it has any. The automatically assigned ones keep answering,
 * because a client may have looked them up before.
 */
function virtualAddresses(
  given: VirtualIp | undefined,
): Pick<OverlayService, "virtualIp" | "virtualIpv6" | "otherVirtualIps"> {
  const { addr = "", ipv6 = "", fixed = [] } = given ?? {};
  const all = [...new Set([...fixed, addr, ipv6])].filter(Boolean).map(hostOf);
  const virtualIp = all.find((one) => !one.includes(":")) ?? "";
  const virtualIpv6 = all.find((one) => one.includes(":")) ?? "";
  const otherVirtualIps = all.filter((one) => one !== virtualIp && one !== virtualIpv6);
  return { virtualIp, virtualIpv6, otherVirtualIps };
}

function serviceOn(
  network: OverlayNetwork,
  service: Service,
  view: StoreView,
): OverlayService | null {
  const { id, spec, endpoint } = service;
  const wanted = spec?.task?.networks.find(({ target }) => target === network.id);
  const given = endpoint?.virtualIps.find(({ networkId }) => networkId === network.id);
  const ports = network.ingress ? meshPorts(service, view) : NO_PORTS;
  if (!wanted && !given && ports.length === 0) return null;
  // The proxy looks tasks up by the id of their service, so no team may choose a name on its network. That includes a service that
  // has lost its last site, until the allocator has released its address.
  const isNameless = wanted
    ? isForSites(spec?.task, network)
    : [...view.proxy.all()].some(({ networkId }) => networkId === network.id);
  return {
    serviceId: id,
    name: isNameless ? id : (spec?.annotations?.name ?? ""),
    aliases: wanted?.aliases ?? [],
    ...virtualAddresses(given),
    ports,
    release: releaseOn(service),
    clientPolicy: spec?.clientPolicy ?? null,
    counted: countsConnections(service),
    holdsClients: holdsClients(service),
  };
}

/**
 * During an update in steps (`skep.update.steps`), the share of connections for the new tasks while old tasks still
 * run.
 */
function releaseOn(service: Service): OverlayRelease | null {
  const perCent = currentShare(service);
  const lastGoodVersion = service.previousSpecVersion?.index;
  if (perCent === 100 || lastGoodVersion === undefined) return null;
  return { perCent, lastGoodVersion };
}
