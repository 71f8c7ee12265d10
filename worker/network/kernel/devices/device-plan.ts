import { assert } from "../../../../lib/assert.ts";
import { blockOf } from "../../../../lib/subnet.ts";
import type { Difference, KernelPart } from "../difference.ts";
import { ROUTE_ORIGIN } from "../names.ts";
import type { Device, Devices } from "./devices.ts";

/** The commands that turn the actual interfaces into the wanted ones. */
export interface DevicePlan {
  /** The names of interfaces that are deleted first. */
  readonly deleted: readonly string[];
  /** Interfaces that are created next, each with its parameters. */
  readonly created: readonly (readonly [name: string, made: string])[];
  /** Lines for `ip -batch`. */
  readonly ip: readonly string[];
  /** Lines for `bridge -batch`; they run last. */
  readonly bridge: readonly string[];
  readonly differences: readonly Difference[];
}

const PARTS: Readonly<Record<string, KernelPart>> = {
  address: "address",
  neigh: "neighbour",
  fdb: "forwarding",
  route: "route",
};

/** A new interface. */
const EMPTY = {
  addresses: new Set<string>(),
  neighbours: new Map<string, string>(),
  forwarding: new Map<string, string>(),
  routes: new Map<string, string>(),
};

export function planDevices(wanted: Devices, actual: Devices): DevicePlan {
  const plan = new PlanWriter();
  for (const name of actual.keys()) if (!wanted.has(name)) plan.remove(name);
  for (const [name, device] of wanted) plan.change(name, device, actual.get(name));
  return plan;
}

class PlanWriter implements DevicePlan {
  readonly ip: string[] = [];
  readonly bridge: string[] = [];
  readonly deleted: string[] = [];
  readonly created: (readonly [string, string])[] = [];
  readonly differences: Difference[] = [];
  /** Whether entries are listed as differences. Those of a new interface are not, because there are too many. */
  #isNamed = false;

  remove(name: string): void {
    this.deleted.push(name);
    this.differences.push({ part: "link", name, expected: "", actual: "an interface" });
  }

  change(name: string, wanted: Device, found: Device | undefined): void {
    // The creation parameters of an interface cannot be changed. Deleting it also deletes everything that belongs
    // to it.
    const actual = found?.made === wanted.made ? found : undefined;
    if (found && !actual) this.deleted.push(name);
    if (!actual) this.created.push([name, wanted.made]);
    if (actual?.settings !== wanted.settings) {
      this.ip.push(`link set ${name} ${wanted.settings}`);
      this.#differ("link", name, textOf(wanted), found ? textOf(found) : "");
    }
    const held = actual ?? EMPTY;
    this.#isNamed = actual !== undefined;
    // The kernel flushes the neighbours when an interface's MAC address is set, even to the same value, or it goes up.
    const isSet = actual !== undefined && actual.settings !== wanted.settings;
    const neighbours = isSet ? EMPTY.neighbours : held.neighbours;
    for (const address of held.addresses)
      if (!wanted.addresses.has(address)) {
        this.#put("address del", address, name);
        this.#differIn("address", address, name, { expected: "", actual: address });
      }
    for (const address of wanted.addresses)
      if (!held.addresses.has(address)) {
        // Skip IPv6 duplicate address detection: the managers make sure that no other node has the address.
        this.#put("address replace", address, name, address.includes(":") ? "nodad" : "");
        this.#differIn("address", address, name, { expected: address, actual: "" });
      }
    for (const address of actual?.unrouted ?? [])
      if (wanted.addresses.has(address)) this.#restoreSubnet(name, address);
    for (const [address, mac] of neighbours)
      if (!wanted.neighbours.has(address)) {
        this.#put("neigh del", address, name);
        this.#differIn("neigh", address, name, { expected: "", actual: mac });
      }
    for (const [address, mac] of wanted.neighbours) {
      if (neighbours.get(address) !== mac)
        this.#put("neigh replace", address, name, `lladdr ${mac} nud permanent`);
      const before = held.neighbours.get(address) ?? "";
      if (before !== mac) this.#differIn("neigh", address, name, { expected: mac, actual: before });
    }
    this.#forwarding(name, wanted.forwarding, held.forwarding);
    for (const to of held.routes.keys())
      if (!wanted.routes.has(to)) this.#put("route del", to, name, ROUTE_ORIGIN);
    for (const [to, source] of wanted.routes)
      if (held.routes.get(to) !== source) {
        this.#put("route replace", to, name, `src ${source} ${ROUTE_ORIGIN}`);
        this.#differIn("route", to, name, { expected: source, actual: held.routes.get(to) ?? "" });
      }
  }

  #restoreSubnet(device: string, cidr: string): void {
    const subnet = blockOf(cidr);
    assert(subnet, "an interface's address has a subnet");
    const [source = ""] = cidr.split("/");
    // The same attributes as the kernel gives it, so that the route goes with the address.
    const attributes = source.includes(":") ? "metric 256" : `src ${source}`;
    this.#put("route append", subnet, device, `proto kernel ${attributes}`);
    this.#differIn("route", subnet, device, { expected: source, actual: "" });
  }

  #forwarding(
    device: string,
    wanted: ReadonlyMap<string, string>,
    held: ReadonlyMap<string, string>,
  ): void {
    for (const [mac, actual] of held) {
      if (wanted.has(mac)) continue;
      this.#put("fdb del", mac, device, "self");
      this.#differIn("fdb", mac, device, { expected: "", actual });
    }
    for (const [mac, underlay] of wanted) {
      const actual = held.get(mac) ?? "";
      if (actual === underlay) continue;
      this.#differIn("fdb", mac, device, { expected: underlay, actual });
      this.#put("fdb replace", mac, device, `self dst ${underlay} permanent`);
    }
  }

  #put(command: string, object: string, device: string, settings = ""): void {
    const lines = command.startsWith("fdb") ? this.bridge : this.ip;
    lines.push(`${command} ${object} dev ${device} ${settings}`.trimEnd());
  }

  /** Records a difference in an entry of an existing interface. */
  #differIn(
    kind: string,
    object: string,
    device: string,
    { expected, actual }: Pick<Difference, "expected" | "actual">,
  ): void {
    if (!this.#isNamed) return;
    this.#differ(PARTS[kind] ?? "link", `${kind} ${object} dev ${device}`, expected, actual);
  }

  #differ(part: KernelPart, name: string, expected: string, actual: string): void {
    this.differences.push({ part, name, expected, actual });
  }
}

/** The parameters and settings of an interface. */
export function textOf({ made, settings }: Device): string {
  return `${made} ${settings}`;
}
