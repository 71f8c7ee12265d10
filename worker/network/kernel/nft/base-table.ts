import { fromRelay, toSink } from "../encryption/relay-path.ts";
import type { Family } from "../family.ts";
import { BALANCED_MARK, MARK_MASK, MARK_OTHERS, OUTBOUND_MARK, TABLE } from "../names.ts";

/** Sets and maps of the table, by name. Their elements come from the overlays (rules.ts). */
const setsOf = ({ addressType }: Family): Readonly<Record<string, string>> => ({
  // The node's bridges; those of internal overlays; each bridge paired with itself.
  overlays: "type ifname;",
  internal: "type ifname;",
  "same-overlay": "type ifname . ifname;",
  // The node's own address on each overlay: alone, with its bridge, and by bridge.
  "node-addresses": `type ${addressType};`,
  gateways: `type ifname . ${addressType};`,
  sources: `type ifname : ${addressType};`,
  "vxlan-ports": "type inet_service;",
  "encrypted-ports": "type inet_service;",
  peers: `type ${addressType};`,
  services: `type ifname . ${addressType} : verdict;`,
  "virtual-addresses": `type ifname . ${addressType};`,
  ports: "type inet_proto . inet_service : verdict;",
  published: "type inet_proto . inet_service;",
  // Addresses of this node's tasks; those that see the client's address at published ports, with the protocol.
  "own-tasks": `type ${addressType};`,
  "sees-client": `type inet_proto . ${addressType};`,
});

/** The Docker Engine's default bridge, which has the containers of tasks without networks. */
const ENGINE_BRIDGE = "docker0";

const isBalanced = `ct mark and ${MARK_MASK} == ${BALANCED_MARK}`;
const isOutbound = `ct mark and ${MARK_MASK} == ${OUTBOUND_MARK}`;
const toPublished = "fib daddr type local meta l4proto . th dport";
/**
 * Only a SYN is sent to a task; the filter chains reset other packets of unknown connections. Otherwise such a packet
 * would create an established entry, which leads the next client with that port to the task even after it has stopped.
 */
const SKIP_MIDSTREAM = "tcp flags and syn == 0 accept";

interface BaseChain {
  readonly hook: string;
  readonly rules: readonly string[];
}

/** What the rules of one IP version have that the other's do not. */
interface Special {
  readonly loopback: string;
  /** Protocol number of ICMP. */
  readonly icmp: number;
  /** Matches local clients whose connections can be forwarded to tasks. */
  readonly localClients: string;
  /** Rules that come first in the chain for packets to the node. */
  readonly input: readonly string[];
  /** Rules that come first in the chain for packets from the node. */
  readonly output: readonly string[];
}

const SPECIAL: Readonly<Record<Family["name"], Special>> = {
  ip: { loopback: "127.0.0.0/8", icmp: 1, localClients: "", input: [], output: [] },
  ip6: {
    loopback: "::1",
    icmp: 58,
    // The kernel has no `route_localnet` for IPv6: replies would not reach a client at ::1.
    localClients: "ip6 daddr != ::1 ",
    // Tasks find the node's MAC address by these.
    input: ["icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept"],
    // Traffic between tasks goes through the node on purpose, and no sysctl turns redirects off as for IPv4.
    output: ["oifname @overlays icmpv6 type nd-redirect drop"],
  },
};

/**
 * The base chains, which netfilter's hooks call; protocols are 1 or 58 ICMP, 6 TCP, 17 UDP. Each runs shortly before the
 * Docker Engine's chain at the same hook. What is dropped here never gets there; what the engine would drop needs
 * an accept rule there too (iptables.ts).
 *
 * Encrypted packets pass these chains one by one, several times. So the common packets are decided early, and an
 * interface's name, which is costly to match, comes last in the rules that they meet.
 */
function baseChains(family: Family): Readonly<Record<string, BaseChain>> {
  const { name: ip } = family;
  const { loopback, icmp, localClients, input, output } = SPECIAL[ip];
  const isFromPeer = `udp dport @vxlan-ports ${ip} saddr @peers`;
  return {
    "raw-prerouting": {
      hook: "type filter hook prerouting priority raw",
      // Interfaces with the sysctl `route_localnet` take replies to 127.0.0.1, but no other packets for 127.0.0.0/8.
      rules: [`${ip} daddr ${loopback} iifname != "lo" drop`],
    },
    "nat-prerouting": {
      hook: "type nat hook prerouting priority dstnat - 10",
      rules: [
        SKIP_MIDSTREAM,
        `iifname . ${ip} daddr vmap @services`,
        `iifname != @internal ${toPublished} vmap @ports`,
      ],
    },
    "nat-output": {
      hook: "type nat hook output priority -110",
      rules: [SKIP_MIDSTREAM, `${localClients}${toPublished} vmap @ports`],
    },
    // Replies must return through this node, so the node's address replaces the client's, unless they do so anyway
    // (docs/networks.md).
    "nat-postrouting": {
      hook: "type nat hook postrouting priority srcnat - 10",
      rules: [
        `${isBalanced} meta l4proto . ${ip} daddr @sees-client ${ip} saddr != @own-tasks ${ip} saddr != ${loopback} accept`,
        `${isBalanced} oifname . ct original ${ip} daddr @virtual-addresses ${ip} daddr != @own-tasks accept`,
        `${isBalanced} snat to oifname map @sources`,
        `${isBalanced} masquerade`,
        `${isOutbound} masquerade`,
      ],
    },
    "filter-output": {
      hook: "type filter hook output priority filter - 5",
      rules: [
        ...output,
        `${fromRelay(family)} accept`,
        // Nothing of an encrypted overlay leaves the node in plain text, whatever else is configured wrongly.
        "udp dport @encrypted-ports rt ipsec missing drop",
        `${toSink(family)} oifname != "lo" drop`,
      ],
    },
    "filter-forward": {
      hook: "type filter hook forward priority filter - 5",
      rules: [
        "ct state established,related accept",
        `${isBalanced} accept`,
        // No task serves the address: otherwise DNAT would have replaced it.
        `iifname . ${ip} daddr @virtual-addresses meta l4proto 6 reject with tcp reset`,
        `iifname . ${ip} daddr @virtual-addresses reject`,
        "iifname . oifname @same-overlay accept",
        "iifname @overlays oifname @overlays drop",
        "iifname @internal drop",
        // With the node's address as their source, other nodes would take them into any overlay.
        "udp dport @vxlan-ports iifname @overlays drop",
        `udp dport @vxlan-ports iifname "${ENGINE_BRIDGE}" drop`,
        `iifname @overlays ct mark set ct mark and ${MARK_OTHERS} or ${OUTBOUND_MARK} accept`,
        // Ports that the engine publishes for a single task.
        "oifname @overlays ct status dnat accept",
        "oifname @overlays drop",
      ],
    },
    "filter-input": {
      hook: "type filter hook input priority filter - 5",
      rules: [
        ...input,
        `meta ipsec exists ${isFromPeer} accept`,
        `${fromRelay(family)} iifname "lo" accept`,
        "udp dport @encrypted-ports drop",
        // A task can send with the address of a node.
        `${isFromPeer} iifname != @overlays iifname != "${ENGINE_BRIDGE}" accept`,
        "udp dport @vxlan-ports drop",
        "ct state established,related accept",
        `${ip} daddr @node-addresses iifname != "lo" iifname . ${ip} daddr != @gateways drop`,
        // Tasks on an internal overlay reach nothing of the node but its name server.
        `iifname @internal iifname . ${ip} daddr != @gateways drop`,
        "iifname @internal meta l4proto { 6, 17 } th dport 53 accept",
        `iifname @internal meta l4proto != ${icmp} reject`,
        `ct state new ${toPublished} @published meta l4proto 6 reject with tcp reset`,
        `ct state new ${toPublished} @published reject`,
      ],
    },
  };
}

/** Replaces the table by one without any overlay; the first commands of a transaction. */
export function emptyTable(family: Family): readonly string[] {
  const table = `${family.name} ${TABLE}`;
  return [
    `add table ${table}`,
    `delete table ${table}`,
    `add table ${table}`,
    ...Object.entries(setsOf(family)).map(([name, type]) => {
      return `add ${type.includes(" : ") ? "map" : "set"} ${table} ${name} { ${type} }`;
    }),
    ...Object.entries(baseChains(family)).flatMap(([name, { hook, rules }]) => [
      `add chain ${table} ${name} { ${hook}; policy accept; }`,
      ...rules.map((rule) => `add rule ${table} ${name} ${rule}`),
    ]),
  ];
}
