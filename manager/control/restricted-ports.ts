import { namesText } from "../../lib/counted.ts";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import { hasFeature } from "../../model/node-features.ts";
import { hasNetworks, usesIngress } from "../../model/overlay.ts";
import { isRestricted } from "../../model/restricted-ports.ts";
import type { PortConfig, ServiceSpec } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";

const NAMED_MAX = 5;

function refusalOf({ publishedPort, targetPort, hostAddresses }: PortConfig): string {
  return `port ${publishedPort || targetPort} cannot be published on ${hostAddresses.join(", ")} only`;
}

function keyOf(port: PortConfig): string {
  const { name, protocol, targetPort, publishedPort, publishMode, hostAddresses } = port;
  return JSON.stringify([name, protocol, targetPort, publishedPort, publishMode, hostAddresses]);
}

/** Whether the tasks use the host network. */
function isOnNode({ task, endpoint }: ServiceSpec): boolean {
  if (task?.networks.some(({ nodeNetwork }) => nodeNetwork === "host")) return true;
  return task?.runtime === "process" && !hasNetworks(task) && !usesIngress(endpoint);
}

/**
 * Refuses ports bound to specific addresses where the binding would be ignored: on the host network, and while a node
 * runs a version without support. A service's existing ports stay valid; they are not sent to such a node.
 */
export function checkRestrictedPorts(view: StoreView, spec: ServiceSpec, selfId: string): void {
  const ports = spec.endpoint?.ports.filter(isRestricted) ?? [];
  const [first] = ports;
  if (!first) return;
  if (isOnNode(spec))
    throw invalid(
      `${refusalOf(first)}: on the node's own network, the program chooses where it listens. Set the address ` +
        "in the program, or give the service an overlay with --network",
    );
  const older = [...view.node.all()]
    // A node that has never connected has no version yet.
    .filter((node) => node.description?.hostname && !hasFeature(node, "port-addresses"))
    .map(({ description }) => description?.hostname ?? "");
  if (older.length === 0) return;
  const before = view.service.get(selfId)?.spec?.endpoint?.ports ?? [];
  const kept = new Set(before.map(keyOf));
  const added = ports.find((port) => !kept.has(keyOf(port)));
  if (!added) return;
  throw failedPrecondition(
    `${refusalOf(added)}: an older version of swarmd, which does not support such ports, runs on ` +
      `${namesText(older, NAMED_MAX)}. Upgrade all nodes, or remove those that are gone with ` +
      '"swarm node rm", then try again',
  );
}
