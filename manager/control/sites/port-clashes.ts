/** Finds the nodes on which the proxy would take the clients of another program, or is closed by the firewall. */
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

/** A paused node keeps its proxy, and one that is down gets it back. */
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

/** A node without overlays reports no ports of other programs. It only finds that it cannot bind one. */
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
 * Throws `failed-precondition` if the proxy's service, with `spec`, would cut another program off. A clash that it has with
 * the `stored` spec is a finding, and must not block changes of other settings.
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

/** Those of the enabled proxy. A node that is down has its own finding. */
export function portClashes(view: StoreView): readonly PortClash[] {
  const spec = view.service.get(proxyOf(view)?.serviceId ?? "")?.spec;
  if (!spec) return [];
  const nodes = [...view.node.all()].filter((node) => !isLost(node));
  return nodes.flatMap((node) => clashOn(node, spec) ?? troubleOn(node, spec) ?? []);
}

/** The nodes whose firewall closes a port of the enabled proxy. Browsers do without UDP. */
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
