import type { Inspection, OverlayPaths } from "../data-plane.ts";
import { readHostFacts } from "../doctor/host-facts.ts";
import { overheadOf, pathMtuOf } from "./devices/devices.ts";
import type { Difference } from "./difference.ts";
import { FABRIC_TABLE } from "./nft/fabric-table.ts";
import { HOST_TABLE } from "./nft/host-table.ts";
import type { FabricParts } from "./parts.ts";
import type { OverlaysInUse } from "./reconciler.ts";
import type { Tools } from "./tools.ts";

export const NAMED_MAX = 10;
const REPAIRS_MAX = 100;
const PLAIN_PEERS_MAX = 20;

/** How the kernel differs from the overlays. Changes nothing. */
export async function compareAll(
  parts: FabricParts | undefined,
  all: OverlaysInUse,
): Promise<readonly Difference[]> {
  const found = parts?.comparing.map((reconciler) => reconciler.compare(all)) ?? [];
  return (await Promise.all(found)).flat();
}

/** The facts of the host's network namespace and of the one with the node's overlays. */
export async function readHosts(
  parts: FabricParts,
  { tools, dockerHost }: { readonly tools: Tools; readonly dockerHost: string },
): Promise<Inspection["hosts"]> {
  const { signal } = new AbortController();
  return [
    { place: HOST_TABLE.place, facts: await readHostFacts(tools, dockerHost, signal) },
    { place: FABRIC_TABLE.place, facts: await readHostFacts(parts.tools, "", signal) },
  ];
}

/** The paths to the other nodes that are not down and still have their addresses. */
export function pathsOf({ devices }: FabricParts, all: OverlaysInUse): readonly OverlayPaths[] {
  return [...all].map(([networkId, overlay]) => {
    const { address, map, peers, transports, ports } = overlay;
    const isLost = map.nodes.get(overlay.nodeId)?.addressLost ?? false;
    const isAway = (id: string): boolean => {
      const node = map.nodes.get(id);
      return node !== undefined && (node.down || node.addressLost);
    };
    const known = [...peers].filter(([nodeId]) => !isAway(nodeId) && !isLost);
    const needs = transports.map((transport) => `${ports[transport]}/udp`);
    const way = devices.underlay(overlay.underlay);
    const sizes = { mtu: pathMtuOf(overlay, way), overhead: overheadOf(overlay) };
    return {
      networkId,
      network: map.network.name,
      address,
      device: way.device,
      needs,
      ...sizes,
      peers: new Map(known),
      lostAddresses: new Map(
        [...map.nodes].flatMap(([id, node]) =>
          node.addressLost && !node.down && peers.size > 0 ? [[id, node.underlay] as const] : [],
        ),
      ),
    };
  });
}

/** Ids of the nodes that are not down, and to which packets are sent unencrypted. */
export function plainPeersOf(all: OverlaysInUse): readonly string[] {
  const ids = new Set<string>();
  for (const { peers, map } of all.values())
    for (const [id, { transport }] of peers)
      if (transport === "plain" && !map.nodes.get(id)?.down) ids.add(id);
  return [...ids].toSorted().slice(0, PLAIN_PEERS_MAX);
}

export class Repairs {
  count = 0;
  recent: Inspection["recentRepairs"] = [];

  add(names: readonly string[], atMs: number): void {
    this.count += names.length;
    this.recent = [...this.recent, { atMs, names: names.slice(0, NAMED_MAX) }].slice(-REPAIRS_MAX);
  }
}
