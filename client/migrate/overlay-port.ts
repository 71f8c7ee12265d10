import { DEFAULTS } from "../../contract/defaults.ts";
import { wireguardPort } from "../../contract/overlay-encryption.ts";
import { closed } from "../hosts/closed-ports.ts";
import { forEach } from "../hosts/each.ts";
import { dropsDatagrams } from "../hosts/firewall.ts";
import type { Obstacle } from "../hosts/prerequisites.ts";
import type { MovedNode, Product } from "./core/snapshot.ts";
import type { MoveModules } from "./move.ts";

/** Docker's overlays use the data path port and Skep's the next one, so a firewall may close the target's. Tries it on each node from the next. */
export async function overlayPortObstacles(
  work: Pick<MoveModules, "openHost" | "signal">,
  nodes: readonly MovedNode[],
  target: Product,
  dataPathPort: number,
): Promise<readonly Obstacle[]> {
  const port =
    target === "skep" ? wireguardPort(dataPathPort) : dataPathPort || DEFAULTS.dataPathPort;
  const found = await forEach(nodes, work.signal, async (node) => {
    const next = nodes[(nodes.indexOf(node) + 1) % nodes.length];
    if (!next || next === node) return [];
    const [from, to] = [work.openHost(next.destination), work.openHost(node.destination)];
    const isClosed = await dropsDatagrams(from, to, { host: node.address, port });
    return isClosed ? [closed(from, to, node.address, `${port}/udp`)] : [];
  });
  return found.flat();
}
