import type { Family } from "../family.ts";
import { TABLE } from "../names.ts";
import type { Tools } from "../tools.ts";
import { serviceOfCounter } from "./spreads.ts";

/** The fields that are used from the output of `nft -j list counters`. */
interface ShownCounters {
  readonly nftables: readonly {
    readonly counter?: { readonly name: string; readonly packets: number };
  }[];
}

/**
 * How many connections the nft rules have routed to each service that is counted. The chains at the nat hooks, where
 * the counters are, see only the first packet of a connection.
 */
export async function readConnections(
  tools: Tools,
  families: readonly Family[],
): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for (const { name: family } of families) {
    const list = ["-j", "list", "counters", "table", family, TABLE];
    const { out, failure } = await tools.try("nft", list);
    // The table exists only while an overlay uses this IP version.
    if (failure !== null) continue;
    for (const { counter } of (JSON.parse(out) as ShownCounters).nftables) {
      const serviceId = serviceOfCounter(counter?.name ?? "");
      if (counter && serviceId !== undefined)
        counts.set(serviceId, (counts.get(serviceId) ?? 0) + counter.packets);
    }
  }
  return counts;
}
