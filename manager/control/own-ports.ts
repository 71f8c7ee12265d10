import { DEFAULTS } from "../../contract/defaults.ts";
import { wireguardPort } from "../../contract/overlay-encryption.ts";
import { invalid } from "../../lib/errors.ts";
import { DYNAMIC_PORT_MAX, DYNAMIC_PORT_MIN, splitHostPort } from "../../lib/host-port.ts";
import { accessAddresses } from "../../model/access.ts";
import { metricsPort } from "../../model/metrics-port.ts";
import { PortProtocol, type ServiceSpec } from "../../proto/generated.ts";
import type { RaftStatus } from "../../raft/index.ts";
import type { StoreView } from "../store/tables.ts";

type Members = RaftStatus["members"];

const keyOf = (protocol: PortProtocol, port: number | undefined): string => `${protocol}/${port}`;

/** The purpose of each of the swarm's own ports, by port key. If a port has several, the last one listed is used. */
function usesOf(view: StoreView, members: Members): ReadonlyMap<string, string> {
  const { TCP, UDP } = PortProtocol;
  const uses = new Map<string, string>();
  for (const { description } of [...view.node.all()].toReversed())
    for (const port of description?.ownPorts ?? [])
      uses.set(keyOf(TCP, port), `swarmd listens on it on node ${description?.hostname}`);
  for (const address of members.flatMap(({ addr, controlAddr }) => [addr, controlAddr]))
    uses.set(keyOf(TCP, splitHostPort(address).port), "nodes reach their managers at it");
  const [cluster] = view.cluster.all();
  const metrics = metricsPort(cluster?.spec?.metrics);
  if (metrics) uses.set(keyOf(TCP, metrics), "the nodes serve their metrics at it");
  const vxlanPort = cluster?.vxlanUdpPort || DEFAULTS.dataPathPort;
  uses.set(keyOf(UDP, wireguardPort(vxlanPort)), "encrypted overlay networks use it");
  return uses.set(keyOf(UDP, vxlanPort), "overlay networks use it");
}

/** What the swarm uses a TCP port for, other than as the access port, on which the managers serve the API over TLS. */
export function swarmUseOf(view: StoreView, members: Members, port: number): string | undefined {
  return usesOf(view, members).get(keyOf(PortProtocol.TCP, port));
}

/** Why services keep swarmd from listening on a TCP port, if they do. */
export function serviceUseOf(view: StoreView, port: number): string | undefined {
  if (port >= DYNAMIC_PORT_MIN && port <= DYNAMIC_PORT_MAX)
    return `ports ${DYNAMIC_PORT_MIN} to ${DYNAMIC_PORT_MAX} are assigned to services`;
  const service = [...view.service.all()].find(({ spec }) =>
    spec?.endpoint?.ports.some(
      (one) => one.publishedPort === port && one.protocol === PortProtocol.TCP,
    ),
  );
  return service && `service ${service.spec?.annotations?.name} publishes it`;
}

/** Why metrics cannot be served at a port. A node's own `--metrics-addr` may have the same one. */
export function metricsPortUseOf(
  view: StoreView,
  members: Members,
  port: number,
): string | undefined {
  const [cluster] = view.cluster.all();
  const addresses = members.flatMap(({ addr, controlAddr }) => [addr, controlAddr]);
  const ports = [
    ...addresses.map((address) => splitHostPort(address).port),
    DEFAULTS.transferPort,
    cluster?.accessPort?.port,
  ];
  return ports.includes(port) ? "the swarm uses it" : serviceUseOf(view, port);
}

/**
 * Refuses to publish a port of the swarm itself: its clients would reach the service instead. A service may keep a port
 * that its stored spec, `before`, has.
 * @throws SwarmError `invalid`
 */
export function checkOwnPorts(
  view: StoreView,
  members: Members,
  spec: ServiceSpec,
  before: ServiceSpec | null,
): void {
  const ports = spec.endpoint?.ports.filter(({ publishedPort }) => publishedPort !== 0) ?? [];
  if (ports.length === 0) return;
  const uses = new Map(usesOf(view, members));
  const [cluster] = view.cluster.all();
  if (cluster?.accessPort)
    for (const { port } of accessAddresses(cluster.accessPort.port, members, view.node).values())
      uses.set(keyOf(PortProtocol.TCP, port), "it is the managers' access port");
  const kept = new Set(
    before?.endpoint?.ports.map((old) => keyOf(old.protocol, old.publishedPort)),
  );
  for (const { protocol, publishedPort } of ports) {
    const key = keyOf(protocol, publishedPort);
    const use = uses.get(key);
    if (use !== undefined && !kept.has(key))
      throw invalid(
        `port ${publishedPort} cannot be published: ${use}. Choose another published port`,
        { details: { field: "EndpointSpec.Ports", value: String(publishedPort) } },
      );
  }
}
