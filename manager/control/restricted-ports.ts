import { invalid } from "../../lib/errors.ts";
import { hasNetworks, usesIngress } from "../../model/overlay.ts";
import { isRestricted } from "../../model/restricted-ports.ts";
import type { PortConfig, ServiceSpec } from "../../proto/generated.ts";

function refusalOf({ publishedPort, targetPort, hostAddresses }: PortConfig): string {
  return `port ${publishedPort || targetPort} cannot be published on ${hostAddresses.join(", ")} only`;
}

/** Whether the tasks use the host network. */
function isOnNode({ task, endpoint }: ServiceSpec): boolean {
  if (task?.networks.some(({ nodeNetwork }) => nodeNetwork === "host")) return true;
  return task?.runtime === "process" && !hasNetworks(task) && !usesIngress(endpoint);
}

/** Refuses ports bound to specific addresses on the host network, where the binding would be ignored. */
export function checkRestrictedPorts(spec: ServiceSpec): void {
  const first = spec.endpoint?.ports.find(isRestricted);
  if (first && isOnNode(spec))
    throw invalid(
      `${refusalOf(first)}: on the node's own network, the program chooses where it listens. Set the address ` +
        "in the program, or give the service an overlay with --network",
    );
}
