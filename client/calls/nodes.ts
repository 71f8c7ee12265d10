import { segment, type Requests } from "../api.ts";
import type { Info, Node, NodeSpec } from "../../lib/docker-api/types.ts";

/** Reads the node that `name` refers to: an ID, a host name, a prefix of an ID, or `self`. */
export async function readNode(api: Requests, name: string): Promise<Node> {
  const id = name === "self" ? await selfId(api) : name;
  return api.request<Node>({ method: "GET", path: `/nodes/${segment(id)}` });
}

async function selfId(api: Requests): Promise<string> {
  const info = await api.request<Info>({ method: "GET", path: "/info" });
  // Outside a swarm there is no node ID. Listing the nodes gives an error that says what to do.
  if (info.Swarm.NodeID === "") await api.request({ method: "GET", path: "/nodes" });
  return info.Swarm.NodeID;
}

/** Writes a node's changed spec. Fails when the node has changed since it was read. */
export async function writeNode(api: Requests, node: Node, spec: NodeSpec): Promise<void> {
  await api.request({
    method: "POST",
    path: `/nodes/${segment(node.ID)}/update`,
    query: { version: node.Version.Index },
    body: spec,
  });
}
