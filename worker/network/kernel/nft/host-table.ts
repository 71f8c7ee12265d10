import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { isRestricted } from "../../../../model/restricted-ports.ts";
import { PortProtocol } from "../../../../proto/generated.ts";
import { isRelayed, leadsToOwnOnly } from "../../client-policy.ts";
import { addressFinder, literalAddresses, oncePerAddresses } from "../../port-addresses.ts";
import { IPV4, IPV6, type Family } from "../family.ts";
import { OF_TASKS, toInput } from "../firewall/input-plan.ts";
import type { LocalOverlay } from "../local-overlay.ts";
import { FABRIC_END, HOST_END } from "../names.ts";
import { Elements, NO_RULES, type Rules } from "./rules.ts";
import { publishedPorts } from "./spreads.ts";
import { refuse, SKIP_MIDSTREAM, type BaseChain, type Table } from "./table.ts";

const FABRIC = `"${HOST_END.device}"`;

function sets({ addressType: address }: Family): Readonly<Record<string, string>> {
  return {
    "vxlan-ports": "type inet_service;",
    peers: `type ${address};`,
    // Published ports with a serving task, and those without one, whose clients are refused.
    forwarded: "type inet_proto . inet_service;",
    refused: "type inet_proto . inet_service;",
    // Published ports with a serving task that are restricted to certain addresses. The node need not have them.
    "forwarded-at": `type ${address} . inet_proto . inet_service;`,
  };
}

/**
 * Each chain runs shortly before the Docker Engine's at the same hook. Packets dropped here never reach the engine's
 * chains; packets that the engine would drop need an accept rule there too (iptables.ts). The VXLAN packets of
 * overlays without encryption end each chain at its first rule.
 */
function chains(family: Family): Readonly<Record<string, BaseChain>> {
  const { name: ip } = family;
  const loopback = family === IPV4 ? "127.0.0.0/8" : "::1";
  const toPort = "fib daddr type local meta l4proto . th dport";
  const forward = `${toPort} @forwarded dnat to ${FABRIC_END[ip]}`;
  const toPortAt = `${ip} daddr . meta l4proto . th dport @forwarded-at fib daddr type local`;
  const forwardAt = `${toPortAt} dnat to ${FABRIC_END[ip]}`;
  const isFromPeer = `udp dport @vxlan-ports ${ip} saddr @peers`;
  return {
    "raw-prerouting": {
      hook: "filter hook prerouting priority -300",
      rules: [
        // Otherwise each connection between two tasks would use two more conntrack entries.
        `${isFromPeer} iifname != ${OF_TASKS} notrack accept`,
        // Keeps tasks away from the host's loopback addresses. The link to the fabric (the network namespace with the
        // node's overlays) has `route_localnet`, for replies to clients at 127.0.0.1.
        `${ip} daddr ${loopback} iifname != "lo" drop`,
      ],
    },
    "raw-output": {
      hook: "filter hook output priority -300",
      rules: [`udp dport @vxlan-ports ${ip} daddr @peers notrack`],
    },
    "nat-prerouting": {
      hook: "nat hook prerouting priority -110",
      rules: [
        SKIP_MIDSTREAM,
        `${toPortAt} ${toInput(family)}`,
        `${toPort} @forwarded ${toInput(family)}`,
        forwardAt,
        forward,
      ],
    },
    "nat-output": {
      hook: "nat hook output priority -110",
      rules: [
        SKIP_MIDSTREAM,
        // IPv6 has no `route_localnet`: replies would not reach a client at ::1.
        ...(family === IPV6 ? ["ip6 daddr ::1 accept"] : []),
        forwardAt,
        // The host keeps its resolver at 127.0.0.53.
        ...(family === IPV4
          ? ["ip daddr 127.0.0.2-127.255.255.255 meta l4proto { 6, 17 } th dport 53 accept"]
          : []),
        forward,
      ],
    },
    "nat-postrouting": {
      hook: "nat hook postrouting priority 90",
      rules: [
        `oifname ${FABRIC} ${ip} saddr ${loopback} masquerade`,
        `${ip} saddr ${FABRIC_END[ip]} masquerade`,
      ],
    },
    "filter-forward": {
      hook: "filter hook forward priority -5",
      rules: [
        "ct state established,related accept",
        // Drop VXLAN packets from tasks: with the node's address as their source, other nodes would accept them into
        // any overlay.
        `udp dport @vxlan-ports iifname ${OF_TASKS} drop`,
        "ct status dnat accept",
        `oifname ${FABRIC} drop`,
      ],
    },
    "filter-input": {
      hook: "filter hook input priority -5",
      rules: [
        // A task can spoof a node's address.
        `${isFromPeer} iifname != ${OF_TASKS} accept`,
        "udp dport @vxlan-ports drop",
        ...refuse(`ct state new ${toPort} @refused`),
      ],
    },
  };
}

function rulesOf(overlay: LocalOverlay, family: Family): Rules {
  if (!overlay.map.network.ingress || family.of(overlay.address, overlay.ipv6) === "")
    return NO_RULES;
  const elements = new Elements();
  const addressesOf = addressFinder(networkInterfaces);
  const literalsOf = oncePerAddresses(literalAddresses);
  for (const { service, port, protocol, spread } of publishedPorts(overlay, family)) {
    const element = `${protocol.number} . ${port.publishedPort}`;
    const addresses = addressesOf(port);
    if (addresses) {
      // A floating address must be in the set before it arrives: the node's addresses are read only now and then.
      const expected = new Set([...addresses, ...literalsOf(port)]);
      for (const address of spread.backends.length > 0 ? expected : [])
        if (family.of(address, address) !== "")
          elements.put("forwarded-at", `${address} . ${element}`);
      continue;
    }
    // The kernel refuses the clients of a port without a serving task, except in three cases:
    // - swarmd may keep the client waiting for a task (relayed-ports.ts).
    // - swarmd forwards IPv6 clients of a service whose tasks have only IPv4 addresses (port-holder.ts).
    // - A port that leads only to the node's own tasks is left to other programs. If none listens, clients are refused.
    const isRefused =
      (family === IPV4 || port.protocol !== PortProtocol.TCP) &&
      !isRelayed(service, port) &&
      !leadsToOwnOnly(service);
    if (spread.backends.length > 0) elements.put("forwarded", element);
    // The host's own resolver may listen on port 53.
    else if (isRefused && port.publishedPort !== 53) elements.put("refused", element);
  }
  return { ...NO_RULES, elements: elements.sets };
}

/**
 * The nodes that may send unencrypted VXLAN packets, and the ports for them. They go into the table for the IP version
 * of the nodes' underlay addresses.
 */
function commonRules(overlays: Iterable<LocalOverlay>, family: Family): Rules {
  const elements = new Elements();
  for (const { ports, transports, peers, underlay: own } of overlays) {
    if (isIPv6(own) !== (family === IPV6)) continue;
    elements.put("vxlan-ports", `${ports.plain}`);
    if (!transports.includes("plain")) continue;
    // This includes the nodes that this one has switched to the WireGuard tunnel, because they may switch a moment
    // later.
    for (const { underlay } of peers.values()) elements.put("peers", underlay);
  }
  return { ...NO_RULES, elements: elements.sets };
}

/** The node's addresses, if a port is published on some of them. */
function circumstances(overlays: Iterable<LocalOverlay>): string {
  const services = [...overlays].flatMap(({ map }) =>
    map.network.ingress ? [...map.services.values()] : [],
  );
  const restricted = services.flatMap(({ ports }) => ports.filter(isRestricted));
  return restricted.map(addressFinder(networkInterfaces)).join(" ");
}

/** The table in the host's namespace: guards the VXLAN ports, and routes clients of published ports to the fabric. */
export const HOST_TABLE: Table = {
  place: "the host",
  sets,
  chains,
  rulesOf,
  commonRules,
  circumstances,
};
