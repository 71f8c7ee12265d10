/** Advice for nodes whose firewalls close a port. */
import { openingOf } from "../contract/host-firewall.ts";
import { groupBy } from "../lib/group-by.ts";
import type { Node } from "../proto/generated.ts";

const NODES_NAMED_MAX = 5;

/** Names the nodes with each kind of firewall, and the command that opens ports such as `80/tcp` on them. */
export function openingAdvice(nodes: readonly Node[], ports: readonly string[]): string {
  const byFirewall = groupBy(nodes, (node) => node.description?.networking?.firewall?.name ?? "");
  const parts = [...byFirewall].map(([firewall, own]) => {
    const names = own.map(({ id, description }) => description?.hostname ?? id).toSorted();
    const more = names.length - NODES_NAMED_MAX;
    const named = names.slice(0, NODES_NAMED_MAX).join(", ");
    return `on ${named}${more > 0 ? ` and ${more} more` : ""}: ${openingOf(firewall, ports)}`;
  });
  return parts.join("; ");
}
