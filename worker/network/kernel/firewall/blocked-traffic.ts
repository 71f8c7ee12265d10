import { familyOf } from "../family.ts";
import type { LocalOverlay, Peer } from "../local-overlay.ts";
import { BALANCED_MARK, BRIDGE_PREFIX, OUTBOUND_MARK } from "../names.ts";
import { dropOf, type Drop, type FilterTable, type Packet } from "./packet-filter.ts";

/** Traffic of the overlays that the host's firewall drops. */
export interface BlockedTraffic {
  /** For people: `VXLAN packets of other nodes`. */
  readonly what: string;
  /** Whether it is traffic between the nodes themselves, without which their tasks do not reach each other. */
  readonly isBetweenNodes: boolean;
  readonly drop: Drop;
  /** The command that lets it through. */
  readonly open: string;
}

/** Traffic that overlays consist of, with what the tools of firewalls call it. */
interface Need {
  readonly what: string;
  readonly packet: Packet;
  readonly iptables: string;
  readonly nft: string;
  readonly ufw: string;
  readonly firewalld: string;
}

const ALL_BRIDGES = `${BRIDGE_PREFIX}+`;
/** Makes `firewalld` accept everything that comes from tasks; their isolation is up to the node's own rules. */
const TRUST = `firewall-cmd --permanent --zone=trusted --add-interface=${ALL_BRIDGES} && firewall-cmd --reload`;
/** A port without a meaning, for traffic that may go to any. */
const ANY_PORT = 0;
/** From the examples of RFC 5737 and RFC 3849: addresses outside the overlays. */
const OUTSIDE = "192.0.2.1";
const OUTSIDE_IPV6 = "2001:db8::1";
const NAMES_PORT = 53;

/** What carries an overlay's packets between two nodes. */
interface Carrier {
  readonly name: string;
  readonly protocol: Packet["protocol"];
  readonly port: number;
  /** Interface and address at this node's end. */
  readonly device: string;
  readonly own: string;
}

/** A firewall sees VXLAN packets also before they are encrypted, and after they have been decrypted. */
function carriersTo(
  { encryption }: Pick<Peer, "encryption">,
  overlay: LocalOverlay,
  device: string,
): readonly Carrier[] {
  const { underlay: own, vxlanPort: port, relayPort } = overlay;
  const vxlan: Carrier = { name: "VXLAN packets", protocol: "udp", port, device, own };
  if (encryption === null) return [vxlan];
  if (encryption !== "relay")
    return [{ ...vxlan, name: "ESP packets", protocol: "esp", port: ANY_PORT }, vxlan];
  return [{ ...vxlan, name: "relay connections", protocol: "tcp", port: relayPort }];
}

/** Both directions of a carrier between this node and the one at `peer`. */
function needsOfCarrier(
  { name, protocol, port, device, own }: Carrier,
  peer: string,
): readonly Need[] {
  const packet = { protocol, port, mark: 0, isTranslated: false };
  const isEsp = protocol === "esp";
  const open = {
    iptables: isEsp ? "-p esp -j ACCEPT" : `-p ${protocol} --dport ${port} -j ACCEPT`,
    nft: isEsp ? "meta l4proto esp accept" : `${protocol} dport ${port} accept`,
  };
  const ufw = isEsp ? "proto esp from any to any" : `${port}/${protocol}`;
  const firewalld = isEsp ? "--add-protocol=esp" : `--add-port=${port}/${protocol}`;
  return [
    {
      what: `${name} of other nodes`,
      packet: { ...packet, hook: "input", from: device, to: "", source: peer, destination: own },
      ...open,
      ufw: `ufw allow ${ufw}`,
      firewalld: `firewall-cmd --permanent ${firewalld} && firewall-cmd --reload`,
    },
    {
      what: `${name} to other nodes`,
      packet: { ...packet, hook: "output", from: "", to: device, source: own, destination: peer },
      ...open,
      ufw: `ufw allow out ${ufw}`,
      // Only policies that somebody has added drop what leaves the host.
      firewalld: "firewall-cmd --list-all-policies",
    },
  ];
}

/** The traffic between an overlay's nodes, with one node for each way in which they are reached. */
function needsOfNodes(overlay: LocalOverlay, device: string): readonly Need[] {
  const ways = new Map<string, Pick<Peer, "underlay" | "encryption">>();
  for (const peer of overlay.peers.values()) {
    const way = peer.encryption === null ? "plain" : peer.encryption === "relay" ? "relay" : "esp";
    if (!ways.has(way)) ways.set(way, peer);
  }
  const underlay = familyOf(overlay.underlay).of(OUTSIDE, OUTSIDE_IPV6);
  if (ways.size === 0) ways.set("plain", { underlay, encryption: null });
  return [...ways.values()].flatMap((peer) =>
    carriersTo(peer, overlay, device).flatMap((carrier) => needsOfCarrier(carrier, peer.underlay)),
  );
}

/** The traffic of an overlay's tasks on this node; `device` leads to the other nodes. */
function needsOfTasks({ bridge, address, peers }: LocalOverlay, device: string): readonly Need[] {
  const [peer = { address: OUTSIDE }] = peers.values();
  const common = {
    source: address,
    destination: peer.address,
    mark: 0,
    isTranslated: false,
  } as const;
  const tcp = { ...common, protocol: "tcp", port: ANY_PORT } as const;
  return [
    {
      what: "packets between tasks",
      packet: { ...tcp, hook: "forward", from: bridge, to: bridge },
      iptables: `-i ${ALL_BRIDGES} -o ${ALL_BRIDGES} -j ACCEPT`,
      nft: `iifname "${BRIDGE_PREFIX}*" oifname "${BRIDGE_PREFIX}*" accept`,
      ufw: `ufw route allow in on ${ALL_BRIDGES} out on ${ALL_BRIDGES}`,
      firewalld: TRUST,
    },
    {
      what: "connections to published ports",
      packet: {
        ...tcp,
        hook: "forward",
        from: device,
        to: bridge,
        source: OUTSIDE,
        mark: Number(BALANCED_MARK),
        isTranslated: true,
      },
      iptables: `-o ${ALL_BRIDGES} -j ACCEPT`,
      nft: `oifname "${BRIDGE_PREFIX}*" accept`,
      ufw: `ufw route allow out on ${ALL_BRIDGES}`,
      firewalld: TRUST,
    },
    {
      what: "packets of tasks to the world",
      packet: {
        ...tcp,
        hook: "forward",
        from: bridge,
        to: device,
        destination: OUTSIDE,
        mark: Number(OUTBOUND_MARK),
      },
      iptables: `-i ${ALL_BRIDGES} -j ACCEPT`,
      nft: `iifname "${BRIDGE_PREFIX}*" accept`,
      ufw: `ufw route allow in on ${ALL_BRIDGES}`,
      firewalld: TRUST,
    },
    {
      what: "the tasks' questions for names",
      packet: {
        ...common,
        hook: "input",
        from: bridge,
        to: "",
        destination: address,
        protocol: "udp",
        port: NAMES_PORT,
      },
      iptables: `-i ${ALL_BRIDGES} -p udp --dport ${NAMES_PORT} -j ACCEPT`,
      nft: `iifname "${BRIDGE_PREFIX}*" udp dport ${NAMES_PORT} accept`,
      ufw: `ufw allow in on ${ALL_BRIDGES} to any port ${NAMES_PORT}`,
      firewalld: TRUST,
    },
  ];
}

/** What the host's firewall drops of the overlays' traffic, each kind once. */
export function blockedTraffic(
  overlays: Iterable<LocalOverlay>,
  device: string,
  tables: readonly FilterTable[],
): readonly BlockedTraffic[] {
  const blocked = new Map<string, BlockedTraffic>();
  for (const overlay of overlays) {
    const ofNodes = needsOfNodes(overlay, device);
    for (const need of [...ofNodes, ...needsOfTasks(overlay, device)]) {
      const kind = `${need.what} ${need.packet.port}`;
      if (blocked.has(kind)) continue;
      // Published ports belong to one overlay, and internal ones have no way out.
      if (need.what === "connections to published ports" && !overlay.map.network.ingress) continue;
      if (need.what === "packets of tasks to the world" && overlay.map.network.internal) continue;
      const drop = dropOf(need.packet, tables);
      if (!drop) continue;
      const open = commandFor(need, drop, tables);
      blocked.set(kind, { what: need.what, isBetweenNodes: ofNodes.includes(need), drop, open });
    }
  }
  return [...blocked.values()];
}

/** How the firewall that drops the packet is told to accept it. */
function commandFor(need: Need, drop: Drop, tables: readonly FilterTable[]): string {
  const { table, chain, rule } = drop;
  const { hook, source } = need.packet;
  if (table.endsWith(" firewalld")) return need.firewalld;
  if (table !== familyOf(source).iptables) return `nft insert rule ${table} ${chain} ${need.nft}`;
  const hasUfw = tables.some(({ chains }) => chains.has("ufw-user-input"));
  if (hasUfw && (rule === "" || /^ufw6?-/.test(chain))) return need.ufw;
  // A rule about just this traffic was written on purpose, so it is better taken back than overruled.
  const isAimed = rule !== "" && !/^(?:-m comment --comment \S+ )?-j /.test(rule);
  if (isAimed) return `${table} -D ${chain} ${rule}`;
  return `${table} -I ${hook.toUpperCase()} ${need.iptables}`;
}
