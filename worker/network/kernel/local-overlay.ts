import { isIP, isIPv4, isIPv6 } from "node:net";
import { plainPort, wireguardPort } from "../../../contract/overlay-encryption.ts";
import { encryptionOf, wireguardKey } from "../../../model/overlay.ts";
import { OverlayEncryption, type OverlayNode } from "../../../proto/generated.ts";
import type { Overlay } from "../overlays.ts";
import { macOf, type Transport } from "./names.ts";

/** An overlay from this node's point of view. */
export interface LocalOverlay {
  readonly map: Overlay;
  readonly nodeId: string;
  readonly vni: number;
  /** This node's own address on the overlay, as CIDR and without the prefix length. */
  readonly cidr: string;
  readonly address: string;
  readonly mac: string;
  /** This node's own IPv6 address on the overlay, in the same two forms; empty if it has none. */
  readonly ipv6Cidr: string;
  readonly ipv6: string;
  /** IP address at which other nodes reach this one. */
  readonly underlay: string;
  /** The overlay has a VXLAN interface for each. It has both only while the swarm is switching to encryption. */
  readonly transports: readonly Transport[];
  /** UDP ports of the nodes, for each transport. */
  readonly ports: Readonly<Record<Transport, number>>;
  /** The other nodes on the overlay that this one can send to, by node id. */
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
  /** Its WireGuard public key; empty if one of the two nodes has none, or the overlay does not use the tunnel. */
  readonly key: string;
  readonly transport: Transport;
}

/**
 * Ids of the nodes with which a handshake has worked while the swarm was switching to encryption. If that record is lost,
 * it is `unknown`, and each node with a key counts as switched.
 */
export type Switched = readonly string[] | "unknown";

const TRANSPORTS: Readonly<Record<OverlayEncryption, readonly Transport[]>> = {
  [OverlayEncryption.OFF]: ["plain"],
  [OverlayEncryption.SWITCHING]: ["plain", "tunnel"],
  [OverlayEncryption.REQUIRED]: ["tunnel"],
};

/** Null if this node has no address on the overlay, which is then not in use here. */
export function localOverlay(
  map: Overlay,
  nodeId: string,
  switched: Switched = [],
): LocalOverlay | null {
  const self = map.nodes.get(nodeId);
  const address = self && overlayAddress(self);
  if (!self || !address) return null;
  const { vni, vxlanPort } = map.network;
  const transports = TRANSPORTS[encryptionOf(map.network)];
  const [hasPlain, hasTunnel] = [transports.includes("plain"), transports.includes("tunnel")];
  const canEncrypt = hasTunnel && wireguardKey(self.wireguardKey) !== "";
  const known = switched === "unknown" ? undefined : new Set(switched);
  const peers = new Map<string, Peer>();
  let peersMtu = Infinity;
  for (const [id, node] of map.nodes) {
    const peer = overlayAddress(node);
    // A VXLAN interface sends to addresses of one IP version only.
    const isReached = isIP(node.underlay) !== 0 && isIPv6(node.underlay) === isIPv6(self.underlay);
    if (id === nodeId || !peer || !isReached) continue;
    const hasSwitched = known ? known.has(id) : wireguardKey(node.wireguardKey) !== "";
    const transport = !hasPlain || (hasTunnel && hasSwitched) ? "tunnel" : "plain";
    const key = canEncrypt ? wireguardKey(node.wireguardKey) : "";
    if (transport === "tunnel" && key === "") continue;
    peers.set(id, {
      address: peer,
      ipv6: hostOf(node.ipv6),
      mac: macOf(peer),
      underlay: node.underlay,
      key,
      transport,
    });
    if (node.mtu > 0) peersMtu = Math.min(peersMtu, node.mtu);
  }
  return {
    map,
    nodeId,
    vni,
    cidr: self.address,
    address,
    mac: macOf(address),
    ipv6Cidr: self.ipv6,
    ipv6: hostOf(self.ipv6),
    underlay: self.underlay,
    transports,
    ports: { plain: plainPort(vxlanPort), tunnel: wireguardPort(vxlanPort) },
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
