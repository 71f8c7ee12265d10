import { DEFAULTS } from "../../lib/defaults.ts";
import { splitHostPort } from "../../lib/host-port.ts";
import { PortProtocol, type PortConfig, type ServiceSpec } from "../../proto/generated.ts";
import type { RaftStatus } from "../../raft/index.ts";
import type { StoreView } from "../store/tables.ts";
import { invalid } from "./validate/check.ts";

type Members = RaftStatus["members"];

/** What the swarm itself uses a port for; empty if nothing. */
function useOf(
  { protocol, publishedPort: port }: PortConfig,
  view: StoreView,
  members: Members,
): string {
  const [cluster] = view.cluster.all();
  const vxlanPort = cluster?.vxlanUdpPort || DEFAULTS.dataPathPort;
  if (protocol === PortProtocol.UDP && port === vxlanPort) return "overlay networks use it";
  if (protocol !== PortProtocol.SCTP && port === vxlanPort + 1)
    return "encrypted overlay networks use it";
  if (protocol !== PortProtocol.TCP) return "";
  const addresses = members.flatMap(({ addr, controlAddr }) => [addr, controlAddr]);
  if (addresses.some((address) => splitHostPort(address).port === port))
    return "nodes reach their managers at it";
  for (const { description } of view.node.all())
    if (description?.ownPorts.includes(port))
      return `swarmd listens on it on node ${description.hostname}`;
  return "";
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
  for (const port of spec.endpoint?.ports ?? []) {
    const { protocol, publishedPort } = port;
    const isKept = before?.endpoint?.ports.some(
      (old) => old.protocol === protocol && old.publishedPort === publishedPort,
    );
    const use = publishedPort === 0 || isKept ? "" : useOf(port, view, members);
    if (use !== "")
      throw invalid(
        `port ${publishedPort} cannot be published: ${use}. Choose another published port`,
      );
  }
}
