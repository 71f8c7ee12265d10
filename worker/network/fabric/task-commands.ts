/**
 * The commands that connect a task's network namespace with the fabric (the network namespace with the node's
 * overlays), for containers and processes alike.
 */
import { ENGINE_RESOLVER } from "../../runtime/network-files.ts";
import type { TaskInterface } from "../../runtime/runtime.ts";
import { FABRIC_END, LINK_PREFIXES, macOf, TABLE } from "../kernel/names.ts";
import { withInput } from "./run-script.ts";

/** A task's routing table for replies to clients of published ports, and the priority of its first rule. */
const ANSWERS = 83;
/** Rules cannot match a greater port. */
const RULE_PORT_MAX = 65_534;

/** The name of the fabric's link to a task. `id` identifies the interface, in at most 13 characters. */
export function linkName({ isInternal }: TaskInterface, id: string): string {
  return `${LINK_PREFIXES[isInternal ? "internal" : "external"]}${id}`;
}

/** The alias of the fabric's link to a task that has routes to this many subnets of its overlay. */
export function aliasFor(subnets: number): string {
  return `subnets=${subnets}`;
}

/** Lines for `ip -batch` in the fabric that set up its end of a task's link. The link's group names the overlay. */
export function fabricSide(link: string, joined: TaskInterface): readonly string[] {
  const { vni, address, gateway, ipv6, otherSubnets, ingress } = joined;
  const known = (ip: string): readonly string[] =>
    ingress ? [`neigh replace ${ip} lladdr ${macOf(address)} dev ${link} nud permanent`] : [];
  return [
    // The node answers at once for every other address of the overlay, so a task's ARP cache never becomes outdated.
    `ntable change name arp_cache dev ${link} proxy_delay 0`,
    `link set ${link} group ${vni} alias ${aliasFor(otherSubnets.length + 1)} up`,
    // Without an address, the link's ARP requests would use another interface's, which the task may drop.
    `address replace ${gateway}/32 dev ${link}`,
    `route replace ${address} dev ${link} src ${gateway}`,
    ...known(address),
    ...(ipv6
      ? [
          `address replace ${ipv6.gateway}/128 dev ${link} nodad noprefixroute`,
          `route replace ${ipv6.address} dev ${link}`,
          ...known(ipv6.address),
        ]
      : []),
  ];
}

/** Lines for `ip -batch` in a task that give `device` its IPv4 address and its routes to the overlay, and bring it up. */
export function ipv4Lines(
  device: string,
  { address, subnet, otherSubnets }: TaskInterface,
): readonly string[] {
  return [
    `address replace ${address}/${subnet.split("/")[1]} dev ${device}`,
    `link set dev ${device} up`,
    ...otherSubnets.map((other) => `route replace ${other} dev ${device}`),
  ];
}

/** Lines for `ip -batch` in a task that give `device` its IPv6 address, and route the subnet through the node. */
export function ipv6Lines(device: string, { ipv6 }: TaskInterface): readonly string[] {
  if (!ipv6) return [];
  return [
    // Skip duplicate address detection: the managers make sure that no other task has the address.
    `address replace ${ipv6.address}/128 dev ${device} nodad`,
    `route replace ${ipv6.subnet} via ${ipv6.gateway} dev ${device} onlink`,
  ];
}

/** A shell command that enables IPv6 on an interface: the Docker Engine disables it where it does not need it. */
export function enableIpv6(device: string): string {
  return `echo 0 >/proc/sys/net/ipv6/conf/${device}/disable_ipv6`;
}

/**
 * Shell commands in a task that set up its interface on the ingress network for one IP version. It carries only
 * replies, so its route is in a separate table, and its subnet does not shadow any address for the task.
 */
export function ingressSide(device: string, joined: TaskInterface, version: 4 | 6): string {
  const own = version === 4 ? joined : joined.ipv6;
  if (!own) return "";
  const { address, gateway } = own;
  const ip = `ip -${version}`;
  // A UDP server that listens on all addresses does not choose its source address: the route does.
  const ranges = portRanges(joined.ingress?.udpPorts ?? []);
  const rules = [
    `rule add pref ${ANSWERS} from ${address} lookup ${ANSWERS}`,
    ...(ranges.length > 0
      ? [`rule add pref ${ANSWERS + 1} lookup main suppress_prefixlength 0`]
      : []),
    ...ranges.map(
      (ports) => `rule add pref ${ANSWERS + 2} ipproto 17 sport ${ports} lookup ${ANSWERS}`,
    ),
  ];
  const lines = [
    `address replace ${address} dev ${device}${version === 6 ? " nodad" : ""}`,
    `link set ${device} up`,
    `neigh replace ${gateway} lladdr ${macOf(joined.gateway)} dev ${device} nud permanent`,
    `route replace default via ${gateway} dev ${device} onlink src ${address} table ${ANSWERS}`,
  ];
  return [
    ...(version === 6 ? [enableIpv6(device)] : []),
    withInput(`${ip} -batch -`, lines),
    withInput(`[ -n "$(${ip} rule show pref ${ANSWERS})" ] || ${ip} -batch -`, rules),
  ].join("\n");
}

/** Consecutive ports as `first-last`. */
function portRanges(ports: readonly number[]): readonly string[] {
  const ranges: [first: number, last: number][] = [];
  for (const port of ports.filter((one) => one <= RULE_PORT_MAX).toSorted((a, b) => a - b)) {
    const range = ranges.at(-1);
    if (range && port <= range[1] + 1) range[1] = port;
    else ranges.push([port, port]);
  }
  return ranges.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`));
}

/**
 * Shell commands in a task that route its queries for 127.0.0.11 to the node's DNS server through `joined`, and that
 * server's queries to the Docker Engine's resolver. Without an interface, the engine's resolver gets them again.
 */
export function namesSide(joined: TaskInterface | undefined): string {
  const table = `table ip ${TABLE}`;
  // On the ingress network, use the fabric's address on its link to the host. The task has no route to the ingress
  // subnet, so from its view the node's address there may belong to another machine.
  const server = joined?.ingress ? FABRIC_END.ip : joined?.gateway;
  const chain = (name: string, hook: string, rule: string): string =>
    `chain ${name} { type ${hook}; ${rule}; }`;
  const queries = `ip daddr ${ENGINE_RESOLVER} meta l4proto { 6, 17 } th dport 53`;
  const chains = [
    // With `route_localnet`, others could otherwise reach what listens on the task's loopback addresses.
    chain(
      "guard",
      "filter hook prerouting priority -300",
      'iifname != "lo" ip daddr 127.0.0.0/8 drop',
    ),
    ...(joined
      ? [
          chain("ask", "nat hook output priority -110", `${queries} dnat to ${server}`),
          chain(
            "asker",
            "nat hook postrouting priority 90",
            `ip saddr 127.0.0.0/8 ip daddr ${server} snat to ${joined.address}`,
          ),
          chain(
            "back",
            "nat hook prerouting priority -110",
            `ip saddr ${server} meta l4proto { 6, 17 } th dport != 53 dnat to ${ENGINE_RESOLVER}`,
          ),
        ]
      : []),
  ];
  return [
    withInput("nft -f -", [`add ${table}`, `delete ${table}`, `${table} {`, ...chains, "}"]),
    "echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet",
  ].join("\n");
}
