import { isIP, isIPv4, isIPv6 } from "node:net";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { isEncrypted } from "../../../model/overlay.ts";
import type { OverlayNode } from "../../../proto/generated.ts";
import type { Overlay } from "../overlays.ts";
import { macOf, vxlanOf } from "./names.ts";

/** An overlay from this node's point of view. */
export interface LocalOverlay {
  readonly map: Overlay;
  readonly nodeId: string;
  readonly vni: number;
  readonly vxlan: string;
  /** This node's own address on the overlay, as CIDR and without the prefix length. */
  readonly cidr: string;
  readonly address: string;
  readonly mac: string;
  /** This node's own IPv6 address on the overlay, in the same two forms; empty if it has none. */
  readonly ipv6Cidr: string;
  readonly ipv6: string;
  /** IP address at which other nodes reach this one. */
  readonly underlay: string;
  readonly isEncrypted: boolean;
  /** Encrypted overlays use the next port after that of unencrypted ones. */
  readonly vxlanPort: number;
  /** The TCP port of the nodes' relays. */
  readonly relayPort: number;
  /** Whether packets from or to other nodes may pass this node's relay. */
  readonly isRelayed: boolean;
  /** Other nodes on the overlay, by node id. */
  readonly peers: ReadonlyMap<string, Peer>;
  /** The smallest MTU of the interfaces through which those nodes are reached; Infinity if none is known. */
  readonly peersMtu: number;
}

export interface Peer {
  readonly address: string;
  /** Empty if it has none. */
  readonly ipv6: string;
  readonly mac: string;
  readonly underlay: string;
  /** How packets to it are encrypted; null if they are not. The relay also carries some that need no encryption. */
  readonly encryption: EspPair | "relay" | null;
}

/** What two nodes with ESP know of each other's kernel: see `NodeNetworking.esp`. */
export interface EspPair {
  readonly own: string;
  readonly peer: string;
}

/**
 * Null if this node has no address on the overlay, which is then not in use here.
 * @param hasRelay whether this node can relay packets
 */
export function localOverlay(map: Overlay, nodeId: string, hasRelay = false): LocalOverlay | null {
  const self = map.nodes.get(nodeId);
  const address = self && overlayAddress(self);
  if (!self || !address) return null;
  const { vni, vxlanPort, options } = map.network;
  const isSecret = isEncrypted(options);
  const port = vxlanPort || DEFAULTS.dataPathPort;
  const peers = new Map<string, Peer>();
  let peersMtu = Infinity;
  let isAnyRelayed = self.relayed && hasRelay;
  for (const [id, node] of map.nodes) {
    const peer = overlayAddress(node);
    // A VXLAN interface sends to addresses of one IP version only.
    const isReached = isIP(node.underlay) !== 0 && isIPv6(node.underlay) === isIPv6(self.underlay);
    if (id === nodeId || !peer || !isReached) continue;
    const hasEsp = self.esp !== "" && node.esp !== "";
    const encryption = hasEsp ? { own: self.esp, peer: node.esp } : "relay";
    const isRelayed = node.relayed && hasRelay && isIPv4(node.underlay);
    peers.set(id, {
      address: peer,
      ipv6: hostOf(node.ipv6),
      mac: macOf(peer),
      underlay: node.underlay,
      encryption: isSecret ? encryption : isRelayed ? "relay" : null,
    });
    isAnyRelayed ||= isRelayed;
    if (node.mtu > 0) peersMtu = Math.min(peersMtu, node.mtu);
  }
  return {
    map,
    nodeId,
    vni,
    vxlan: vxlanOf(vni),
    cidr: self.address,
    address,
    mac: macOf(address),
    ipv6Cidr: self.ipv6,
    ipv6: hostOf(self.ipv6),
    underlay: self.underlay,
    isEncrypted: isSecret,
    vxlanPort: port + (isSecret ? 1 : 0),
    relayPort: port + 1,
    isRelayed: isSecret || isAnyRelayed,
    peers,
    peersMtu,
  };
}

/** Empty if the node cannot be on overlays. */
function overlayAddress(node: OverlayNode): string {
  const [address = "", prefix = ""] = node.address.split("/");
  return isIPv4(address) && /^\d{1,2}$/.test(prefix) ? address : "";
}

export function hostOf(cidr: string): string {
  return cidr.split("/")[0] ?? "";
}
