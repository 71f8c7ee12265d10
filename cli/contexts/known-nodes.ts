/** How this user reaches the nodes of each swarm over SSH. It is kept by swarm, so it also serves `-H` and every context. */
import path from "node:path";
import type { KnownNode } from "../../client/hosts/destinations.ts";
import { invalid } from "../../lib/errors.ts";
import { readIfThere } from "../../lib/read-if-there.ts";

export function knownNodesFile(configDir: string, swarmId: string): string {
  return path.join(configDir, "swarms", `${encodeURIComponent(swarmId)}.json`);
}

/** Throws `invalid` when the file is damaged. */
export function readKnownNodes(configDir: string, swarmId: string): readonly KnownNode[] {
  const file = knownNodesFile(configDir, swarmId);
  const text = readIfThere(file)?.toString();
  if (text === undefined) return [];
  try {
    const { nodes } = JSON.parse(text) as { readonly nodes: readonly KnownNode[] };
    if (nodes.every(({ destination }) => typeof destination === "string")) return nodes;
  } catch {
    // Reported below.
  }
  throw invalid(`${file} is damaged. Remove it, and name the nodes again with "swarm node add"`);
}
