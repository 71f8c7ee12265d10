import { isOwnDevice, LINK_LOCAL, ROUTE_ORIGIN } from "../names.ts";
import type { Tools } from "../tools.ts";
import { NO_IPV6_CHECKSUM, type Device, type Devices, type Underlay } from "./devices.ts";
import { readSysctls } from "./sysctls.ts";

/** MTU of Ethernet. Also used for the loopback interface, whose own MTU is larger than that of any network. */
const USUAL_MTU = 1_500;

/** The fields in use of an interface as `ip -json -details` prints it. */
interface ShownLink {
  readonly ifname: string;
  readonly address?: string;
  readonly mtu: number;
  readonly master?: string;
  readonly flags: readonly string[];
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: {
      readonly forward_delay?: number;
      readonly mcast_snooping?: number;
      readonly id?: number;
      readonly local?: string;
      readonly local6?: string;
      readonly port?: number;
      readonly learning?: boolean;
      readonly udp_csum?: boolean;
      readonly udp_zero_csum6_rx?: boolean;
    };
    readonly info_slave_data?: { readonly learning?: boolean };
  };
}

interface ShownAddress {
  readonly ifname: string;
  readonly mtu: number;
  readonly addr_info: readonly {
    readonly family: "inet" | "inet6";
    readonly scope?: string;
    readonly local?: string;
    readonly prefixlen: number;
  }[];
}

interface ShownNeighbour {
  readonly dst: string;
  readonly dev: string;
  readonly lladdr?: string;
}

interface ShownForwarding {
  readonly mac: string;
  readonly ifname?: string;
  readonly dst?: string;
  readonly port?: number;
  readonly master?: string;
  readonly flags: readonly string[];
  readonly state?: string;
}

interface ShownRoute {
  readonly dst: string;
  readonly dev?: string;
  readonly prefsrc?: string;
}

/** The state of all interfaces of the network namespace, as the kernel's tools print it. */
export interface KernelState {
  readonly links: readonly ShownLink[];
  readonly addresses: readonly ShownAddress[];
  readonly neighbours: readonly ShownNeighbour[];
  /** Addresses for which an interface answers in place of their holders. */
  readonly proxied: readonly ShownNeighbour[];
  readonly defaultRoutes: readonly { readonly dev?: string }[];
  /** The node's own routes. */
  readonly routes: readonly ShownRoute[];
  readonly forwarding: readonly ShownForwarding[];
  /** By path below /proc/sys/net. */
  readonly sysctls: ReadonlyMap<string, string>;
}

const SHOW = [
  "link show type bridge",
  "link show type vxlan",
  "address show",
  "neigh show nud permanent",
  "neigh show proxy",
  "route show default",
  // Of both IP versions.
  `route show table all ${ROUTE_ORIGIN}`,
];

/** The sysctls of an interface that are compared, as paths below /proc/sys/net. */
function deviceSysctls(name: string): readonly string[] {
  const own = ["proxy_arp", "proxy_arp_pvlan", "route_localnet", "rp_filter", "send_redirects"];
  return [
    `ipv6/conf/${name}/disable_ipv6`,
    `ipv6/conf/${name}/accept_ra`,
    `ipv6/neigh/${name}/proxy_delay`,
    `ipv4/neigh/${name}/proxy_delay`,
    ...own.map((setting) => `ipv4/conf/${name}/${setting}`),
  ];
}

/** Reads all interfaces of this network namespace and everything that belongs to them. */
export async function readKernelState(tools: Tools): Promise<KernelState> {
  const [shown, forwarding] = await Promise.all([
    tools.run("ip", ["-json", "-details", "-batch", "-"], `${SHOW.join("\n")}\n`),
    tools.run("bridge", ["-json", "fdb", "show"]),
  ]);
  // Each command prints one line.
  const answers = shown.split("\n").filter((line) => line !== "");
  const [
    bridges = [],
    vxlans = [],
    addresses = [],
    neighbours = [],
    proxied = [],
    defaultRoutes = [],
    routes = [],
  ] = answers.map((line) => JSON.parse(line));
  const links = [...bridges, ...vxlans];
  const own = links.filter(({ ifname }) => isOwnDevice(ifname));
  return {
    links,
    addresses,
    neighbours,
    proxied,
    defaultRoutes,
    routes,
    forwarding: JSON.parse(forwarding || "[]"),
    sysctls: readSysctls(own.flatMap(({ ifname }) => deviceSysctls(ifname))),
  };
}

/** The addresses of all interfaces. */
export async function readAddresses(tools: Tools): Promise<KernelState["addresses"]> {
  return JSON.parse((await tools.run("ip", ["-json", "address", "show"])) || "[]");
}

/** The node's own interfaces in the form of {@link Device}. */
export function readDevices(shown: KernelState): Devices {
  const devices = new Map<string, Device>();
  const neighbours = grouped(shown.neighbours, ({ dev }) => dev);
  const proxied = grouped(shown.proxied, ({ dev }) => dev);
  const forwarding = grouped(shown.forwarding, ({ ifname = "" }) => ifname);
  const routes = grouped(shown.routes, ({ dev = "" }) => dev);
  const sysctls = grouped([...shown.sysctls], ([path]) => path.split("/")[2] ?? "");
  for (const link of shown.links) {
    const { ifname: name } = link;
    if (!isOwnDevice(name)) continue;
    const addresses = shown.addresses.find(({ ifname }) => ifname === name)?.addr_info ?? [];
    devices.set(name, {
      ...readKind(link),
      addresses: new Set(
        addresses
          .map(({ scope, local, prefixlen }) => ({ scope, cidr: `${local}/${prefixlen}` }))
          // Interfaces also get link-local addresses by themselves.
          .filter(({ scope, cidr }) => scope !== "link" || cidr === `${LINK_LOCAL}/64`)
          .map(({ cidr }) => cidr),
      ),
      neighbours: new Map(neighbours.get(name)?.map(({ dst, lladdr = "" }) => [dst, lladdr])),
      proxied: new Set(proxied.get(name)?.map(({ dst }) => dst)),
      forwarding: readForwarding(forwarding.get(name) ?? []),
      routes: new Map(routes.get(name)?.map(({ dst, prefsrc = "" }) => [dst, prefsrc])),
      sysctls: new Map(sysctls.get(name)),
    });
  }
  return devices;
}

/** The way to a node by MAC; empty if the bridge itself has no static entry for the MAC. */
function readForwarding(shown: readonly ShownForwarding[]): ReadonlyMap<string, string> {
  const known = new Set<string>();
  for (const { mac, master, state } of shown) if (master && state === "static") known.add(mac);
  const ways = new Map<string, string>();
  for (const { mac, dst, port, flags } of shown) {
    if (!flags.includes("self") || !dst) continue;
    const way = port ? `${dst} port ${port}` : dst;
    ways.set(mac, known.has(mac) ? way : "");
  }
  return ways;
}

function grouped<T>(all: readonly T[], by: (one: T) => string): ReadonlyMap<string, readonly T[]> {
  const groups = new Map<string, T[]>();
  for (const one of all) {
    const group = groups.get(by(one));
    if (group) group.push(one);
    else groups.set(by(one), [one]);
  }
  return groups;
}

function readKind({ address, mtu, master, flags, linkinfo }: ShownLink) {
  const { info_kind: kind, info_data: data = {}, info_slave_data: port } = linkinfo ?? {};
  const state = flags.includes("UP") ? "up" : "down";
  if (kind !== "vxlan")
    return {
      made: `type ${kind}`,
      settings: `address ${address} mtu ${mtu} ${state}`,
      options: `type bridge forward_delay ${data.forward_delay} mcast_snooping ${data.mcast_snooping}`,
    };
  const own = data.local ?? data.local6 ?? "";
  const local = own === "" ? "" : ` local ${own}`;
  const learning = data.learning ? "learning" : "nolearning";
  const checksum = data.udp_csum ? "udpcsum" : "noudpcsum";
  const unsummed = data.udp_zero_csum6_rx ? ` ${NO_IPV6_CHECKSUM}` : "";
  return {
    made: `type vxlan id ${data.id}${local} dstport ${data.port} ${learning} ${checksum}${unsummed}`,
    settings: `mtu ${mtu} master ${master} ${state}`,
    options: `type bridge_slave learning ${port?.learning ? "on" : "off"}`,
  };
}

/** The underlay of a node that others reach at `address`. */
export function underlayOf(
  address: string,
  { addresses, defaultRoutes }: Pick<KernelState, "addresses" | "defaultRoutes">,
): Underlay {
  const holder = addresses.find(({ addr_info: all }) => all.some(({ local }) => local === address));
  const device = holder?.ifname ?? defaultRoutes[0]?.dev ?? "";
  const found = addresses.find(({ ifname }) => ifname === device && ifname !== "lo")?.mtu;
  return {
    device,
    isLocal: holder !== undefined,
    mtu: found ?? USUAL_MTU,
  };
}

/** The current underlay of a node that others reach at `address`. */
export async function readUnderlay(tools: Tools, address: string): Promise<Underlay> {
  const [addresses, shown] = await Promise.all([
    readAddresses(tools),
    tools.run("ip", ["-4", "-json", "route", "show", "default"]),
  ]);
  return underlayOf(address, { addresses, defaultRoutes: JSON.parse(shown || "[]") });
}
