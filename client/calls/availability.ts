import type { Node } from "../../contract/api/types.ts";
import type { Requests } from "../api.ts";
import { readNode, writeNode } from "./nodes.ts";
import { readModifyWrite, type Retrying } from "./read-modify-write.ts";

/** Sets whether the node that `name` refers to takes tasks. Returns the node. See {@link writeNode} for `force`. */
export function setAvailability(
  api: Requests,
  name: string,
  availability: "active" | "drain",
  context: Retrying,
  force = false,
): Promise<Node> {
  return readModifyWrite(async () => {
    const node = await readNode(api, name);
    if (node.Spec.Availability !== availability || force)
      await writeNode(api, node, { ...node.Spec, Availability: availability }, force);
    return node;
  }, context);
}
