import { isIPv4, isIPv6 } from "node:net";
import { MTU_OPTION } from "../../../../model/overlay.ts";
import { relayDestination } from "../encryption/relay-path.ts";
import { isWithin, type LocalOverlay, type Peer, type SideSubnet } from "../local-overlay.ts";
import { LINK_LOCAL, macOf } from "../names.ts";

/**
 * An interface with everything that belongs to it. It is built both from the maps and from the kernel's state, and
 * the two are equal if nothing has to change. The strings are arguments of `ip link`.
 */
export interface Device {
  /** Parameters that are fixed when the interface is created. */
  readonly made: string;
  /** Parameters that can be changed at any time. */
  readonly settings: string;
  readonly options: string;
  /** CIDR strings. */
  readonly addresses: ReadonlySet<string>;
  /** MAC by IP address. */
  readonly neighbours: ReadonlyMap<string, string>;
  /** IPv6 addresses for which the node answers neighbour solicitations with its own MAC. */
  readonly proxied: ReadonlySet<string>;
  /** Forwarding entries of a VXLAN interface, by MAC: the address of the node or the relay, and the port if it is another. */
  readonly forwarding: ReadonlyMap<string, string>;
  /** Routes through the interface: the node's own address, as their packets' source, by destination. */
  readonly routes: ReadonlyMap<string, string>;
  /** By path below /proc/sys/net. */
  readonly sysctls: ReadonlyMap<string, string>;
}

/** The network between the nodes that carries the overlays, as seen from this node. */
export interface Underlay {
  /** The interface through which other nodes are reached; empty if there is none. */
  readonly device: string;
  /** Whether this interface has the address at which others reach the node, that is, without NAT in between. */
  readonly isLocal: boolean;
  /** MTU of this interface. */
  readonly mtu: number;
}

/** Bytes that VXLAN adds to a packet: Ethernet, IP, UDP and VXLAN headers. The header of IPv6 is longer. */
const VXLAN_OVERHEAD = { ipv4: 50, ipv6: 70 };
/** Bytes that ESP adds to a packet: header, IV, at most 3 for alignment, trailer and checksum (RFC 4106). */
const ESP_OVERHEAD = 8 + 8 + 3 + 2 + 16;

/** By interface name, in the order in which they are created. */
export type Devices = ReadonlyMap<string, Device>;

const NONE: ReadonlyMap<string, string> = new Map();
const NO_ADDRESSES: ReadonlySet<string> = new Set();

/** Parameters of a VXLAN interface that accepts packets without UDP checksums over IPv6. */
export const NO_IPV6_CHECKSUM = "udp6zerocsumrx";

const BRIDGE_OPTIONS = "type bridge forward_delay 0 mcast_snooping 0";

/** Bytes that an overlay adds to a packet between two nodes. */
export function overheadOf({ underlay, isEncrypted }: LocalOverlay): number {
  return VXLAN_OVERHEAD[isIPv6(underlay) ? "ipv6" : "ipv4"] + (isEncrypted ? ESP_OVERHEAD : 0);
}

/**
 * MTU of an overlay on this node: the one that its creator set, or else what the interfaces of all its nodes carry.
 */
export function mtuOf(overlay: LocalOverlay, { mtu }: Underlay): number {
  const asked = Number(overlay.map.network.options[MTU_OPTION] ?? 0);
  return asked > 0 ? asked : Math.min(mtu, overlay.peersMtu) - overheadOf(overlay);
}

/** The interfaces of an overlay, as they should be configured. */
export function wantedDevices(overlay: LocalOverlay, underlay: Underlay): Devices {
  const mtu = mtuOf(overlay, underlay);
  return new Map([
    [overlay.bridge, wantedBridge(overlay, mtu)],
    [overlay.vxlan, wantedVxlan(overlay, mtu, underlay)],
    ...overlay.sides.map((side) => [side.bridge, wantedSide(side, overlay, mtu)] as const),
  ]);
}

function wantedBridge(overlay: LocalOverlay, mtu: number): Device {
  const { bridge, mac, cidr, ipv6Cidr, address, ipv6, sides } = overlay;
  return {
    made: "type bridge",
    settings: `address ${mac} mtu ${mtu} up`,
    options: BRIDGE_OPTIONS,
    addresses: new Set(ipv6 === "" ? [cidr] : [cidr, ipv6Cidr, `${LINK_LOCAL}/64`]),
    neighbours: remoteAddresses(overlay),
    proxied: ipv6 === "" ? NO_ADDRESSES : otherIpv6(overlay),
    forwarding: NONE,
    routes: new Map(sides.map(({ subnet }) => [subnet, address])),
    sysctls: bridgeSysctls(bridge, overlay),
  };
}

/** Only the node's own tasks in the subnet are behind this bridge: each has a route of its own. */
function wantedSide(
  { subnet, bridge, gateway }: SideSubnet,
  overlay: LocalOverlay,
  mtu: number,
): Device {
  const { map, nodeId, address, ipv6 } = overlay;
  const own = [...map.tasks.values()].filter(
    (task) => task.nodeId === nodeId && isWithin(task.address, subnet),
  );
  return {
    made: "type bridge",
    settings: `address ${macOf(gateway)} mtu ${mtu} up`,
    options: BRIDGE_OPTIONS,
    addresses: new Set([`${gateway}/32`, ...(ipv6 === "" ? [] : [`${LINK_LOCAL}/64`])]),
    neighbours: NONE,
    proxied: NO_ADDRESSES,
    forwarding: NONE,
    routes: new Map([
      ...own.map((task) => [task.address, address] as const),
      ...own.flatMap((task) =>
        ipv6 === "" || task.ipv6 === "" ? [] : [[task.ipv6, ipv6] as const],
      ),
    ]),
    sysctls: new Map([
      ...bridgeSysctls(bridge, overlay),
      // The subnet's other addresses are reached through the main bridge.
      [`ipv4/conf/${bridge}/proxy_arp`, "1"],
    ]),
  };
}

function bridgeSysctls(bridge: string, { map, ipv6 }: LocalOverlay): ReadonlyMap<string, string> {
  return new Map([
    [`ipv6/conf/${bridge}/disable_ipv6`, ipv6 === "" ? "1" : "0"],
    ...(ipv6 === "" ? [] : ipv6Sysctls(bridge)),
    // The node answers every ARP request at once with its own MAC. So the tasks' ARP caches stay valid when an
    // address moves to another node, and only the nodes have to learn of it.
    [`ipv4/conf/${bridge}/proxy_arp_pvlan`, "1"],
    [`ipv4/neigh/${bridge}/proxy_delay`, "0"],
    // Traffic between tasks goes through the node on purpose: no ICMP redirects.
    [`ipv4/conf/${bridge}/send_redirects`, "0"],
    // A task may answer a client outside through another of its overlays than the one of its address.
    [`ipv4/conf/${bridge}/rp_filter`, "2"],
    // Lets replies from tasks reach clients that connected to a published port from 127.0.0.1.
    [`ipv4/conf/${bridge}/route_localnet`, map.network.ingress ? "1" : "0"],
  ]);
}

function ipv6Sysctls(bridge: string): readonly (readonly [string, string])[] {
  return [
    [`ipv6/neigh/${bridge}/proxy_delay`, "0"],
    // Tasks are no routers of the node.
    [`ipv6/conf/${bridge}/accept_ra`, "0"],
  ];
}

function wantedVxlan(overlay: LocalOverlay, mtu: number, { isLocal }: Underlay): Device {
  const { vni, bridge, vxlan, vxlanPort, underlay, peers } = overlay;
  // Without an address, the interface would send to IPv4 addresses.
  const local = isLocal || isIPv6(underlay) ? ` local ${underlay}` : "";
  // Nodes of 0.2.0 send no UDP checksum over IPv6 (RFC 6935). This one does: the relay's socket needs it.
  const unsummed = overlay.isEncrypted && isIPv6(underlay) ? ` ${NO_IPV6_CHECKSUM}` : "";
  return {
    // The inner packets have checksums; RFC 7348 (§5) asks for none in the outer UDP header.
    made: `type vxlan id ${vni}${local} dstport ${vxlanPort} nolearning noudpcsum${unsummed}`,
    settings: `mtu ${mtu} master ${bridge} up`,
    options: "type bridge_slave learning off",
    addresses: NO_ADDRESSES,
    neighbours: NONE,
    proxied: NO_ADDRESSES,
    forwarding: new Map([...peers.values()].map((peer) => [peer.mac, wayTo(peer)])),
    routes: NONE,
    sysctls: new Map([[`ipv6/conf/${vxlan}/disable_ipv6`, "1"]]),
  };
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

/** Every IPv6 address of the overlay except the node's own. The kernel has no switch for all of them, as for ARP. */
function otherIpv6({ map, peers }: LocalOverlay): ReadonlySet<string> {
  const all = [
    ...[...peers.values()].map(({ ipv6 }) => ipv6),
    ...[...map.tasks.values()].map(({ ipv6 }) => ipv6),
    ...[...map.services.values()].map(({ virtualIpv6 }) => virtualIpv6),
  ];
  return new Set(all.filter((address) => address !== ""));
}
