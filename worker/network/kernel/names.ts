/** Everything that the node configures in the kernel is recognised by the names and addresses in this file. */

/**
 * The name of the nft tables, one for each IP version, in the host's network namespace, in those of tasks, and in the
 * fabric: the separate network namespace that holds this node's overlay networks.
 */
export const TABLE = "skep";
/**
 * The name of the nft tables that make the host's firewall (its input chains) filter connections to published ports,
 * which DNAT would otherwise take past it. These tables do not depend on overlays.
 */
export const INPUT_TABLE = "skep-input";
export const VXLAN_PREFIX = "ovvx";
/** Ends the name of a VXLAN interface that sends through {@link TUNNEL}. */
const TUNNELLED_SUFFIX = "w";
/** The WireGuard interface. It is in the fabric, and its UDP socket is in the host's namespace. */
export const TUNNEL = "skep-wg";
/** UDP port of VXLAN inside the tunnel. Its socket is in the fabric, so it does not concern the host. */
export const TUNNELLED_PORT = 4_789;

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

/**
 * Packets in the fabric with this mark are routed to the host, whatever their destination. The fabric's rules also use
 * VXLAN ids as marks; those have 24 bits, so none can equal this one.
 */
export const TO_HOST_MARK = "0x1000000";

/** Prefixes of the fabric's links to tasks. Links with the first prefix allow external access. */
export const LINK_PREFIXES = { external: "se", internal: "si" } as const;

/** The protocol number that distinguishes these routes from those of other programs. */
export const ROUTE_ORIGIN = "proto 83";

/** How packets travel to another node. */
export type Transport = "tunnel" | "plain";

/** The VXLAN interface of an overlay that leads to the nodes with this transport. */
export function vxlanOf(vni: number, transport: Transport): string {
  return `${VXLAN_PREFIX}${vni}${transport === "tunnel" ? TUNNELLED_SUFFIX : ""}`;
}

export function isVxlan(name: string): boolean {
  return new RegExp(`^${VXLAN_PREFIX}\\d+${TUNNELLED_SUFFIX}?$`).test(name);
}

export function transportOf(vxlan: string): Transport {
  return vxlan.endsWith(TUNNELLED_SUFFIX) ? "tunnel" : "plain";
}

export function isTaskLink(name: string): boolean {
  return Object.values(LINK_PREFIXES).some((prefix) => name.startsWith(prefix));
}

/** The MAC address of the node or task with this IPv4 address on an overlay. Every node can derive it. */
export function macOf(address: string): string {
  const bytes = address.split(".").map((byte) => Number(byte).toString(16).padStart(2, "0"));
  return ["02", "42", ...bytes].join(":");
}
