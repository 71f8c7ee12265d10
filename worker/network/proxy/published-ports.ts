import { BlockList, isIP, isIPv4 } from "node:net";
import { groupBy } from "../../../lib/group-by.ts";
import { encryptionOf } from "../../../model/overlay.ts";
import { isRestricted } from "../../../model/restricted-ports.ts";
import {
  OverlayEncryption,
  type ClientPolicyProxyProtocol,
  type OverlayNode,
  type OverlayTask,
  type PortConfig,
  type PortProtocol,
} from "../../../proto/generated.ts";
import { portName } from "../../../model/port-name.ts";
import { assignBuckets } from "../client-buckets.ts";
import { headerOf, isSticky, leadsToOwnOnly } from "../client-policy.ts";
import type { Overlay } from "../overlays.ts";
import { addressFinder, type NodeInterfaces } from "../port-addresses.ts";
import { weightedTasks } from "../weighted-tasks.ts";

/** Address of a task for the connections to a published port. */
export interface Target {
  readonly taskId: string;
  /** IP address of its node. */
  readonly host: string;
  readonly port: number;
  /**
   * A connection forwarded by another node may loop back from this target. The task's program listened on the published
   * port itself and may have exited before the map shows that. Its node's proxy then serves the port and may still
   * forward to this node.
   */
  readonly mayReturn: boolean;
  /** The target's node answers the published port itself, and counts the connection. */
  readonly isCountedThere: boolean;
}

/** A port that this node serves, and the serving tasks behind it. */
export interface PublishedPort {
  readonly serviceId: string;
  readonly protocol: PortProtocol;
  readonly port: number;
  /** The addresses to listen on; null = all. */
  readonly hosts: readonly string[] | null;
  /** Human-readable reason why the node does not serve the port; absent if it does. */
  readonly refusal?: string | undefined;
  readonly header: ClientPolicyProxyProtocol;
  /**
   * Whether the client's address decides: there is a target for each of its buckets (client-buckets.ts). Otherwise
   * the targets get connections in turn, and one with a higher weight is listed several times.
   */
  readonly isSticky: boolean;
  /** Clients wait while there is no target. */
  readonly holdsClients: boolean;
  readonly targets: readonly Target[];
}

export const isLoopback = (address: string): boolean => /^127\.|^::1$/.test(address);

const OWN_TASKS_ONLY =
  "it is published on certain addresses, so this node, which has no overlays, can only forward it to local tasks, " +
  "and has none: run one here (--mode global, or a constraint)";

/**
 * The published ports of the ingress network by name, as a node without overlays serves them.
 * @param interfaces called only for ports that are published on certain addresses
 */
export function publishedPorts(
  ingress: Overlay,
  nodeId: string,
  interfaces: () => NodeInterfaces,
): ReadonlyMap<string, PublishedPort> {
  const allServing = [...ingress.tasks.values()].filter(({ serves }) => serves);
  const serving = groupBy(allServing, ({ serviceId }) => serviceId);
  const isAlone = isLoopback(ingress.nodes.get(nodeId)?.underlay ?? "");
  const mustEncrypt = encryptionOf(ingress.network) === OverlayEncryption.REQUIRED;
  const ports = new Map<string, PublishedPort>();
  const hostsOf = addressFinder(interfaces);
  for (const service of ingress.services.values()) {
    const { serviceId, ports: published } = service;
    const isOwnOnly = leadsToOwnOnly(service);
    const tasks = weightedTasks(service, serving.get(serviceId) ?? []).filter(
      (task) => !isOwnOnly || task.nodeId === nodeId,
    );
    for (const config of published) {
      const { protocol, publishedPort: port, targetPort } = config;
      const hosts = hostsOf(config);
      const targets: Target[] = [];
      const isPublished = (own: PortConfig): boolean =>
        own.protocol === protocol && own.targetPort === targetPort && own.publishedPort === port;
      // Whether the task's program listened on the published port of this node itself. If this node's proxy gets a
      // connection there, the program has ended.
      const hasEnded = (task: OverlayTask): boolean =>
        task.nodeId === nodeId && task.nodePorts.some(isPublished);
      const isProvisional = tasks.some(hasEnded);
      for (const task of tasks) {
        const own = task.nodePorts.find(
          (one) => one.protocol === protocol && one.targetPort === targetPort,
        );
        const node = ingress.nodes.get(task.nodeId);
        // A task without a port on its node is reached through the published port of that node; but never of this
        // node, which would connect to itself. A port on certain addresses is not open to other nodes.
        const isHere = task.nodeId === nodeId;
        const isReached = own
          ? isHere || !isRestricted(own)
          : hasOverlays(node) && !isHere && hosts === null;
        if (!node?.underlay || !isReached) continue;
        if (hasEnded(task)) continue;
        // Another machine's loopback address would reach unrelated programs on this one.
        if (isLoopback(node.underlay) && !isAlone) continue;
        // The proxy does not encrypt, so it may then forward only within this machine.
        if (mustEncrypt && !isHere && !isLoopback(node.underlay)) continue;
        const at = own?.publishedPort ?? port;
        const mayReturn = isProvisional && at === port;
        const isCountedThere = own === undefined;
        const { taskId } = task;
        const host = own?.hostAddresses[0] ?? node.underlay;
        targets.push({ taskId, host, port: at, mayReturn, isCountedThere });
      }
      // Clients are then refused at once, so that a load balancer chooses another node.
      if (isOwnOnly && targets.length === 0) continue;
      const isCutOff = hosts !== null && targets.length === 0 && tasks.length > 0;
      ports.set(portName({ protocol, port }), {
        serviceId,
        protocol,
        port,
        hosts,
        ...(isCutOff && { refusal: OWN_TASKS_ONLY }),
        header: headerOf(service, { protocol }),
        isSticky: isSticky(service),
        holdsClients: service.holdsClients,
        targets: isSticky(service) ? assignBuckets(targets, ({ taskId }) => taskId) : targets,
      });
    }
  }
  return ports;
}

export function hasOverlays(node: OverlayNode | undefined): boolean {
  return node !== undefined && node.address !== "";
}

/**
 * Returns a function that tells whether an address belongs to another node, which may be forwarding a connection.
 * @param isMeant selects among these nodes; all by default
 */
export function otherNodes(
  ingress: Overlay,
  nodeId: string,
  isMeant: (node: OverlayNode) => boolean = () => true,
): (address: string) => boolean {
  let others: BlockList | undefined;
  return (address) => {
    others ??= addressesOfOthers(ingress, nodeId, isMeant);
    return isIP(address) !== 0 && others.check(address, familyOf(address));
  };
}

function addressesOfOthers(
  { nodes }: Overlay,
  nodeId: string,
  isMeant: (node: OverlayNode) => boolean,
): BlockList {
  const others = new BlockList();
  for (const node of nodes.values()) {
    const { nodeId: id, underlay } = node;
    if (id !== nodeId && isIP(underlay) !== 0 && isMeant(node))
      others.addAddress(underlay, familyOf(underlay));
  }
  // Nodes on one machine connect to each other from any loopback address.
  if (isLoopback(nodes.get(nodeId)?.underlay ?? "")) {
    others.addSubnet("127.0.0.0", 8);
    others.addAddress("::1", "ipv6");
  }
  return others;
}

const familyOf = (address: string): "ipv4" | "ipv6" => (isIPv4(address) ? "ipv4" : "ipv6");
