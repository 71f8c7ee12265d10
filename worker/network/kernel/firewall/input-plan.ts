/**
 * Makes the host's input chains judge the first packet of each connection to a published port, although DNAT would take it
 * past them (docs/decisions/0040-host-firewall.md).
 *
 * 1. In prerouting, {@link toInput} keeps the packet from being translated, so the kernel delivers it locally.
 * 2. The last chain of the input hook gets it only if every firewall has accepted it. That chain sends a copy to `lo`, and
 *    drops the original together with its unconfirmed conntrack entry.
 * 3. A tc filter on `lo` returns the copy to the interface on which the original has arrived. This time it is translated.
 */
import { GATEWAY_BRIDGE } from "../../../../model/overlay.ts";
import { PublishMode, type PortConfig } from "../../../../proto/generated.ts";
import { addressFinder, literalAddresses, type NodeInterfaces } from "../../port-addresses.ts";
import { IPV4, type Family } from "../family.ts";
import { HOST_END, INPUT_TABLE } from "../names.ts";
import { PROTOCOLS } from "../nft/rules.ts";

/**
 * The interfaces through which tasks reach the host: the link from the overlays' network namespace, and two bridges of
 * the Docker Engine.
 */
const TASK_DEVICES: readonly string[] = [HOST_END.device, "docker0", GATEWAY_BRIDGE];
export const OF_TASKS = `{ ${TASK_DEVICES.map((name) => `"${name}"`).join(", ")} }`;

/**
 * Values of a packet's priority. Firewalls and routing rules use the packet's mark, but not its priority. No sender can set
 * it, because neither a cable nor a veth pair carries it.
 */
const WAITING = "5363:1";
const ACCEPTED = "5363:2";

/** The preference by which the tc filters are recognised. */
const PREFERENCE = 83;
const FILTERS = `dev lo egress pref ${PREFERENCE}`;
export const SHOW_FILTERS: readonly string[] = `filter show ${FILTERS}`.split(" ");

/** Ends a rule of a nat chain. Only a packet's first DNAT counts, so this one also keeps the engine's from applying. */
export function toInput({ name: ip }: Family): string {
  return `iifname != ${OF_TASKS} meta priority != ${ACCEPTED} meta priority set ${WAITING} dnat to ${ip} daddr`;
}

/** Deletes the table, also if there is none. */
export function planRemoval({ name }: Family): readonly string[] {
  return ["add", "delete"].map((verb) => `${verb} table ${name} ${INPUT_TABLE}`);
}

/**
 * The commands of `nft` that load the table. The rules for ports in ingress mode are next to their DNAT (host-table.ts).
 * @param hostPorts the ports of containers in host mode; undefined keeps those that an earlier run has loaded
 * @param canCopy false leaves out the chains that need `dup`, so that the ports are closed on a kernel without it
 */
export function planInputTable(
  family: Family,
  hostPorts: readonly PortConfig[] | undefined,
  interfaces: () => NodeInterfaces,
  canCopy: boolean = true,
): readonly string[] {
  const { name: ip, addressType } = family;
  const table = `${ip} ${INPUT_TABLE}`;
  const chain = (name: string, hook: string, ...rules: readonly string[]): readonly string[] => [
    `add chain ${table} ${name} { type ${hook}; policy accept; }`,
    `flush chain ${table} ${name}`,
    ...rules.map((rule) => `add rule ${table} ${name} ${rule}`),
  ];
  const loopback = family === IPV4 ? "127.0.0.1" : "::1";
  const closing = [
    ...(hostPorts ? planRemoval(family) : []),
    `add table ${table}`,
    `add set ${table} ports { type inet_proto . inet_service; }`,
    `add set ${table} ports-at { type ${addressType} . inet_proto . inet_service; }`,
    ...chain(
      "nat-prerouting",
      "nat hook prerouting priority -120",
      `meta l4proto . th dport @ports fib daddr type local ${toInput(family)}`,
      `${ip} daddr . meta l4proto . th dport @ports-at fib daddr type local ${toInput(family)}`,
    ),
    ...[...elementsOf(hostPorts ?? [], family, interfaces)].map(
      (element) => `add element ${table} ${element}`,
    ),
  ];
  if (!canCopy) return closing;
  return [
    ...closing,
    // Only conntrack, which confirms the entry, comes later.
    ...chain(
      "filter-input",
      "filter hook input priority 2147483646",
      `meta priority ${WAITING} meta priority set ${ACCEPTED} dup to ${loopback} device "lo" drop`,
    ),
    // `dup` sets the flag "don't fragment", with which a datagram that is larger than the overlay's MTU would be lost.
    ...(family === IPV4
      ? chain(
          "raw-output",
          "filter hook output priority -300",
          `meta priority ${ACCEPTED} meta l4proto != 6 ip frag-off set 0`,
        )
      : []),
  ];
}

function elementsOf(
  ports: readonly PortConfig[],
  family: Family,
  interfaces: () => NodeInterfaces,
): ReadonlySet<string> {
  const addressesOf = addressFinder(interfaces);
  const elements = new Set<string>();
  for (const port of ports) {
    if (port.publishMode !== PublishMode.HOST || port.publishedPort === 0) continue;
    const key = `${PROTOCOLS.get(port.protocol)?.number} . ${port.publishedPort}`;
    const addresses = addressesOf(port);
    if (!addresses) elements.add(`ports { ${key} }`);
    for (const address of [...(addresses ?? []), ...literalAddresses(port)])
      if (family.of(address, address) !== "") elements.add(`ports-at { ${address} . ${key} }`);
  }
  return elements;
}

/** An interface, as `ip -json link` shows it. */
export interface ShownLink {
  readonly ifname?: string;
  readonly master?: string;
}

/** The interfaces on which clients can arrive. Packets of a bridge's or a bond's ports arrive on their master. */
export function clientDevices(links: readonly ShownLink[]): readonly string[] {
  return links.flatMap(({ ifname = "lo", master }) =>
    ifname === "lo" || master !== undefined || TASK_DEVICES.includes(ifname) ? [] : ifname,
  );
}

/**
 * The commands of `tc` that leave one filter for each device. A filter needs no other condition than the interface of
 * arrival, because the packets that programs send to `lo` have none.
 * @param listing what `tc` prints for {@link SHOW_FILTERS}; it names no device that has been deleted
 */
export function planFilters(listing: string, devices: readonly string[]): readonly string[] {
  const missing = new Set(devices);
  const commands: string[] = [];
  for (const filter of listing.split(/^(?=filter )/m)) {
    const handle = / fh (\w+::\w+) /.exec(filter)?.[1];
    const device = /input dev (\S+)/.exec(filter)?.[1] ?? "";
    if (handle !== undefined && !missing.delete(device))
      commands.push(`filter delete ${FILTERS} protocol all handle ${handle} u32`);
  }
  for (const device of missing)
    commands.push(
      `filter add ${FILTERS} protocol all u32 match u32 0 0 indev ${device} action mirred ingress redirect dev ${device}`,
    );
  return commands;
}

/** Deletes the filters, and their qdisc unless another program uses it. */
export const REMOVE_FILTERS = `tc filter delete ${FILTERS} &&
  [ -z "$(tc filter show dev lo egress; tc filter show dev lo ingress)" ] && tc qdisc delete dev lo clsact`;
