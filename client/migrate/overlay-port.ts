import { DEFAULTS } from "../../contract/defaults.ts";
import { wireguardPort } from "../../contract/overlay-encryption.ts";
import { closed } from "../hosts/closed-ports.ts";
import { forEach } from "../hosts/each.ts";
import { dropsDatagrams } from "../hosts/firewall.ts";
import type { Obstacle } from "../hosts/prerequisites.ts";
import type { MovedNode, Product } from "./core/snapshot.ts";
import type { MoveModules } from "./move.ts";

/** Docker's nodes tell each other about overlays at this port, over TCP and UDP. */
export const GOSSIP_PORT = 7946;

/**
 * The overlays of Docker and Skep use different UDP ports, so a firewall may close the target's. Tries one on each node
 * from the next. Docker's data path port cannot be tried, because Skep drops what arrives there unencrypted.
 */
export async function overlayPortObstacles(
  work: Pick<MoveModules, "openHost" | "signal">,
  nodes: readonly MovedNode[],
  target: Product,
  dataPathPort: number,
): Promise<readonly Obstacle[]> {
  const port = target === "skep" ? wireguardPort(dataPathPort) : GOSSIP_PORT;
  const found = await forEach(nodes, work.signal, async (node) => {
    const next = nodes[(nodes.indexOf(node) + 1) % nodes.length];
    if (!next || next === node) return [];
    const [from, to] = [work.openHost(next.destination), work.openHost(node.destination)];
    const isClosed = await dropsDatagrams(from, to, { host: node.address, port });
    return isClosed ? [closed(from, to, node.address, `${port}/udp`)] : [];
  });
  return found.flat();
}

/** Names the ports of Docker's overlays that {@link overlayPortObstacles} does not try. */
export function untriedDockerPorts(dataPathPort: number): Obstacle {
  const ports = [`${dataPathPort || DEFAULTS.dataPathPort}/udp`, `${GOSSIP_PORT}/tcp`];
  return {
    Subject: "overlay networks",
    Cause: `Docker needs the ports ${ports.join(" and ")} between all nodes, which have not been tried`,
    Remedy: `open them in each firewall, also at your provider. For example: ${ports.map((port) => `ufw allow ${port}`).join("; ")}`,
  };
}
