import { isIPv6 } from "node:net";
import type { Difference } from "../difference.ts";
import type { LocalOverlay } from "../local-overlay.ts";

/**
 * With a keepalive, a node begins a handshake as soon as it has a new peer. So the later of two nodes succeeds at once, while
 * the earlier one would try again only after five seconds. The keepalive then ends, so that idle peers cost nothing.
 */
const KEEPALIVE_S = 25;

export interface TunnelPeer {
  /** `host:port`. */
  readonly endpoint: string;
  /** The sources that its packets may have: its addresses on the shared overlays, sorted and separated by commas. */
  readonly allowed: string;
}

/** By public key. */
export type TunnelPeers = ReadonlyMap<string, TunnelPeer>;

/** An interface as `wg show NAME dump` prints it. */
export interface ShownTunnel {
  readonly publicKey: string;
  readonly port: number;
  readonly peers: TunnelPeers;
  /** Keys of the peers with which a handshake has worked. */
  readonly connected: ReadonlySet<string>;
  /** Those of them that still have a keepalive. */
  readonly keptAlive: readonly string[];
}

export function wantedPeers(overlays: Iterable<LocalOverlay>): TunnelPeers {
  const found = new Map<string, { readonly endpoint: string; readonly allowed: string[] }>();
  for (const { peers, ports } of overlays)
    for (const { key, address, underlay } of peers.values()) {
      if (key === "") continue;
      const endpoint = `${isIPv6(underlay) ? `[${underlay}]` : underlay}:${ports.tunnel}`;
      found.getOrInsert(key, { endpoint, allowed: [] }).allowed.push(`${address}/32`);
    }
  return new Map(
    [...found].map(([key, { endpoint, allowed }]) => [
      key,
      { endpoint, allowed: allowed.toSorted().join() },
    ]),
  );
}

export function readTunnel(dump: string): ShownTunnel {
  const [[, publicKey = "", port] = [], ...rows] = dump
    .trimEnd()
    .split("\n")
    .map((line) => line.split("\t"));
  const peers = new Map<string, TunnelPeer>();
  const connected = new Set<string>();
  const keptAlive: string[] = [];
  for (const [key = "", , endpoint = "", allowed = "", handshake, , , keepalive] of rows) {
    peers.set(key, { endpoint, allowed: allowed.split(",").toSorted().join() });
    if (Number(handshake) > 0) connected.add(key);
    if (connected.has(key) && keepalive !== "off") keptAlive.push(key);
  }
  return { publicKey, port: Number(port), peers, connected, keptAlive };
}

export interface TunnelPlan {
  /** Keys of the peers to remove. */
  readonly removed: readonly string[];
  /** Input for `wg addconf`; empty if no peer is new or changed. Other peers are not touched. */
  readonly config: string;
  readonly differences: readonly Difference[];
}

export function planPeers(wanted: TunnelPeers, actual: TunnelPeers): TunnelPlan {
  const textOf = (peer: TunnelPeer | undefined): string =>
    peer ? `${peer.allowed} at ${peer.endpoint}` : "";
  const differing = [...new Set([...wanted.keys(), ...actual.keys()])].filter(
    (key) => textOf(wanted.get(key)) !== textOf(actual.get(key)),
  );
  const sections = differing.flatMap((key) => {
    const peer = wanted.get(key);
    if (!peer) return [];
    return `[Peer]\nPublicKey=${key}\nEndpoint=${peer.endpoint}\nAllowedIPs=${peer.allowed}\nPersistentKeepalive=${KEEPALIVE_S}\n`;
  });
  return {
    removed: differing.filter((key) => !wanted.has(key)),
    config: sections.join(""),
    differences: differing.map((key) => ({
      part: "peer",
      name: key,
      expected: textOf(wanted.get(key)),
      actual: textOf(actual.get(key)),
    })),
  };
}

/**
 * The `actual` peers, with the endpoints that they were last `given`. WireGuard replaces an endpoint with the source of the
 * peer's packets, which differs behind NAT and on a machine with several addresses. That is no change by another program.
 */
export function withoutRoaming(actual: TunnelPeers, given: TunnelPeers): TunnelPeers {
  return new Map(
    [...actual].map(([key, peer]) => [
      key,
      { ...peer, endpoint: given.get(key)?.endpoint ?? peer.endpoint },
    ]),
  );
}
