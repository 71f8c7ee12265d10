import type { Api } from "../../client/api.ts";
import { nameOfNode } from "../../client/calls/names.ts";
import type { SkippedNode } from "../../lib/docker-api/data-types.ts";
import type { Node } from "../../lib/docker-api/types.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";

/** Maximum number of missing nodes to name; the rest are counted. */
const NAMED_MAX = 5;

/** Returns a function from the ID of a node to its host name. */
export async function readNodeNames(api: Api): Promise<(nodeId: string) => string> {
  const nodes = await api.request<readonly Node[]>({ method: "GET", path: "/nodes" });
  const names = new Map(nodes.map((node) => [node.ID, nameOfNode(node)]));
  return (nodeId) => names.get(nodeId) ?? nodeId;
}

/** Says which nodes are missing from a list. */
export function warnOfSkipped(unasked: readonly SkippedNode[], { err }: Context): void {
  for (const { Reason } of unasked.slice(0, NAMED_MAX))
    err.write(`The list is incomplete: ${printable(Reason)}\n`);
  if (unasked.length > NAMED_MAX)
    err.write(`${unasked.length - NAMED_MAX} more nodes have not answered.\n`);
}
