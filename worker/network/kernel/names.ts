/** Everything that the node configures in the kernel is recognised by the names and addresses in this file. */

/** The name of the nft tables: in the host's namespace, in the fabric and in tasks, one for each IP version. */
export const TABLE = "skep";
export const VXLAN_PREFIX = "ovvx";

/** One end of the link between the host's namespace and the fabric. No packet leaves the node with its addresses. */
export interface UplinkEnd {
  readonly device: string;
  readonly mac: string;
  readonly ip: string;
  readonly ip6: string;
}

export const HOST_END: UplinkEnd = {
  device: "skep0",
  mac: "02:53:00:00:00:01",
  ip: "169.254.83.1",
  ip6: "fd73:6b65:7000::1",
};

export const FABRIC_END: UplinkEnd = {
  device: "uplink",
  mac: "02:53:00:00:00:02",
  ip: "169.254.83.2",
  ip6: "fd73:6b65:7000::2",
};

/** The subnets of the two ends. */
export const UPLINK_SUBNET = { ip: "169.254.83.0/30", ip6: "fd73:6b65:7000::/126" } as const;

/** Packets in the fabric with this mark are routed to the host, whatever their destination. No VXLAN id is that large. */
export const TO_HOST_MARK = "0x1000000";

/** Prefixes of the fabric's links to tasks. Links with the first prefix allow external access. */
export const LINK_PREFIXES = { external: "se", internal: "si" } as const;

/** The protocol number that distinguishes these routes from those of other programs. */
export const ROUTE_ORIGIN = "proto 83";

/** The VXLAN interface of an overlay, which leads to the other nodes. */
export function vxlanOf(vni: number): string {
  return `${VXLAN_PREFIX}${vni}`;
}

export function isVxlan(name: string): boolean {
  return /^ovvx\d+$/.test(name);
}

export function isTaskLink(name: string): boolean {
  return Object.values(LINK_PREFIXES).some((prefix) => name.startsWith(prefix));
}

/** The MAC address of the node or task with this IPv4 address on an overlay. Every node can derive it. */
export function macOf(address: string): string {
  const bytes = address.split(".").map((byte) => Number(byte).toString(16).padStart(2, "0"));
  return ["02", "42", ...bytes].join(":");
}
