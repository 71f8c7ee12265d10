import { send, type Requests } from "../api.ts";
import type { Node, NodeSpec } from "../../contract/api/types.ts";
import { nodeName } from "../../contract/views/swarm.ts";

/** Reads the node that `name` refers to: an ID, a host name, a prefix of an ID, or `self`. */
export async function readNode(api: Requests, name: string): Promise<Node> {
  const id = name === "self" ? await selfId(api) : name;
  return send(api, "GET /nodes/:id", { id });
}

async function selfId(api: Requests): Promise<string> {
  const info = await send(api, "GET /info");
  // Outside a swarm there is no node ID. Listing the nodes gives an error that says what to do.
  if (info.Swarm.NodeID === "") await send(api, "GET /nodes");
  return info.Swarm.NodeID;
}

/**
 * Writes a node's changed spec. Fails when the node has changed since it was read.
 * @param force whether a drain may take services below their `skep.min-available`
 */
export async function writeNode(
  api: Requests,
  node: Node,
  spec: NodeSpec,
  force = false,
): Promise<void> {
  await send(api, "POST /nodes/:id/update", {
    id: node.ID,
    query: { version: node.Version.Index, force: force || undefined },
    body: spec,
  });
}

export async function readNodeNames(
  api: Requests,
  consistency?: "local",
): Promise<(nodeId: string) => string> {
  const nodes = await send(api, "GET /nodes", { query: { consistency } });
  const names = new Map(nodes.map((node) => [node.ID, nodeName(node)]));
  return (nodeId) => names.get(nodeId) ?? nodeId;
}
