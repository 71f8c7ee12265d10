import type { Inspection, OverlayPaths } from "../data-plane.ts";
import { readHostFacts } from "../doctor/host-facts.ts";
import { overheadOf } from "./devices/devices.ts";
import type { Difference } from "./difference.ts";
import { FABRIC_TABLE } from "./nft/fabric-table.ts";
import { HOST_TABLE } from "./nft/host-table.ts";
import type { FabricParts } from "./parts.ts";
import type { OverlaysInUse } from "./reconciler.ts";
import type { Tools } from "./tools.ts";

/** Entries that are named in one repair. */
export const NAMED_MAX = 10;
/** Repairs that are remembered. */
const REPAIRS_MAX = 100;

/** How the kernel differs from the overlays. Changes nothing. */
export async function compareAll(
  parts: FabricParts | undefined,
  all: OverlaysInUse,
): Promise<readonly Difference[]> {
  const found = parts?.comparing.map((reconciler) => reconciler.compare(all)) ?? [];
  return (await Promise.all(found)).flat();
}

/** The facts of the host's network namespace and of the fabric. */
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

/** The ways to the other nodes that the managers have not lost. */
export function pathsOf({ devices }: FabricParts, all: OverlaysInUse): readonly OverlayPaths[] {
  return [...all].map(([networkId, overlay]) => {
    const { address, map, peers, isEncrypted, isRelayed, vxlanPort, relayPort } = overlay;
    const known = [...peers].filter(([nodeId]) => !map.nodes.get(nodeId)?.down);
    const hasEsp = known.some(
      ([, { encryption }]) => encryption !== null && encryption !== "relay",
    );
    const needs = [
      ...(isEncrypted && !hasEsp ? [] : [`${vxlanPort}/udp`]),
      ...(isRelayed ? [`${relayPort}/tcp`] : []),
      ...(hasEsp ? ["esp"] : []),
    ];
    const { device } = devices.underlay(overlay.underlay);
    const sizes = { mtu: devices.mtuOf(overlay), overhead: overheadOf(overlay) };
    return {
      networkId,
      network: map.network.name,
      address,
      device,
      needs,
      ...sizes,
      peers: new Map(known),
    };
  });
}

/** The repairs of what other programs had changed. */
export class Repairs {
  /** Entries that were repaired. */
  count = 0;
  /** The last repairs. */
  recent: Inspection["mendings"] = [];

  add(names: readonly string[], atMs: number): void {
    this.count += names.length;
    this.recent = [...this.recent, { atMs, names: names.slice(0, NAMED_MAX) }].slice(-REPAIRS_MAX);
  }
}
