import { isIPv4, isIPv6 } from "node:net";
import { isAddressIn, parseSubnet, sizeOf, subnetText } from "../../../../lib/subnet.ts";
import { MTU_OPTION } from "../../../../model/overlay.ts";
import { relayDestination } from "../encryption/relay-path.ts";
import type { LocalOverlay, Peer } from "../local-overlay.ts";

/**
 * A VXLAN interface with everything that belongs to it. It is built both from the maps and from the kernel's state, and
 * the two are equal if nothing has to change. The strings are arguments of `ip link`.
 */
export interface Device {
  /** Parameters that are fixed when the interface is created. */
  readonly made: string;
  /** Parameters that can be changed at any time. */
  readonly settings: string;
  /** CIDR strings. */
  readonly addresses: ReadonlySet<string>;
  /** MAC by IP address. */
  readonly neighbours: ReadonlyMap<string, string>;
  /** Forwarding entries, by MAC: the address of the node or the relay, and the port if it differs. */
  readonly forwarding: ReadonlyMap<string, string>;
  /** Routes through the interface, by destination: the source address (the node's own), and the MTU if set. */
  readonly routes: ReadonlyMap<string, string>;
  /** Addresses whose subnet's route was deleted. The kernel adds it only with the address. @default none */
  readonly unrouted?: readonly string[];
}

/** The network between the nodes that carries the overlays, as seen from this node. */
export interface Underlay {
  /** The interface through which other nodes are reached; empty if there is none. */
  readonly device: string;
  /** Whether this interface has the address at which others reach the node, that is, without NAT in between. */
  readonly isLocal: boolean;
  readonly mtu: number;
}

/** Bytes that VXLAN adds to a packet: Ethernet, IP, UDP and VXLAN headers. The header of IPv6 is longer. */
const VXLAN_OVERHEAD = { ipv4: 50, ipv6: 70 };
/** Bytes that ESP adds to a packet: header, IV, at most 3 for alignment, trailer and checksum (RFC 4106). */
const ESP_OVERHEAD = 8 + 8 + 3 + 2 + 16;

/** Linux turns IPv6 off on an interface with a smaller MTU (RFC 8200 §5). */
const IPV6_MTU_MIN = 1_280;
/** The largest packet that any overlay carries unfragmented over links with that MTU. */
export const NARROW_MTU = IPV6_MTU_MIN - VXLAN_OVERHEAD.ipv6 - ESP_OVERHEAD;

/** By interface name. */
export type Devices = ReadonlyMap<string, Device>;

/** Parameters of a VXLAN interface that accepts packets without UDP checksums over IPv6. */
export const NO_IPV6_CHECKSUM = "udp6zerocsumrx";

/** Bytes that an overlay adds to a packet between two nodes. */
export function overheadOf({ underlay, isEncrypted }: LocalOverlay): number {
  return VXLAN_OVERHEAD[isIPv6(underlay) ? "ipv6" : "ipv4"] + (isEncrypted ? ESP_OVERHEAD : 0);
}

/**
 * The largest packet that an overlay carries unfragmented: the configured MTU, or else the one that the interfaces of
 * all its nodes support.
 */
export function pathMtuOf(overlay: LocalOverlay, { mtu }: Pick<Underlay, "mtu">): number {
  const asked = Number(overlay.map.network.options[MTU_OPTION] ?? 0);
  return asked > 0 ? asked : Math.min(mtu, overlay.peersMtu) - overheadOf(overlay);
}

/** MTU of an overlay's interfaces on this node. Where it is above {@link pathMtuOf}, large packets are fragmented. */
export function mtuOf(overlay: LocalOverlay, way: Underlay): number {
  return Math.max(pathMtuOf(overlay, way), leastMtuOf(overlay));
}

/** Whether an overlay's interfaces have a larger MTU than its nodes report that they can carry. */
export function isNarrow(overlay: LocalOverlay): boolean {
  const mtu = overlay.map.nodes.get(overlay.nodeId)?.mtu || Infinity;
  return Math.min(mtu, overlay.peersMtu) - overheadOf(overlay) < leastMtuOf(overlay);
}

function leastMtuOf({ map }: LocalOverlay): number {
  return map.network.subnets.some((subnet) => subnet.includes(":")) ? IPV6_MTU_MIN : 0;
}

/** The VXLAN interface of an overlay, as it should be configured. It has the node's own addresses. */
export function wantedVxlan(overlay: LocalOverlay, way: Underlay): Device {
  const { map, vni, vxlanPort, underlay, peers, mac, address, cidr, ipv6Cidr } = overlay;
  const others = map.network.subnets.filter(
    (one) => !one.includes(":") && !isAddressIn(address, [one]),
  );
  // Without an address, the interface would send to IPv4 addresses.
  const local = way.isLocal || isIPv6(underlay) ? ` local ${underlay}` : "";
  // Accepts packets without a UDP checksum (RFC 6935). Interfaces that share a UDP port must agree on this flag,
  // so it cannot change while any of them exists.
  const unsummed = overlay.isEncrypted && isIPv6(underlay) ? ` ${NO_IPV6_CHECKSUM}` : "";
  return {
    // The inner packets have checksums; RFC 7348 (§5) asks for none in the outer UDP header.
    made: `type vxlan id ${vni}${local} dstport ${vxlanPort} nolearning noudpcsum${unsummed}`,
    settings: `address ${mac} mtu ${mtuOf(overlay, way)} group ${vni} up`,
    addresses: new Set([cidr, ipv6Cidr].filter(Boolean)),
    neighbours: remoteAddresses(overlay),
    forwarding: new Map([...peers.values()].map((peer) => [peer.mac, wayTo(peer)])),
    routes: new Map([
      ...others.map((subnet) => [subnet, address] as const),
      ...narrowRoutes(overlay, way),
    ]),
  };
}

/**
 * Limits IPv4 to the overlay's real MTU if its interface has a larger one. Each half of a subnet gets a route, because
 * the kernel already has a route for the whole subnet.
 */
function narrowRoutes(
  overlay: LocalOverlay,
  way: Underlay,
): readonly (readonly [string, string])[] {
  const mtu = pathMtuOf(overlay, way);
  if (mtu === mtuOf(overlay, way)) return [];
  return overlay.map.network.subnets
    .flatMap((text) => parseSubnet(text) ?? [])
    .flatMap((whole) =>
      [0, sizeOf(whole) / 2].map((at) =>
        subnetText({ first: whole.first + at, bits: whole.bits + 1 }),
      ),
    )
    .map((half) => [half, `${overlay.address} mtu ${mtu}`]);
}

function wayTo({ underlay, encryption }: Peer): string {
  return encryption === "relay" ? relayDestination(underlay) : underlay;
}

/** Addresses on other nodes, each with the MAC of its node. */
function remoteAddresses(overlay: LocalOverlay): ReadonlyMap<string, string> {
  const { map, nodeId, peers, ipv6: own } = overlay;
  const macs = new Map<string, string>();
  const put = (address: string, ipv6: string, mac: string): void => {
    if (isIPv4(address)) macs.set(address, mac);
    if (own !== "" && ipv6 !== "") macs.set(ipv6, mac);
  };
  for (const { address, ipv6, mac } of peers.values()) put(address, ipv6, mac);
  for (const { address, ipv6, nodeId: holder } of map.tasks.values()) {
    const peer = holder === nodeId ? undefined : peers.get(holder);
    if (peer) put(address, ipv6, peer.mac);
  }
  return macs;
}
