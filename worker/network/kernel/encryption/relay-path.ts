/**
 * How VXLAN packets get to the node's relay, and back from it.
 *
 * The kernel gives a VXLAN packet for a local address to another VXLAN interface, never to a program. So forwarding
 * entries lead to an address that nobody has, the sink, and a rule replaces it with the loopback address. Without the
 * rule, packets follow the sink's route into an interface that leads nowhere. Both directions pass `lo`, which firewalls
 * leave open.
 */
import { familyOf, IPV6, type Family } from "../family.ts";

/** The relay's nft table. */
export const RELAY_TABLE = "inet skep-relay";
/** The veth pair to which the sink is routed. */
export const SINK_DEVICE = "ovsink0";
export const SINK_PEER = "ovsink1";
/**
 * UDP port of the relay on the loopback address. It is unassigned, and so low that it stays reserved for root where
 * `ip_unprivileged_port_start` lets users have ports such as 53 or 80.
 */
export const LOCAL_PORT = 4;

/** The nft command after which no packet gets to {@link LOCAL_PORT}, whoever opens it next. */
export const END_DIVERSION = `flush chain ${RELAY_TABLE} divert`;

/** The relay's own address on the node. */
export function loopbackOf(family: Family): string {
  return family === IPV6 ? "::1" : "127.0.0.1";
}

/**
 * A link-local address (RFC 3927), or one for discarding (RFC 6666). Each has the same sum (RFC 1071) as the loopback
 * address that replaces it: the kernel cannot adjust the UDP checksum of a packet whose inner checksum is unfinished.
 */
export function sinkOf(family: Family): string {
  return family === IPV6 ? "100::ff00" : "169.254.213.2";
}

/**
 * What follows `dst` in the forwarding entry for a node that is reached through the relay. `bridge -json fdb show` has
 * the two values as `dst` and `port`.
 */
export function relayDestination(underlay: string): string {
  return `${sinkOf(familyOf(underlay))} port ${LOCAL_PORT}`;
}

/** Matches, in nft, the packets that the relay hands to the node's VXLAN interfaces. */
export function fromRelay(family: Family): string {
  return `udp sport ${LOCAL_PORT} ${family.name} daddr ${loopbackOf(family)}`;
}

/**
 * Input for `nft -f` that replaces the relay's table.
 * @param uid the relay's user
 * @param isOpen whether the relay has its port; no packet is led there otherwise
 */
export function relayTable(family: Family, uid: number, isOpen: boolean): string {
  const toSink = `${family.name} daddr ${sinkOf(family)}`;
  const toRelay = `udp dport ${LOCAL_PORT} ${family.name} daddr ${loopbackOf(family)}`;
  // Forwarded packets of tasks have no socket, and so no user.
  const ofOthers = `meta skuid != ${uid}`;
  const divert = `${toSink} udp dport ${LOCAL_PORT} notrack ${family.name} daddr set ${loopbackOf(family)}`;
  const chains: Readonly<Record<string, readonly [hook: string, ...rules: string[]]>> = {
    sent: [
      "filter hook output priority -320",
      `${toRelay} drop`,
      `${toSink} ${ofOthers} drop`,
      `${fromRelay(family)} ${ofOthers} drop`,
      `${fromRelay(family)} notrack`,
    ],
    divert: ["route hook output priority -310", ...(isOpen ? [divert] : [])],
    received: ["filter hook input priority -320", `${toRelay} iifname != "lo" drop`],
  };
  const commands = Object.entries(chains).flatMap(([name, [hook, ...rules]]) => [
    `add chain ${RELAY_TABLE} ${name} { type ${hook}; policy accept; }`,
    ...rules.map((rule) => `add rule ${RELAY_TABLE} ${name} ${rule}`),
  ]);
  return `${NO_RELAY_TABLE}add table ${RELAY_TABLE}\n${commands.join("\n")}\n`;
}

/** Input for `nft -f` that removes the table, if there is one. */
export const NO_RELAY_TABLE = `add table ${RELAY_TABLE}\ndelete table ${RELAY_TABLE}\n`;
