/** Which nodes need a WireGuard key, and why one has none. */
import { OLD_SWARMD } from "../contract/overlay-encryption.ts";
import type { Node } from "../proto/generated.ts";
import { underlayOf, wireguardKey } from "./overlay.ts";

/** Whether the node exchanges no traffic with other machines: its address is a loopback address, or unknown. */
export function isAtLoopback(node: Node): boolean {
  return /^$|^127\.|^::1$/.test(underlayOf(node));
}

/**
 * Why the node cannot encrypt its traffic to other machines. Empty if it can, or if it has no such traffic: it is at a
 * loopback address, or has never connected.
 */
export function lackOfEncryption(node: Node): string {
  const networking = node.description?.networking;
  if (!networking || isAtLoopback(node)) return "";
  if (wireguardKey(networking.wireguardKey) !== "") return "";
  if (!networking.overlays) return `make overlay networks possible: ${networking.lacks}`;
  return networking.lacksEncryption || OLD_SWARMD;
}

/** Those of a swarm's nodes that have a {@link lackOfEncryption}. A swarm's only node needs no key. */
export function unableToEncrypt(nodes: Iterable<Node>): readonly Node[] {
  const all = [...nodes];
  return all.length > 1 ? all.filter((node) => lackOfEncryption(node) !== "") : [];
}
