import { DEFAULTS } from "../../contract/defaults.ts";
import { wireguardPort } from "../../contract/overlay-encryption.ts";
import { closed } from "../hosts/closed-ports.ts";
import { forEach } from "../hosts/each.ts";
import { dropsDatagrams, isBlocked } from "../hosts/firewall.ts";
import type { Obstacle } from "../hosts/prerequisites.ts";
import type { MovedNode, Product } from "./core/snapshot.ts";
import type { MoveModules } from "./move.ts";

/** Docker's nodes tell each other about overlays at this port, over TCP and UDP. */
export const GOSSIP_PORT = 7946;

/**
 * The overlays of Docker and Skep use different ports, so a firewall may close the target's. Tries them on each node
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
    const address = { host: node.address, port };
    const protocols: string[] = [];
    if (await dropsDatagrams(from, to, address)) protocols.push("udp");
    if (target === "docker" && (await isBlocked(from, to, address))) protocols.push("tcp");
    return protocols.map((protocol) => closed(from, to, node.address, `${port}/${protocol}`));
  });
  return found.flat();
}

/** Names the port of Docker's overlays that {@link overlayPortObstacles} cannot try. */
export function untriedDockerPort(dataPathPort: number): Obstacle {
  const port = `${dataPathPort || DEFAULTS.dataPathPort}/udp`;
  return {
    Subject: "overlay networks",
    Cause: `Docker needs the port ${port} between all nodes, which has not been tried`,
    Remedy: `open it in each firewall, also at your provider. For example: ufw allow ${port}`,
  };
}
