/** Finds the nodes on which another program uses a port of the proxy, or a firewall closes one. */
import { closesPort, openingOf } from "../../../contract/host-firewall.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { nodeFits } from "../../../model/constraint.ts";
import { portName } from "../../../model/port-name.ts";
import { isLost } from "../../../model/task-state.ts";
import {
  NodeAvailability,
  PortProtocol,
  type Node,
  type PortClash,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { proxyOf } from "../../sites/site-lookup.ts";
import type { StoreView } from "../../store/tables.ts";

/** How many nodes a refusal names. */
const NAMED_MAX = 10;

const OTHER_PORTS = "swarm proxy enable --http-port 8080 --https-port 8443";

function portNames({ endpoint }: ServiceSpec): readonly string[] {
  return (endpoint?.ports ?? []).map(({ protocol, publishedPort: port }) =>
    portName({ protocol, port }),
  );
}

/** Whether the proxy is meant to run on the node. A paused node keeps its proxy, and a node that is down gets it back. */
function runsProxy(node: Node, { task }: ServiceSpec): boolean {
  const isDrained = node.spec?.availability === NodeAvailability.DRAIN;
  return !isDrained && nodeFits(node, task?.placement?.constraints ?? []);
}

function clashOn(node: Node, spec: ServiceSpec): PortClash | undefined {
  const { hostname = node.id, hostPorts = [] } = node.description ?? {};
  const used = portNames(spec).filter((name) => hostPorts.includes(name));
  if (used.length === 0 || !runsProxy(node, spec)) return undefined;
  return {
    nodeId: node.id,
    text: `another program uses port ${used.join(" and ")} on node ${hostname}`,
    next: `stop that program (ss -tlnp names it, and the node reports that within half a minute), keep the proxy off the node (swarm proxy enable --constraint 'node.hostname!=${hostname}', with your other constraints), or publish other ports (${OTHER_PORTS})`,
  };
}

/**
 * A port of the proxy that the node has failed to bind. Nodes without overlay networks report only that, not the ports
 * of other programs.
 */
function troubleOn(node: Node, spec: ServiceSpec): PortClash | undefined {
  const { hostname, networking } = node.description ?? {};
  const trouble = networking?.portTroubles.find(({ port }) => portNames(spec).includes(port));
  return (
    trouble && {
      nodeId: node.id,
      text: `port ${trouble.port} on node ${hostname}: ${trouble.reason}`,
      next: `free that port (ss -tlnp names its user), or publish other ports (${OTHER_PORTS})`,
    }
  );
}

/**
 * Throws `failed-precondition` if the proxy's service, with `spec`, would take a port from another program. A clash
 * that already exists with the `stored` spec is left to `swarm doctor`, so that it does not block other changes.
 */
export function refuseClashes(
  view: StoreView,
  spec: ServiceSpec,
  stored: ServiceSpec | null,
): void {
  const clashes = [...view.node.all()].flatMap((node) => {
    const clash = clashOn(node, spec);
    return clash && clash.text !== (stored && clashOn(node, stored))?.text ? clash : [];
  });
  if (clashes.length === 0) return;
  const lines = clashes.slice(0, NAMED_MAX).map(({ text, next }) => `${text}. Next: ${next}`);
  if (clashes.length > NAMED_MAX) lines.push(`and ${clashes.length - NAMED_MAX} more nodes`);
  throw failedPrecondition(
    `the proxy would take another program's clients, so nothing was changed:\n${lines.join("\n")}`,
  );
}

/**
 * The port clashes of the enabled proxy. Nodes that are down are left out, since `swarm doctor` reports them anyway.
 */
export function portClashes(view: StoreView): readonly PortClash[] {
  const spec = view.service.get(proxyOf(view)?.serviceId ?? "")?.spec;
  if (!spec) return [];
  const nodes = [...view.node.all()].filter((node) => !isLost(node));
  return nodes.flatMap((node) => clashOn(node, spec) ?? troubleOn(node, spec) ?? []);
}

/** The nodes whose firewall closes a TCP port of the enabled proxy. UDP is ignored, since browsers fall back to TCP. */
export function closedPorts(view: StoreView): readonly PortClash[] {
  const spec = view.service.get(proxyOf(view)?.serviceId ?? "")?.spec;
  if (!spec) return [];
  const ports = (spec.endpoint?.ports ?? []).filter(
    ({ protocol }) => protocol === PortProtocol.TCP,
  );
  return [...view.node.all()].flatMap((node) => {
    const { hostname = node.id, networking } = node.description ?? {};
    const firewall = networking?.firewall;
    if (!firewall || isLost(node) || !runsProxy(node, spec)) return [];
    const closed = ports.flatMap(({ publishedPort: port }) =>
      closesPort(firewall, port, "tcp") ? `${port}/tcp` : [],
    );
    if (closed.length === 0) return [];
    return {
      nodeId: node.id,
      text: `${firewall.name} closes port ${closed.join(" and ")} on node ${hostname}`,
      next: `on ${hostname}: ${openingOf(firewall.name, closed)}. If the node is to get no visitors: swarm proxy enable --constraint 'node.hostname!=${hostname}', with your other constraints`,
    };
  });
}
