import { hasLostUnderlay, underlayOf } from "./overlay.ts";
import { NodeState, type Node } from "../proto/generated.ts";

/** Maximum number of nodes named in a message; the rest are counted. */
const NAMED_MAX = 3;

/** Weight of a report about a node known to receive nothing: more than one ordinary report, less than two. */
const DEAF_WEIGHT = 1.5;

/** Two nodes between which overlay packets are lost. */
interface BrokenPair {
  readonly ids: readonly [string, string];
  /** The node whose own packets arrive, so the fault is on its receiving side; empty if unknown. */
  readonly deaf: string;
}

/**
 * Maps each node that is unreachable over overlays, although connected to the managers, to the nodes that cannot reach
 * it. A faulty node is reported by all its peers and reports all of them, so only the nodes that explain the most
 * reports are returned.
 */
export function unreachableNodes(nodes: Iterable<Node>): ReadonlyMap<string, readonly string[]> {
  const pairs = brokenPairs(nodes);
  const found = new Map<string, string[]>();
  while (pairs.size > 0) {
    const counts = new Map<string, number>();
    for (const { ids, deaf } of pairs.values())
      for (const id of ids) counts.set(id, (counts.get(id) ?? 0) + (id === deaf ? DEAF_WEIGHT : 1));
    const most = Math.max(...counts.values());
    const worst = [...counts].filter(([, count]) => count === most).map(([id]) => id);
    for (const [key, { ids }] of pairs)
      for (const [at, id] of ids.entries()) {
        if (!worst.includes(id)) continue;
        found.set(id, [...(found.get(id) ?? []), ids[1 - at] ?? ""]);
        pairs.delete(key);
      }
  }
  return found;
}

function brokenPairs(nodes: Iterable<Node>): Map<string, BrokenPair> {
  const ready = new Map<string, Node>();
  // Skip nodes that have lost their address, which explains the reports both about them and from them.
  for (const node of nodes)
    if (node.status?.state === NodeState.READY && !hasLostUnderlay(node)) ready.set(node.id, node);
  const pairs = new Map<string, BrokenPair>();
  for (const { id, description } of ready.values())
    for (const { nodeId, heard } of description?.networking?.silentPeers ?? []) {
      if (!ready.has(nodeId)) continue;
      const ids = id < nodeId ? ([id, nodeId] as const) : ([nodeId, id] as const);
      const key = ids.join(" ");
      const deaf = heard ? nodeId : (pairs.get(key)?.deaf ?? "");
      pairs.set(key, { ids, deaf });
    }
  return pairs;
}

export function unreachableText(others: readonly string[], nameOf: (id: string) => string): string {
  const names = others.slice(0, NAMED_MAX).map(nameOf);
  const rest = others.length - names.length;
  const all = rest > 0 ? `${names.join(", ")} and ${rest} more` : names.join(" and ");
  return `no packets of overlay networks pass between it and ${all}`;
}

/** The NAT hint for a node that connects to the leader from another address than it advertises. */
export function translationText(node: Node): string {
  const advertised = underlayOf(node);
  const seen = node.status?.addr ?? "";
  if (seen === "" || seen === advertised) return "";
  return `; it advertises ${advertised} but connects from ${seen}: if it is behind NAT, it needs a tunnel`;
}
