import { isNarrow, NARROW_MTU } from "../devices/devices.ts";
import { IPV4, IPV6, type Family } from "../family.ts";
import type { LocalOverlay } from "../local-overlay.ts";
import {
  FABRIC_END,
  HOST_END,
  LINK_PREFIXES,
  TO_HOST_MARK,
  TUNNEL,
  TUNNELLED_PORT,
  VXLAN_PREFIX,
} from "../names.ts";
import { leadsToOwnOnly } from "../../client-policy.ts";
import { Elements, NO_RULES, PROTOCOLS, type Rules, type Spread } from "./rules.ts";
import { publishedPorts, serviceSpread, servingTasks } from "./spreads.ts";
import { refuse, SKIP_MIDSTREAM, type BaseChain, type Table } from "./table.ts";

/** Connection marks: passed in by the host, and from a task to a destination outside its overlay. */
const FROM_HOST = "ct mark 1";
const TO_HOST = "ct mark 2";
const UPLINK = `"${FABRIC_END.device}"`;
const NEIGHBOUR_DISCOVERY = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert }";
/** Bytes of the IP and TCP headers, which a segment's size does not include. */
const TCP_HEADERS = { ip: 40, ip6: 60 } as const;

/** An interface's group is the VXLAN id of its overlay. */
function sets({ addressType: address }: Family): Readonly<Record<string, string>> {
  return {
    // nftables cannot compare two fields, so the first two sets hold `id . id` for each overlay except ingress.
    // `subnets` maps each subnet of those overlays to its VXLAN id.
    "same-overlay": "type devgroup . devgroup;",
    "own-overlay": "type mark . devgroup;",
    subnets: `type ${address} : mark; flags interval;`,
    // The subnets of all overlays, including ingress.
    "all-subnets": `type ${address}; flags interval;`,
    // The overlays that accept unencrypted packets, and the subnets of the others.
    "plain-overlays": "type devgroup;",
    "encrypted-subnets": `type ${address}; flags interval;`,
    // Overlays whose interfaces have a larger MTU than the links between the nodes carry.
    narrow: "type devgroup;",
    // The node's own address on each overlay.
    gateways: `type devgroup . ${address};`,
    sources: `type devgroup : ${address};`,
    "ingress-nodes": `type devgroup . devgroup . ${address};`,
    services: `type devgroup . ${address} : verdict;`,
    "virtual-addresses": `type devgroup . ${address};`,
    ports: "type inet_proto . inet_service : verdict;",
    // The remote tasks and nodes.
    remote: `type devgroup . ${address};`,
    // `address . address` for each task on this node. It matches hairpin connections, which a virtual IP has sent back
    // to the calling task.
    "own-tasks": `type ${address} . ${address};`,
    // Local tasks that join the reverse proxy's overlay only to serve sites. They may reply there, but not open
    // connections.
    "only-answers": `type devgroup . ${address};`,
    // Local tasks that see the client's address at published ports, because their connections get no SNAT.
    "sees-client": `type inet_proto . ${address};`,
  };
}

/** A packet of an established TCP connection between tasks ends each chain early, without a lookup. */
function chains(family: Family): Readonly<Record<string, BaseChain>> {
  const { name: ip } = family;
  const only = (wanted: Family, rule: string): readonly string[] =>
    family === wanted ? [rule] : [];
  const mayLeave = `iifname "${LINK_PREFIXES.external}*"`;
  const clamp = (side: "iif" | "oif"): string =>
    `tcp flags and syn != 0 ${side}group @narrow ${side}name "${VXLAN_PREFIX}*" tcp option maxseg size set ${NARROW_MTU - TCP_HEADERS[ip]}`;
  return {
    "raw-prerouting": {
      hook: "filter hook prerouting priority -300",
      rules: [
        // Skip conntrack for packets from the WireGuard interface. They then match no accept rule of the forward chain,
        // so other nodes can send only VXLAN through the tunnel.
        `iifname "${TUNNEL}" notrack`,
        // Anybody on the LAN can send into a plain overlay, and such a packet could pass for one of an established connection.
        `iifgroup @plain-overlays ${ip} saddr @encrypted-subnets drop`,
      ],
    },
    "raw-output": {
      hook: "filter hook output priority -300",
      rules: [`oifname "${TUNNEL}" notrack`],
    },
    // External addresses may overlap with an overlay's, so a mark selects the route to the host.
    "mangle-prerouting": {
      hook: "filter hook prerouting priority -150",
      rules: [
        "ct mark 0 ct state != new accept",
        `${FROM_HOST} ct direction reply meta mark set ${TO_HOST_MARK} accept`,
        `${TO_HOST} ct direction original meta mark set ${TO_HOST_MARK} accept`,
        "ct state != new accept",
        `iifname ${UPLINK} ${ip} daddr ${FABRIC_END[ip]} ct mark set 1 accept`,
        SKIP_MIDSTREAM,
        `${ip} daddr ${FABRIC_END[ip]} accept`,
        `${mayLeave} meta mark set ${ip} daddr map @subnets`,
        `${mayLeave} meta mark . iifgroup != @own-overlay ct mark set 2 meta mark set ${TO_HOST_MARK} accept`,
        "meta mark set 0",
      ],
    },
    "nat-prerouting": {
      hook: "nat hook prerouting priority -100",
      rules: [
        SKIP_MIDSTREAM,
        `iifgroup . ${ip} daddr vmap @services`,
        `${FROM_HOST} meta l4proto . th dport vmap @ports`,
        // A task that is only on the ingress network sends its DNS queries to the address of the uplink, this
        // namespace's link to the host. Redirect them to the node's DNS server.
        ...only(
          IPV4,
          `${mayLeave} ip daddr ${FABRIC_END.ip} meta l4proto { 6, 17 } th dport 53 redirect`,
        ),
      ],
    },
    // Connections to published ports get SNAT to this node's ingress address, so that replies return through this node.
    // Tasks in `sees-client` are exempt: they run here, so their replies pass this node anyway.
    "nat-postrouting": {
      hook: "nat hook postrouting priority 100",
      rules: [
        `oifname ${UPLINK} masquerade`,
        `${FROM_HOST} meta l4proto . ${ip} daddr @sees-client ${ip} saddr != ${HOST_END[ip]} accept`,
        `${FROM_HOST} snat to oifgroup map @sources`,
        `${ip} saddr . ${ip} daddr @own-tasks snat to ct original ${ip} daddr`,
      ],
    },
    "filter-forward": {
      hook: "filter hook forward priority 0",
      rules: [
        // While an overlay's interface is missing, its packets have the default route, and would leave the node unencrypted.
        `oifname ${UPLINK} meta mark != ${TO_HOST_MARK} ${ip} daddr @all-subnets drop`,
        "ct state established tcp flags and syn == 0 accept",
        // Many paths drop fragments, so TCP must not need them. The kernel never raises a segment size.
        clamp("oif"),
        clamp("iif"),
        "ct state established,related accept",
        // Services behind the proxy share its network, but must not reach each other there.
        ...refuse(`iifgroup . oifgroup @same-overlay iifgroup . ${ip} saddr @only-answers`),
        "ct status dnat accept",
        // No task serves the address: otherwise DNAT would have replaced it.
        ...refuse(`iifgroup . ${ip} daddr @virtual-addresses`),
        // A proxy that still knows a task that is gone tries the next one at once, instead of waiting for a timeout.
        ...refuse(
          `iifgroup . oifgroup @same-overlay oifname "${VXLAN_PREFIX}*" oifgroup . ${ip} daddr != @remote`,
        ),
        "iifgroup . oifgroup @same-overlay accept",
        // The ingress network carries only what nodes forward to published ports.
        `iifname "${VXLAN_PREFIX}*" iifgroup . oifgroup . ${ip} saddr @ingress-nodes accept`,
        `${TO_HOST} oifname ${UPLINK} accept`,
        "drop",
      ],
    },
    "filter-input": {
      hook: "filter hook input priority 0",
      rules: [
        `udp dport ${TUNNELLED_PORT} iifname "${TUNNEL}" accept`,
        // A task could otherwise send packets into any overlay.
        `udp dport ${TUNNELLED_PORT} drop`,
        ...only(IPV6, `${NEIGHBOUR_DISCOVERY} accept`),
        "ct state established,related accept",
        `iifgroup . ${ip} daddr @gateways accept`,
        'iifname "lo" accept',
        ...refuse(`iifname ${UPLINK}`),
        "drop",
      ],
    },
    "filter-output": {
      hook: "filter hook output priority 0",
      rules: [
        // While the DNS server restarts, clients should retry rather than fail.
        ...only(
          IPV4,
          "icmp type destination-unreachable ct original protocol 17 ct original proto-dst 53 drop",
        ),
        // Traffic between tasks goes through the node on purpose, and no sysctl turns redirects off as for IPv4.
        ...only(IPV6, "icmpv6 type nd-redirect drop"),
        `oifname != ${UPLINK} accept`,
        // Only marked connections and TCP or UDP from the uplink's own address may use the uplink. While an overlay's
        // interface is missing, connections that swarmd relays to tasks and ICMP errors, which quote a packet, would
        // otherwise take the default route and leave the node unencrypted.
        "ct mark != 0 accept",
        `${ip} saddr ${FABRIC_END[ip]} meta l4proto { 6, 17 } accept`,
        ...only(IPV6, `${NEIGHBOUR_DISCOVERY} accept`),
        "drop",
      ],
    },
  };
}

function subnetsOf({ map }: LocalOverlay, family: Family): readonly string[] {
  return map.network.subnets.filter((subnet) => subnet.includes(":") === (family === IPV6));
}

function rulesOf(overlay: LocalOverlay, family: Family): Rules {
  const address = family.of(overlay.address, overlay.ipv6);
  if (address === "") return NO_RULES;
  const elements = new Elements();
  elements.put("gateways", `${overlay.vni} . ${address}`);
  for (const subnet of subnetsOf(overlay, family)) elements.put("all-subnets", subnet);
  if (overlay.transports.includes("plain")) elements.put("plain-overlays", `${overlay.vni}`);
  else for (const subnet of subnetsOf(overlay, family)) elements.put("encrypted-subnets", subnet);
  if (isNarrow(overlay)) elements.put("narrow", `${overlay.vni}`);
  const add = overlay.map.network.ingress ? addIngress : addOverlay;
  return { chains: add(overlay, family, elements), elements: elements.sets };
}

/** Adds the elements of an overlay that connects tasks, and returns the chains of its virtual addresses. */
function addOverlay(overlay: LocalOverlay, family: Family, elements: Elements): Rules["chains"] {
  const { map, vni, nodeId, peers } = overlay;
  elements.put("same-overlay", `${vni} . ${vni}`);
  elements.put("own-overlay", `${vni} . ${vni}`);
  for (const subnet of subnetsOf(overlay, family)) elements.put("subnets", subnet, `${vni}`);
  for (const task of map.tasks.values()) {
    const address = family.of(task.address, task.ipv6);
    if (address === "") continue;
    if (task.nodeId === nodeId) elements.put("own-tasks", `${address} . ${address}`);
    else elements.put("remote", `${vni} . ${address}`);
    if (task.nodeId === nodeId && task.onlyAnswers)
      elements.put("only-answers", `${vni} . ${address}`);
  }
  for (const peer of peers.values()) {
    const address = family.of(peer.address, peer.ipv6);
    if (address !== "") elements.put("remote", `${vni} . ${address}`);
  }
  const found = new Map<string, Spread>();
  const serving = servingTasks(overlay);
  for (const service of map.services.values()) {
    const virtualIp = family.of(service.virtualIp, service.virtualIpv6);
    if (virtualIp === "") continue;
    const chain = `service-${vni}-${virtualIp.replaceAll(":", "-")}`;
    found.set(chain, serviceSpread(overlay, service, serving, family));
    const others = service.otherVirtualIps.filter((one) => one.includes(":") === (family === IPV6));
    for (const address of [virtualIp, ...others]) {
      elements.put("services", `${vni} . ${address}`, `goto ${chain}`);
      elements.put("virtual-addresses", `${vni} . ${address}`);
    }
  }
  return found;
}

/** Adds the elements of the ingress network, and returns the chains of the published ports. */
function addIngress(overlay: LocalOverlay, family: Family, elements: Elements): Rules["chains"] {
  const { map, vni, nodeId, peers } = overlay;
  elements.put("sources", `${vni}`, family.of(overlay.address, overlay.ipv6));
  for (const peer of peers.values()) {
    const address = family.of(peer.address, peer.ipv6);
    if (address !== "") elements.put("ingress-nodes", `${vni} . ${vni} . ${address}`);
  }
  for (const task of map.tasks.values()) {
    const service = map.services.get(task.serviceId);
    const address = family.of(task.address, task.ipv6);
    if (task.nodeId !== nodeId || address === "" || !service || !leadsToOwnOnly(service)) continue;
    for (const { number, name } of PROTOCOLS.values())
      // A UDP program may answer from another address of the task, which the client would not accept.
      if (name !== "udp" || task.onlyHere) elements.put("sees-client", `${number} . ${address}`);
  }
  const found = new Map<string, Spread>();
  for (const { port, protocol, spread } of publishedPorts(overlay, family)) {
    const chain = `port-${protocol.name}-${port.publishedPort}`;
    found.set(chain, spread);
    elements.put("ports", `${protocol.number} . ${port.publishedPort}`, `goto ${chain}`);
  }
  return found;
}

/**
 * The nftables table in the network namespace of the node's overlays (the fabric). It isolates the overlays from each
 * other, and load-balances connections over the serving tasks.
 */
export const FABRIC_TABLE: Table = { place: "the overlays' namespace", sets, chains, rulesOf };
