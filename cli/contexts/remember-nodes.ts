import type { Api } from "../../client/api.ts";
import { knownNodesAfter } from "../../client/hosts/destinations.ts";
import { listNodes, swarmInfo } from "../../client/hosts/membership.ts";
import type { Node } from "../../contract/api/types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { knownNodesFile, readKnownNodes } from "./known-nodes.ts";
import { storeFile } from "./write-context.ts";

/** Saves the destinations at which a command has reached nodes. Its work is done, so a failure is only a warning. */
export async function rememberNodes(
  manager: Api,
  reachedAt: (node: Node) => string | undefined,
  { configDir, err, signal }: Context,
): Promise<void> {
  try {
    const swarmId = (await swarmInfo(manager)).Cluster?.ID;
    if (swarmId === undefined) return;
    const before = readKnownNodes(configDir, swarmId);
    const nodes = knownNodesAfter(before, await listNodes(manager), reachedAt);
    if (JSON.stringify(nodes) === JSON.stringify(before)) return;
    storeFile(knownNodesFile(configDir, swarmId), `${JSON.stringify({ nodes }, null, 2)}\n`);
  } catch (error) {
    if (!isSwarmError(error) || signal.aborted) throw error;
    err.write(`WARNING: later commands will not know how to reach the nodes: ${error.message}\n`);
  }
}
