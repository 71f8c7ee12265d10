/** Everything that the node configures in the kernel is recognised by the names and marks in this file. */

/** The name of the nft tables, one for each IP version (family.ts). */
export const TABLE = "skep";
export const BRIDGE_PREFIX = "ovbr";
export const VXLAN_PREFIX = "ovvx";

/** The upper half of the connection mark belongs to the node; the lower half is left to others. */
export const MARK_MASK = "0xffff0000";
export const MARK_OTHERS = "0x0000ffff";
/** Connections that were load-balanced to a task (DNAT); the node's address replaces the client's. */
export const BALANCED_MARK = "0x53570000";
/** Connections from a task to destinations outside the overlays. */
export const OUTBOUND_MARK = "0x53580000";

/** Routes are told from those of other programs by the number of the protocol that they are from. */
export const ROUTE_ORIGIN = "proto 83";

/**
 * Link-local address of the bridges of overlays with IPv6, from which the node looks for tasks that others send to.
 * The Docker Engine gives this one to its own bridges.
 */
export const LINK_LOCAL = "fe80::1";

/** The node's bridge for an overlay; its tasks are attached to it. */
export function bridgeOf(vni: number): string {
  return `${BRIDGE_PREFIX}${vni}`;
}

/** The VXLAN interface of that bridge, which leads to the other nodes. */
export function vxlanOf(vni: number): string {
  return `${VXLAN_PREFIX}${vni}`;
}

/** Whether an interface belongs to the node's overlays. */
export function isOwnDevice(name: string): boolean {
  return /^ov(?:br|vx)\d+$/.test(name);
}

/** The MAC address of the bridge with this IP address. Every node can derive it. */
export function macOf(address: string): string {
  const bytes = address.split(".").map((byte) => Number(byte).toString(16).padStart(2, "0"));
  return ["02", "42", ...bytes].join(":");
}
