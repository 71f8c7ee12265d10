import { parseAddress, sizeOf, type Subnet } from "../../lib/subnet.ts";
import { make } from "../../proto/codec.ts";
import type { Network } from "../../proto/generated.ts";
import {
  addressSpaces,
  addressWith,
  ipv6With,
  isReserved,
  namesOf,
  withPrefix,
} from "../../model/address-space.ts";
import { AddressRange, KEPT } from "./address-range.ts";

export interface Holder {
  /** `kind/id`. */
  readonly owner: string;
  readonly kind: "service" | "task" | "node";
  /** The node itself, or the node of a task; empty if there is none. */
  readonly nodeId: string;
}

/** Why an address cannot be assigned, as shown to users. */
export interface Refused {
  readonly reason: string;
}

/**
 * The addresses of one network. Each node that runs tasks on the network needs an address too. Addresses are
 * reserved for nodes that have none yet; otherwise a task could be assigned to a node for which no address is left.
 */
export class NetworkAddresses {
  readonly name: string;
  readonly #ranges: AddressRange[] = [];
  /** Number of tasks with an address, by node. */
  readonly #tasks = new Map<string, number>();
  /** Nodes with an address. */
  readonly #nodes = new Set<string>();
  /** All nodes that support overlays. */
  readonly #capable: ReadonlySet<string>;
  /** Number of capable nodes that have tasks here but no address. */
  #nodesWithoutAddress = 0;
  /** Fixed addresses of both IP versions, by the object that asks for them or has them. */
  readonly #fixed = new Map<string, readonly string[]>();

  constructor(name: string, network: Pick<Network, "ipam" | "ipv6">, capable: ReadonlySet<string>) {
    this.name = name;
    this.#capable = capable;
    this.grow(network);
  }

  /** The addresses of a removed network, whose subnet is derived from an address that is still held. */
  static ofRemoved(cidr: string, capable: ReadonlySet<string>): NetworkAddresses {
    const subnet = cidr.includes("/") ? cidr : `${cidr}/32`;
    const ipam = make("IpamOptions", { configs: [make("IpamConfig", { subnet })] });
    return new NetworkAddresses("", { ipam, ipv6: false }, capable);
  }

  /** Adds the network's new subnets. Returns whether there were any. */
  grow(network: Pick<Network, "ipam" | "ipv6">): boolean {
    const added = addressSpaces(network).filter(({ subnet: { first } }) => !this.#rangeOf(first));
    this.#ranges.push(...added.map((space) => new AddressRange(space)));
    if (added.length > 0) this.#keepFixed();
    return added.length > 0;
  }

  /**
   * Sets aside the fixed addresses of `owner`, so that they are not assigned automatically. An IPv6 address sets aside
   * the IPv4 address that it is paired with. Addresses outside this network are skipped.
   */
  keep(owner: string, addresses: readonly string[]): void {
    if (addresses.length === 0) this.#fixed.delete(owner);
    else this.#fixed.set(owner, addresses);
    this.#keepFixed();
  }

  #keepFixed(): void {
    const all = [...this.#fixed.values()].flat().flatMap((one) => this.#numberOf(one) ?? []);
    for (const range of this.#ranges)
      range.keep(new Set(all.filter((address) => this.#rangeOf(address) === range)));
  }

  /** Whether a fixed address was assigned to another object than `owner`, by itself or as one of a pair. */
  isAssigned(fixed: string, owner: string): boolean {
    const address = this.#numberOf(fixed) ?? -1;
    const holder = this.#rangeOf(address)?.holderOf(address);
    return holder !== undefined && holder !== KEPT && holder !== owner;
  }

  #numberOf(address: string): number | undefined {
    return parseAddress(address) ?? this.#addressWith(address);
  }

  get subnets(): readonly Subnet[] {
    return this.#ranges.map(({ space }) => space.subnet);
  }

  get isIdle(): boolean {
    return this.#ranges.every(({ inUse }) => inUse === 0);
  }

  /** Number of addresses that no object holds. */
  get free(): number {
    return this.#ranges.reduce((left, { inUse }) => left - inUse, this.capacity);
  }

  /** Number of addresses that are assigned automatically. */
  get capacity(): number {
    return this.#ranges.reduce((sum, range) => sum + range.capacity, 0);
  }

  /** Number of addresses available to services and tasks: the free ones minus those reserved for nodes. */
  get room(): number {
    return this.free - this.#keptForNodes();
  }

  runsTasks(nodeId: string): boolean {
    return this.#tasks.has(nodeId);
  }

  /**
   * Returns an address with its prefix length for `holder`: the one in `asked`, or the next free one if that is
   * empty.
   */
  pick(holder: Holder, asked: string): string | Refused {
    if (asked !== "") return this.#pickAsked(asked);
    if (this.free <= this.#keptForNodes(holder)) return this.#full();
    for (const range of this.#ranges) {
      const address = range.next();
      if (address !== undefined) return withPrefix(address, range.space.subnet);
    }
    return this.#full();
  }

  /** The IPv6 address paired with an address from {@link pick}, as CIDR; empty if the network has no IPv6. */
  ipv6With(cidr: string): string {
    const address = parseAddress(cidr) ?? -1;
    const range = this.#rangeOf(address);
    return range ? ipv6With(address, range.space) : "";
  }

  #pickAsked(asked: string): string | Refused {
    const address = this.#numberOf(asked);
    const range = address === undefined ? undefined : this.#rangeOf(address);
    if (address === undefined || !range)
      return {
        reason: `address ${asked} is not in ${this.#text()} of network ${this.name}: request another`,
      };
    const what = `address ${asked} of network ${this.name}`;
    if (isReserved(range.space, address)) return { reason: `${what} is reserved: request another` };
    const holder = range.holderOf(address);
    if (holder === undefined) return withPrefix(address, range.space.subnet);
    if (holder === KEPT) return { reason: `${what} is kept for a service: request another` };
    const owner = holder.replace("/", " ");
    return { reason: `${what} is in use by ${owner}: remove it, or request another address` };
  }

  hold(cidr: string, holder: Holder): void {
    const address = parseAddress(cidr) ?? -1;
    this.#rangeOf(address)?.hold(address, holder.owner);
  }

  release(cidr: string, holder: Holder): void {
    const address = parseAddress(cidr) ?? -1;
    this.#rangeOf(address)?.release(address, holder.owner);
  }

  /** Continues the search after an address that was assigned last, even if its holder has ended. */
  continueAfter(cidr: string): void {
    const address = parseAddress(cidr) ?? -1;
    this.#rangeOf(address)?.continueAfter(address);
  }

  /** Counts a task or a node that joined the network (1) or left it (-1). */
  count({ kind, nodeId }: Holder, by: 1 | -1): void {
    if (kind === "service") return;
    const didLackAddress = this.lacksAddress(nodeId);
    if (kind === "node") {
      if (by === 1) this.#nodes.add(nodeId);
      else this.#nodes.delete(nodeId);
    } else {
      const tasks = (this.#tasks.get(nodeId) ?? 0) + by;
      if (tasks === 0) this.#tasks.delete(nodeId);
      else this.#tasks.set(nodeId, tasks);
    }
    this.#nodesWithoutAddress += Number(this.lacksAddress(nodeId)) - Number(didLackAddress);
  }

  /** Whether the node has tasks on the network but no address. */
  lacksAddress(nodeId: string): boolean {
    return this.#capable.has(nodeId) && this.#tasks.has(nodeId) && !this.#nodes.has(nodeId);
  }

  /**
   * Call after a node's support for overlays has changed. `didLackAddress` is what {@link lacksAddress} returned
   * before.
   */
  capabilityChanged(nodeId: string, didLackAddress: boolean): void {
    this.#nodesWithoutAddress += Number(this.lacksAddress(nodeId)) - Number(didLackAddress);
  }

  /** Number of addresses to reserve for nodes without one, assuming that `next` gets an address. */
  #keptForNodes(next?: Holder): number {
    const placeless = this.#tasks.get("") ?? 0;
    const wanted = this.#nodesWithoutAddress + placeless + (next ? this.#wantedBy(next) : 0);
    const without = this.#capable.size - this.#nodes.size - (next?.kind === "node" ? 1 : 0);
    return Math.max(0, Math.min(without, wanted));
  }

  /** How many more nodes will need an address if `holder` gets one. */
  #wantedBy({ kind, nodeId }: Holder): number {
    if (kind === "service") return 0;
    if (kind === "node") return this.lacksAddress(nodeId) ? -1 : 0;
    if (nodeId === "") return 1;
    const isNew = !this.#nodes.has(nodeId) && !this.#tasks.has(nodeId);
    return isNew && this.#capable.has(nodeId) ? 1 : 0;
  }

  /** The IPv4 address paired with an IPv6 address. */
  #addressWith(ipv6: string): number | undefined {
    for (const { space } of this.#ranges) {
      const address = addressWith(ipv6, space);
      if (address !== undefined) return address;
    }
    return undefined;
  }

  #rangeOf(address: number): AddressRange | undefined {
    return this.#ranges.find(({ space: { subnet } }) => {
      const at = address - subnet.first;
      return at >= 0 && at < sizeOf(subnet);
    });
  }

  #full(): Refused {
    const { capacity } = this;
    const kept = this.free;
    const nodes = kept === 0 ? "" : `, ${kept} reserved for nodes that may need one`;
    return {
      reason:
        `no address left in ${this.#text()} (${capacity - kept} of ${capacity} in use${nodes}): ` +
        `scale down a service on network ${this.name}, or add a subnet with "swarm network update --subnet-add CIDR ${this.name}"`,
    };
  }

  #text(): string {
    return namesOf(this.#ranges.map(({ space }) => space));
  }
}
