import { groupBy } from "../../../../lib/group-by.ts";
import {
  ClientPolicyProxyProtocol,
  PublishMode,
  type OverlayService,
  type OverlayTask,
  type PortConfig,
} from "../../../../proto/generated.ts";
import { assignBuckets } from "../../client-buckets.ts";
import { headerOf, isSticky, leadsToOwnOnly } from "../../client-policy.ts";
import { isClosedToOthers } from "../../port-addresses.ts";
import { weightedTasks } from "../../weighted-tasks.ts";
import { IPV4, type Family } from "../family.ts";
import type { LocalOverlay } from "../local-overlay.ts";
import { PROTOCOLS, type Protocol, type Spread } from "./rules.ts";

/** A published port whose connections the kernel distributes. */
export interface KernelPort {
  readonly service: OverlayService;
  readonly port: PortConfig;
  readonly protocol: Protocol;
  readonly spread: Spread;
}

/**
 * How connections to a service's virtual address are distributed.
 * @param serving see {@link servingTasks}
 */
export function serviceSpread(
  overlay: LocalOverlay,
  service: OverlayService,
  serving: ReadonlyMap<string, readonly OverlayTask[]>,
  family: Family,
): Spread {
  const tasks = weightedTasks(service, serving.get(service.serviceId) ?? []);
  return spreadOf(overlay, service, null, tasks, (task) => family.of(task.address, task.ipv6));
}

/**
 * The published ports of the ingress network, except those that swarmd relays to add a PROXY protocol header
 * (relayed-ports.ts).
 */
export function* publishedPorts(overlay: LocalOverlay, family: Family): Iterable<KernelPort> {
  const serving = servingTasks(overlay);
  for (const service of overlay.map.services.values()) {
    const all = weightedTasks(service, serving.get(service.serviceId) ?? []);
    const tasks = leadsToOwnOnly(service)
      ? all.filter(({ nodeId }) => nodeId === overlay.nodeId)
      : all;
    for (const port of service.ports) {
      const protocol = PROTOCOLS.get(port.protocol);
      if (!protocol || port.publishMode !== PublishMode.INGRESS || !port.publishedPort) continue;
      if (headerOf(service, port) !== ClientPolicyProxyProtocol.NONE) continue;
      const backendOf = (task: OverlayTask): string => {
        const to = portBackend(overlay, task, port, family);
        return to ? `${to.host} . ${to.port}` : "";
      };
      yield {
        service,
        port,
        protocol,
        spread: spreadOf(overlay, service, protocol, tasks, backendOf),
      };
    }
  }
}

/** Name of the nft counter for the connections that an overlay routes to a service. */
function counterName(vni: number, serviceId: string): string {
  return `connections-${vni}-${serviceId}`;
}

/** The id of the service whose connections are in the nft counter with this name; undefined for other counters. */
export function serviceOfCounter(name: string): string | undefined {
  return /^connections-\d+-(.+)$/.exec(name)?.[1];
}

/** @param backendOf the task's backend; empty if it cannot be reached */
function spreadOf(
  { vni }: LocalOverlay,
  service: OverlayService,
  protocol: Protocol | null,
  tasks: readonly OverlayTask[],
  backendOf: (task: OverlayTask) => string,
): Spread {
  const reached = tasks.filter((task) => backendOf(task) !== "");
  const turns = isSticky(service) ? assignBuckets(reached, ({ taskId }) => taskId) : reached;
  const counter = service.counted ? counterName(vni, service.serviceId) : undefined;
  return { protocol, isSticky: isSticky(service), backends: turns.map(backendOf), counter };
}

/**
 * Backend of a published port: the task's address on the overlay, or a port of its node if that has no overlays.
 * The latter is unencrypted. Undefined if the task cannot be reached.
 */
export function portBackend(
  { map, transports }: LocalOverlay,
  task: OverlayTask,
  port: PortConfig,
  family: Family = IPV4,
): { readonly host: string; readonly port: number } | undefined {
  const { protocol, targetPort } = port;
  if (isClosedToOthers(task, port)) return undefined;
  const { address = "", underlay = "" } = map.nodes.get(task.nodeId) ?? {};
  // Every task has an overlay address, even if its node has no overlays and nothing answers there.
  if (address) {
    const host = family.of(task.address, task.ipv6);
    return host === "" ? undefined : { host, port: targetPort };
  }
  if (!transports.includes("plain")) return undefined;
  const own = task.nodePorts.find(
    (one) => one.protocol === protocol && one.targetPort === targetPort,
  );
  const host = family.of(underlay, underlay);
  return own && host !== "" ? { host, port: own.publishedPort } : undefined;
}

/** The tasks that get new connections, by service, in a stable order. */
export function servingTasks({
  map,
  nodeId,
  peers,
}: LocalOverlay): ReadonlyMap<string, readonly OverlayTask[]> {
  // A node that has an address on the overlay but is not among `peers` cannot be reached, as when it has no WireGuard
  // key.
  const isReached = (id: string): boolean =>
    id === nodeId || peers.has(id) || !map.nodes.get(id)?.address;
  const serving = [...map.tasks.values()].filter(
    (task) => task.serves && task.serviceId !== "" && isReached(task.nodeId),
  );
  const byService = groupBy(serving, ({ serviceId }) => serviceId);
  for (const tasks of byService.values()) tasks.sort((a, b) => (a.taskId < b.taskId ? -1 : 1));
  return byService;
}
