/**
 * A handover moves sites (domains or paths that the swarm's proxy serves) and ingress ports from a source service to a
 * target service without downtime. Each site or port is one item of it, stored as a `Passage`
 * (docs/decisions/0037-stack-records.md).
 */
import {
  PortProtocol,
  PublishMode,
  type Handover,
  type Passage,
  type PortConfig,
  type ServiceSpec,
  type Task,
} from "../proto/generated.ts";
import { portKey } from "./endpoint.ts";
import { hasSite, isBehindProxy } from "./sites.ts";
import { isRunning, isVacated, isWanted, type NodeLookup } from "./task-state.ts";

/**
 * How long the source service keeps serving if the target service does not become ready. That leaves time to notice,
 * and to roll back.
 */
export const HANDOVER_MS_MAX = 3_600_000;

/** Whether new connections still go to the source service. */
export function isOpen({ switchedAtMs }: Passage): boolean {
  return switchedAtMs === 0;
}

/** The item's site or port, as shown to users. The text also serves as the item's key. */
export function siteOrPortText(item: Passage): string {
  if (item.entrance === "site") return `https://${item.site.name}${item.site.path}`;
  if (item.entrance !== "port") return "";
  const { publishedPort, protocol } = item.port;
  const suffix =
    protocol === PortProtocol.TCP ? "" : protocol === PortProtocol.UDP ? "/udp" : "/sctp";
  return `port ${publishedPort}${suffix}`;
}

/** The published ports that still lead to the source service. */
export function openPorts(handover: Handover | undefined): readonly PortConfig[] {
  const open = handover?.passages.filter(isOpen) ?? [];
  return open.flatMap((one) => (one.entrance === "port" ? one.port : []));
}

function portLike(
  ports: readonly PortConfig[] | undefined,
  port: PortConfig,
): PortConfig | undefined {
  return ports?.find((one) => portKey(one) === portKey(port));
}

/** Whether a service with `spec` has the site or the port, in whatever mode. */
export function claims(spec: ServiceSpec | null, item: Passage): boolean {
  if (item.entrance === "site") return hasSite(spec, item.site);
  return item.entrance === "port" && portLike(spec?.endpoint?.ports, item.port) !== undefined;
}

/**
 * Whether `spec` publishes the item's port as the source service did. A port that the target restricts to some
 * addresses must not stay open on the others.
 */
export function publishesAlike(spec: ServiceSpec | null, item: Passage): boolean {
  if (item.entrance !== "port") return true;
  const port = portLike(spec?.endpoint?.ports, item.port);
  return (
    port?.publishMode === PublishMode.INGRESS &&
    port.hostAddresses.join() === item.port.hostAddresses.join()
  );
}

/**
 * Whether a task of the source service can serve the item's clients, and may stay on its node. For a port, only
 * containers count: a process may bind the node's port itself, and so block its successor.
 */
export function carries(task: Task, item: Passage, node: NodeLookup): boolean {
  if (!isRunning(task) || !isWanted(task) || isVacated(node(task.nodeId))) return false;
  if (item.entrance !== "port") return isBehindProxy(task.spec);
  const port = portLike(task.endpoint?.ports, item.port);
  return task.spec?.runtime === "container" && port?.publishMode === PublishMode.INGRESS;
}
