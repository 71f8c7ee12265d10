import { isIPv4, isIPv6 } from "node:net";
import { isAddressIn, parseSubnet, sizeOf, subnetText } from "../../../../lib/subnet.ts";
import { MTU_OPTION } from "../../../../model/overlay.ts";
import type { LocalOverlay, Peer } from "../local-overlay.ts";
import { TUNNEL, TUNNELLED_PORT, vxlanOf, type Transport } from "../names.ts";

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
  /** Forwarding entries, by MAC: the address of the node, and the interface if it is the WireGuard tunnel. */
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
/** Bytes that WireGuard adds to a packet: IP, UDP and its own headers, the authentication tag, and at most 15 of padding. */
const TUNNEL_OVERHEAD = { ipv4: 75, ipv6: 95 };

/** Linux turns IPv6 off on an interface with a smaller MTU (RFC 8200 §5). */
const IPV6_MTU_MIN = 1_280;
/** The largest packet that any overlay carries unfragmented over links with that MTU. */
export const NARROW_MTU = IPV6_MTU_MIN - VXLAN_OVERHEAD.ipv4 - TUNNEL_OVERHEAD.ipv6;

/** By interface name. */
export type Devices = ReadonlyMap<string, Device>;

/** Bytes that an overlay adds to a packet between two nodes. Inside the tunnel, VXLAN always uses IPv4. */
export function overheadOf({ underlay, transports }: LocalOverlay): number {
  const version = isIPv6(underlay) ? "ipv6" : "ipv4";
  if (!transports.includes("tunnel")) return VXLAN_OVERHEAD[version];
  return VXLAN_OVERHEAD.ipv4 + TUNNEL_OVERHEAD[version];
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

/** The VXLAN interfaces of an overlay, as they should be configured. Each has the node's own addresses. */
export function wantedVxlans(overlay: LocalOverlay, way: Underlay): Devices {
  const { vni, transports, mac, cidr, ipv6Cidr } = overlay;
  const remote = remoteAddresses(overlay);
  const common = {
    settings: `address ${mac} mtu ${mtuOf(overlay, way)} group ${vni} up`,
    addresses: new Set([cidr, ipv6Cidr].filter(Boolean)),
    neighbours: new Map([...remote].map(([address, peer]) => [address, peer.mac])),
  };
  return new Map(
    transports.map((transport) => {
      const routes = new Map([
        ...(transport === transports.at(-1) ? subnetRoutes(overlay, way) : []),
        ...(transports.length > 1 ? hostRoutes(overlay, way, remote, transport) : []),
      ]);
      const made = madeOf(overlay, way, transport);
      const forwarding = forwardingOf(overlay, transport);
      return [vxlanOf(vni, transport), { ...common, made, forwarding, routes }];
    }),
  );
}

/** Inside the tunnel, a node has its address on the overlay. The managers assign that, so no other node can claim it. */
function madeOf(overlay: LocalOverlay, way: Underlay, transport: Transport): string {
  const { vni, address, underlay, ports } = overlay;
  // Without an address, the interface would send to IPv4 addresses.
  const local = way.isLocal || isIPv6(underlay) ? ` local ${underlay}` : "";
  // RFC 7348 (§5) asks for no checksum in the outer UDP header. But only with one does `wireguard-go` join the packets that it
  // receives, so that the fabric routes them together.
  return transport === "tunnel"
    ? `type vxlan id ${vni} local ${address} dstport ${TUNNELLED_PORT} nolearning udpcsum`
    : `type vxlan id ${vni}${local} dstport ${ports.plain} nolearning noudpcsum`;
}

/**
 * An entry for the tunnel names that interface, so its packets are dropped if the tunnel is gone. It exists before
 * traffic to the peer is switched from plain VXLAN to the tunnel, so that no packet is lost then. A peer that has been
 * switched has no entry for plain packets.
 */
function forwardingOf({ peers }: LocalOverlay, transport: Transport): Device["forwarding"] {
  const entries = new Map<string, string>();
  for (const { mac, address, underlay, key, transport: used } of peers.values())
    if (transport === "tunnel" && key !== "") entries.set(mac, `${address} via ${TUNNEL}`);
    else if (transport === "plain" && used === "plain") entries.set(mac, underlay);
  return entries;
}

type Route = readonly [destination: string, settings: string];

/** Routes to the overlay's subnets, besides the one that the kernel adds with the node's address. */
function subnetRoutes(overlay: LocalOverlay, way: Underlay): readonly Route[] {
  const { map, address } = overlay;
  const others = map.network.subnets.filter(
    (one) => !one.includes(":") && !isAddressIn(address, [one]),
  );
  return [...others.map((subnet) => [subnet, address] as const), ...narrowRoutes(overlay, way)];
}

/** Where an overlay has two interfaces, a route for each remote address chooses between them. */
function hostRoutes(
  overlay: LocalOverlay,
  way: Underlay,
  remote: ReadonlyMap<string, Peer>,
  transport: Transport,
): readonly Route[] {
  const mtu = pathMtuOf(overlay, way);
  const ipv4 = mtu === mtuOf(overlay, way) ? overlay.address : `${overlay.address} mtu ${mtu}`;
  return [...remote]
    .filter(([, peer]) => peer.transport === transport)
    .map(([address]) => [address, isIPv4(address) ? ipv4 : overlay.ipv6]);
}

/**
 * Limits IPv4 to the overlay's real MTU if its interface has a larger one. Each half of a subnet gets a route, because
 * the kernel already has a route for the whole subnet.
 */
function narrowRoutes(overlay: LocalOverlay, way: Underlay): readonly Route[] {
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

/** Addresses on other nodes, each with its node. */
function remoteAddresses(overlay: LocalOverlay): ReadonlyMap<string, Peer> {
  const { map, nodeId, peers, ipv6: own } = overlay;
  const holders = new Map<string, Peer>();
  const put = (address: string, ipv6: string, peer: Peer): void => {
    if (isIPv4(address)) holders.set(address, peer);
    if (own !== "" && ipv6 !== "") holders.set(ipv6, peer);
  };
  for (const peer of peers.values()) put(peer.address, peer.ipv6, peer);
  for (const { address, ipv6, nodeId: holder } of map.tasks.values()) {
    const peer = holder === nodeId ? undefined : peers.get(holder);
    if (peer) put(address, ipv6, peer);
  }
  return holders;
}
