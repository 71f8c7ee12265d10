/**
 * Handovers move a site or published port from a source service to a target service. The source's tasks keep serving it
 * until the target is ready. Each site or port is one `Passage` (docs/decisions/0037-stack-records.md).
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
 * How long the source service keeps serving for a target that does not get ready. That leaves time to notice, and to
 * roll back.
 */
export const HANDOVER_MS_MAX = 3_600_000;

/** Whether new connections still go to the source service. */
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
export function claims(spec: ServiceSpec | null, passage: Passage): boolean {
  if (passage.entrance === "site") return hasSite(spec, passage.site);
  return passage.entrance === "port" && portLike(spec?.endpoint?.ports, passage.port) !== undefined;
}

/**
 * Whether `spec` publishes the port as the source service did: in ingress mode, on the same addresses. Otherwise the
 * source would keep the port open on addresses where it is meant to be closed.
 */
export function publishesAlike(spec: ServiceSpec | null, passage: Passage): boolean {
  if (passage.entrance !== "port") return true;
  const port = portLike(spec?.endpoint?.ports, passage.port);
  return (
    port?.publishMode === PublishMode.INGRESS &&
    port.hostAddresses.join() === passage.port.hostAddresses.join()
  );
}

/**
 * Whether a task of the source service can answer the clients of the site or port, and may stay on its node. A process
 * does not qualify for a port: it may listen on the node's port itself, which its successor would then find taken.
 */
export function carries(task: Task, passage: Passage, node: NodeLookup): boolean {
  if (!isRunning(task) || !isWanted(task) || isVacated(node(task.nodeId))) return false;
  if (passage.entrance !== "port") return isBehindProxy(task.spec);
  const port = portLike(task.endpoint?.ports, passage.port);
  return task.spec?.runtime === "container" && port?.publishMode === PublishMode.INGRESS;
}
