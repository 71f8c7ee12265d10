import { isIPv4 } from "node:net";
import { groupBy } from "../../../../lib/group-by.ts";
import { isAddressIn } from "../../../../lib/subnet.ts";
import { isVxlan, ROUTE_ORIGIN } from "../names.ts";
import type { Tools } from "../tools.ts";
import type { Device, Devices } from "./devices.ts";
import { showAll, type ShownAddresses } from "./underlay.ts";

/** The used fields of an interface in `ip -json -details`. Some versions print `{}` for filtered interfaces. */
interface ShownLink {
  readonly ifname?: string;
  readonly address?: string;
  readonly mtu?: number;
  readonly group?: string;
  readonly flags?: readonly string[];
  readonly linkinfo?: {
    readonly info_data?: {
      readonly id?: number;
      readonly local?: string;
      readonly local6?: string;
      readonly port?: number;
      readonly learning?: boolean;
      readonly udp_csum?: boolean;
    };
  };
}

interface ShownForwarding {
  readonly mac: string;
  readonly ifname?: string;
  readonly dst?: string;
  readonly viaIf?: string;
}

/** The VXLAN interfaces in the network namespace with the node's overlays, as the kernel's tools print them. */
export interface KernelState {
  readonly links: readonly ShownLink[];
  readonly addresses: readonly Partial<ShownAddresses>[];
  readonly neighbours: readonly {
    readonly dst: string;
    readonly dev: string;
    readonly lladdr?: string;
  }[];
  readonly routes: readonly {
    readonly dst: string;
    readonly dev?: string;
    readonly prefsrc?: string;
    readonly metrics?: readonly { readonly mtu?: number }[];
  }[];
  /** The routes that the kernel has added for addresses. */
  readonly subnets: KernelState["routes"];
  readonly forwarding: readonly ShownForwarding[];
}

const SHOW = [
  "link show type vxlan",
  "address show type vxlan",
  "neigh show nud permanent",
  // Only with `table all` does one command list both families.
  `route show table all ${ROUTE_ORIGIN}`,
  "route show table all type unicast proto kernel",
];

/** Reads the VXLAN interfaces of the namespace in which `tools` run. */
export async function readDevices(tools: Tools): Promise<Devices> {
  const [links = [], addresses = [], neighbours = [], routes = [], subnets = []] = await showAll(
    tools,
    SHOW,
  );
  const forwarding = JSON.parse((await tools.run("bridge", ["-json", "fdb", "show"])) || "[]");
  return devicesIn({ links, addresses, neighbours, routes, subnets, forwarding });
}

/** The node's own interfaces in the form of {@link Device}. */
export function devicesIn(shown: KernelState): Devices {
  const devices = new Map<string, Device>();
  const neighbours = groupBy(shown.neighbours, ({ dev }) => dev);
  const forwarding = groupBy(shown.forwarding, ({ ifname = "" }) => ifname);
  const routes = groupBy(shown.routes, ({ dev = "" }) => dev);
  const subnets = groupBy(shown.subnets, ({ dev = "" }) => dev);
  for (const link of shown.links) {
    const { ifname: name = "" } = link;
    if (!isVxlan(name)) continue;
    const addresses = shown.addresses.find(({ ifname }) => ifname === name)?.addr_info ?? [];
    // Interfaces also get link-local addresses by themselves.
    const given = addresses.filter(({ scope }) => scope !== "link");
    const unrouted = given
      .filter(({ local = "", prefixlen }) => !isRouted(local, prefixlen, subnets.get(name) ?? []))
      .map(({ local, prefixlen }) => `${local}/${prefixlen}`);
    devices.set(name, {
      ...readKind(link),
      // An interface that is down gets these routes back when it goes up.
      ...(unrouted.length > 0 && link.flags?.includes("UP") && { unrouted }),
      addresses: new Set(given.map(({ local, prefixlen }) => `${local}/${prefixlen}`)),
      neighbours: new Map(neighbours.get(name)?.map(({ dst, lladdr = "" }) => [dst, lladdr])),
      forwarding: readForwarding(forwarding.get(name) ?? []),
      routes: new Map(
        routes
          .get(name)
          ?.map(({ dst, prefsrc = "", metrics: [{ mtu } = {}] = [] }) => [
            dst,
            mtu ? `${prefsrc} mtu ${mtu}` : prefsrc,
          ]),
      ),
    });
  }
  return devices;
}

/** A single address needs no route. Unlike that of IPv4, the route of an IPv6 subnet does not name its address. */
function isRouted(address: string, bits: number, subnets: KernelState["subnets"]): boolean {
  if (isIPv4(address)) return bits === 32 || subnets.some(({ prefsrc }) => prefsrc === address);
  const isOwn = (dst: string): boolean => dst.endsWith(`/${bits}`) && isAddressIn(address, [dst]);
  return bits === 128 || subnets.some(({ dst }) => isOwn(dst));
}

/** Forwarding entries: the path to a node, by MAC. */
function readForwarding(shown: readonly ShownForwarding[]): ReadonlyMap<string, string> {
  const ways = new Map<string, string>();
  for (const { mac, dst, viaIf } of shown)
    if (dst) ways.set(mac, viaIf ? `${dst} via ${viaIf}` : dst);
  return ways;
}

function readKind({
  address,
  mtu,
  group,
  flags = [],
  linkinfo,
}: ShownLink): Pick<Device, "made" | "settings"> {
  const data = linkinfo?.info_data ?? {};
  const own = data.local ?? data.local6 ?? "";
  const local = own === "" ? "" : ` local ${own}`;
  const learning = data.learning ? "learning" : "nolearning";
  const checksum = data.udp_csum ? "udpcsum" : "noudpcsum";
  return {
    made: `type vxlan id ${data.id}${local} dstport ${data.port} ${learning} ${checksum}`,
    settings: `address ${address} mtu ${mtu} group ${group} ${flags.includes("UP") ? "up" : "down"}`,
  };
}
