/** The sites and ports that pass from one service to another (docs/decisions/0037-stack-records.md). */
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

/** How long a giver serves for a receiver that does not get ready. That leaves time to notice, and to roll back. */
export const HANDOVER_MS_MAX = 3_600_000;

/** Whether new connections still go to the giver. */
export function isOpen({ switchedAtMs }: Passage): boolean {
  return switchedAtMs === 0;
}

/** Names the site or port for users. It also identifies it. */
export function entranceText(passage: Passage): string {
  if (passage.entrance === "site") return `https://${passage.site.name}${passage.site.path}`;
  if (passage.entrance !== "port") return "";
  const { publishedPort, protocol } = passage.port;
  const suffix =
    protocol === PortProtocol.TCP ? "" : protocol === PortProtocol.UDP ? "/udp" : "/sctp";
  return `port ${publishedPort}${suffix}`;
}

/** The published ports that still lead to the giver. */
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
export function claims(spec: ServiceSpec | null, passage: Passage): boolean {
  if (passage.entrance === "site") return hasSite(spec, passage.site);
  return passage.entrance === "port" && portLike(spec?.endpoint?.ports, passage.port) !== undefined;
}

/** Whether `spec` publishes a port as the giver did. One that is to be closed to some addresses must not stay open to them. */
export function publishesAlike(spec: ServiceSpec | null, passage: Passage): boolean {
  if (passage.entrance !== "port") return true;
  const port = portLike(spec?.endpoint?.ports, passage.port);
  return (
    port?.publishMode === PublishMode.INGRESS &&
    port.hostAddresses.join() === passage.port.hostAddresses.join()
  );
}

/**
 * Whether a task of the giver can answer the passage's clients, and may stay where it is. A process may listen on its
 * node's port itself, which its successor would then find taken.
 */
export function carries(task: Task, passage: Passage, node: NodeLookup): boolean {
  if (!isRunning(task) || !isWanted(task) || isVacated(node(task.nodeId))) return false;
  if (passage.entrance !== "port") return isBehindProxy(task.spec);
  const port = portLike(task.endpoint?.ports, passage.port);
  return task.spec?.runtime === "container" && port?.publishMode === PublishMode.INGRESS;
}
