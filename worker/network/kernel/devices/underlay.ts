import type { Tools } from "../tools.ts";
import type { Underlay } from "./devices.ts";

/** MTU of Ethernet. Also used for the loopback interface, whose own MTU is larger than that of any network. */
const USUAL_MTU = 1_500;

/** An interface as `ip -json address` prints it. */
export interface ShownAddresses {
  readonly ifname: string;
  readonly mtu: number;
  readonly addr_info: readonly {
    readonly scope?: string;
    readonly local?: string;
    readonly prefixlen: number;
  }[];
}

export interface HostState {
  readonly addresses: readonly ShownAddresses[];
  readonly defaultRoutes: readonly { readonly dev?: string }[];
}

export const NO_HOST_STATE: HostState = { addresses: [], defaultRoutes: [] };

/** Runs `ip` show commands; returns the list that each prints. */
export async function showAll(
  tools: Tools,
  commands: readonly string[],
): Promise<readonly never[][]> {
  const shown = await tools.run(
    "ip",
    ["-json", "-details", "-batch", "-"],
    `${commands.join("\n")}\n`,
  );
  return shown.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line) as never[]]));
}

export async function readHostState(tools: Tools): Promise<HostState> {
  const [addresses = [], defaultRoutes = []] = await showAll(tools, [
    "address show",
    "route show default",
  ]);
  return { addresses, defaultRoutes };
}

export function underlayOf(address: string, { addresses, defaultRoutes }: HostState): Underlay {
  const holder = addresses.find(({ addr_info: all }) => all.some(({ local }) => local === address));
  const device = holder?.ifname ?? defaultRoutes[0]?.dev ?? "";
  const found = addresses.find(({ ifname }) => ifname === device && ifname !== "lo")?.mtu;
  return { device, isLocal: holder !== undefined, mtu: found ?? USUAL_MTU };
}

export async function readUnderlay(tools: Tools, address: string): Promise<Underlay> {
  return underlayOf(address, await readHostState(tools));
}
