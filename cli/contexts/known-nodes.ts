/** How this user reaches the nodes of each swarm over SSH. It is kept by swarm, so it also serves `-H` and every context. */
import path from "node:path";
import type { KnownNode } from "../../client/hosts/destinations.ts";
import { readJsonSync } from "../../lib/stored-json.ts";

export function knownNodesFile(configDir: string, swarmId: string): string {
  return path.join(configDir, "swarms", `${encodeURIComponent(swarmId)}.json`);
}

/** Throws `failed-precondition` when the file is damaged. */
export function readKnownNodes(configDir: string, swarmId: string): readonly KnownNode[] {
  const known = readJsonSync<{ readonly nodes: readonly KnownNode[] }>(
    knownNodesFile(configDir, swarmId),
    {
      advice: 'Remove it, and name the nodes again with "swarm node add"',
      fits: ({ nodes }) => nodes.every(({ destination }) => typeof destination === "string"),
    },
  );
  return known?.nodes ?? [];
}
