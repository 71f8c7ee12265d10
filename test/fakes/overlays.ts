import { make, type Fields } from "../../proto/codec.ts";
import type {
  Network,
  NetworkAttachment,
  Node,
  NodeNetworking,
  Task,
} from "../../proto/generated.ts";
import { NodeState, TaskState } from "../../proto/generated.ts";
import { VXLAN_IDS } from "../../manager/store/schema.ts";
import { aNode, aService, aTask } from "./objects.ts";

/** An overlay as the allocator creates it: `10.<number>.0.0/16`. */
export function anOverlay(id: string, number: number, fields: { ingress?: boolean } = {}): Network {
  return make("Network", {
    id,
    spec: make("NetworkSpec", {
      annotations: make("Annotations", { name: id }),
      ...fields,
    }),
    driverState: make("Driver", { name: "overlay", options: { [VXLAN_IDS]: `${4096 + number}` } }),
    ipam: make("IpamOptions", {
      configs: [make("IpamConfig", { subnet: `10.${number}.0.0/16` })],
    }),
  });
}

/** An attachment to a network: an address, and aliases there. */
export function on(networkId: string, address: string, ...aliases: string[]): NetworkAttachment {
  const addresses = address === "" ? [] : [`${address}/16`];
  return make("NetworkAttachment", { networkId, addresses, aliases });
}

/** A node that takes part in overlays, with addresses on those in `attachments`. */
export function anOverlayNode(
  id: string,
  attachments: readonly NetworkAttachment[],
  fields: Fields<Node> = {},
): Node {
  const node = aNode(id);
  const networking = make("NodeNetworking", { overlays: true });
  const status = make("NodeStatus", { state: NodeState.READY, addr: `192.0.2.${id.length}` });
  return {
    ...node,
    description: node.description && { ...node.description, networking },
    status,
    attachments,
    ...fields,
  };
}

/** A running task of `web` on a node, with addresses. */
export function anOverlayTask(
  id: string,
  nodeId: string,
  networks: readonly NetworkAttachment[],
  fields: Fields<Task> = {},
): Task {
  const status = make("TaskStatus", { state: TaskState.RUNNING });
  return aTask(id, aService("web"), { nodeId, networks, status, ...fields });
}

/** A ready node on a machine of its own, with a WireGuard key unless `fields` say otherwise. */
export function aKeyedNode(id: string, fields: Fields<NodeNetworking> = {}): Node {
  const node = aNode(id);
  const wireguardKey = Buffer.alloc(32, id).toString("base64");
  const own = { overlays: true, address: "192.0.2.1", wireguardKey };
  const networking = make("NodeNetworking", { ...own, ...fields });
  return { ...node, description: node.description && { ...node.description, networking } };
}
