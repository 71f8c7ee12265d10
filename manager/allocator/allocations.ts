import { entriesOf } from "../../contract/api/host-access.ts";
import { KEPT_ADDRESSES_LABEL } from "../../contract/fixed-address.ts";
import { isScarce, type Subnet } from "../../lib/subnet.ts";
import { chosenNetworkIds, givenAddresses } from "../../model/fixed-addresses.ts";
import { labelOf } from "../../model/owner.ts";
import type { Network, NetworkAttachment, Node, Service, Task } from "../../proto/generated.ts";
import { heldNetworks } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";
import { NetworkAddresses, type Holder } from "./network-addresses.ts";

export interface HeldAddress {
  readonly networkId: string;
  readonly cidr: string;
}

/** The IPv4 addresses that one object holds. Its IPv6 addresses are derived from them. */
export interface Holding extends Holder {
  readonly addresses: readonly HeldAddress[];
}

const NO_ADDRESSES: readonly HeldAddress[] = [];

function addressesOf(attachments: readonly NetworkAttachment[]): readonly HeldAddress[] {
  if (attachments.length === 0) return NO_ADDRESSES;
  return attachments.flatMap(({ networkId, addresses }) =>
    addresses.filter((cidr) => !cidr.includes(":")).map((cidr) => ({ networkId, cidr })),
  );
}

function holds({ addresses }: Holding, { networkId, cidr }: HeldAddress): boolean {
  return addresses.some((held) => held.networkId === networkId && held.cidr === cidr);
}

export function holdingOfTask(task: Task): Holding {
  const addresses = addressesOf(heldNetworks(task));
  return { owner: `task/${task.id}`, kind: "task", nodeId: task.nodeId, addresses };
}

export function holdingOfNode({ id, attachments }: Node): Holding {
  return { owner: `node/${id}`, kind: "node", nodeId: id, addresses: addressesOf(attachments) };
}

/**
 * The virtual addresses of a service. In a handover, its old tasks go on serving a domain until the domain's new
 * service is ready. It keeps its address on the proxy's network until then, even if it was removed.
 */
export function holdingOfService(
  { id, endpoint }: Pick<Service, "id" | "endpoint">,
  view: StoreView,
): Holding {
  const own = endpoint?.virtualIps ?? [];
  const kept = view.handover.get(id)?.virtualIp;
  const all = kept && !own.some(({ addr }) => addr === kept.addr) ? [...own, kept] : own;
  const addresses = all.map(({ networkId, addr }) => ({ networkId, cidr: addr }));
  return { owner: `service/${id}`, kind: "service", nodeId: "", addresses };
}

/** The addresses that `owner` (`kind/id`) holds according to the store. */
export function holdingNow(owner: string, view: StoreView): Holding {
  const [kind, id] = owner.split("/") as [Holding["kind"], string];
  const nothing: Holding = { owner, kind, nodeId: "", addresses: [] };
  if (kind === "task") {
    const task = view.task.get(id);
    return task ? holdingOfTask(task) : nothing;
  }
  if (kind === "node") {
    const node = view.node.get(id);
    return node ? holdingOfNode(node) : nothing;
  }
  return holdingOfService(view.service.get(id) ?? { id, endpoint: null }, view);
}

/**
 * Tracks which object holds which address on each network. It mirrors the leases in the store, so that a free
 * address is found quickly.
 */
export class Allocations {
  readonly #networks = new Map<string, NetworkAddresses>();
  /** Networks that exist. Removed ones stay in `#networks` while tasks still run on them. */
  readonly #present = new Set<string>();
  readonly #holdings = new Map<string, Holding>();
  readonly #capable = new Set<string>();
  /** The fixed addresses that each service asks for or still has, by network. */
  readonly #fixed = new Map<string, ReadonlyMap<string, readonly string[]>>();
  /** Networks where addresses may have become free. */
  readonly freed = new Set<string>();
  /** Nodes that tasks with addresses were assigned to or have left. */
  readonly moved = new Set<string>();

  /** The allocations without those of the tasks, which may be too many for one step: see {@link readTask}. */
  static of(view: StoreView): Allocations {
    const allocations = new Allocations();
    for (const network of view.network.all()) allocations.putNetwork(network);
    for (const node of view.node.all()) allocations.putNode(node);
    for (const service of view.service.all()) {
      allocations.put(holdingOfService(service, view));
      allocations.keepFixed(service.id, service);
    }
    for (const { id } of view.handover.all()) allocations.put(holdingNow(`service/${id}`, view));
    return allocations;
  }

  /**
   * Records the addresses of a stored task. Tasks are read oldest first, so the search for free addresses continues after the
   * newest task's, even if it has ended.
   */
  readTask(task: Task): void {
    if (task.networks.length === 0) return;
    this.put(holdingOfTask(task));
    for (const { networkId, cidr } of addressesOf(task.networks))
      this.network(networkId)?.continueAfter(cidr);
  }

  /** The addresses of a network; undefined while it has no subnet. */
  network(id: string): NetworkAddresses | undefined {
    return this.#present.has(id) ? this.#networks.get(id) : undefined;
  }

  /** Networks with less than a tenth of their addresses free, by id. */
  get scarce(): ReadonlyMap<string, NetworkAddresses> {
    const found = new Map<string, NetworkAddresses>();
    for (const id of this.#present) {
      const network = this.#networks.get(id);
      if (network && isScarce(network.capacity - network.free, network.free))
        found.set(id, network);
    }
    return found;
  }

  /** Subnets in use, including those of removed networks that still have tasks. */
  get subnets(): readonly Subnet[] {
    return [...this.#networks.values()].flatMap(({ subnets }) => subnets);
  }

  /**
   * Frees addresses that are recorded here but that the store no longer shows as held. Returns them by former
   * holder.
   */
  reclaim(view: StoreView): readonly Holding[] {
    const freed = [...this.#holdings.values()].flatMap((holding) => {
      const now = holdingNow(holding.owner, view);
      const addresses = holding.addresses.filter((address) => !holds(now, address));
      return addresses.length === 0 ? [] : [{ ...holding, addresses }];
    });
    for (const { owner } of freed) this.put(holdingNow(owner, view));
    return freed;
  }

  /** Ids of the networks on which tasks of the node have addresses. */
  networksOn(nodeId: string): readonly string[] {
    const ids: string[] = [];
    for (const id of this.#present) if (this.#networks.get(id)?.runsTasks(nodeId)) ids.push(id);
    return ids;
  }

  /** Adds a network once it has subnets, or adds its new subnets. */
  putNetwork(network: Network): void {
    const { id, spec, ipam } = network;
    if (!ipam) return;
    const known = this.network(id);
    if (known) {
      if (known.grow(network)) this.freed.add(id);
      return;
    }
    const name = spec?.annotations?.name ?? "";
    const addresses = new NetworkAddresses(name, network, this.#capable);
    addresses.keep(id, entriesOf(labelOf(spec, KEPT_ADDRESSES_LABEL)));
    for (const [serviceId, fixed] of this.#fixed) addresses.keep(serviceId, fixed.get(id) ?? []);
    this.#networks.set(id, addresses);
    this.#present.add(id);
    this.freed.add(id);
  }

  /** Keeps a service's fixed addresses from being assigned, before it has got them. `service` is undefined once it is gone. */
  keepFixed(id: string, service: Service | undefined): void {
    const { spec = null, endpoint = null } = service ?? {};
    const fixed = new Map<string, readonly string[]>();
    if (spec && spec.fixedAddresses.length > 0)
      for (const networkId of chosenNetworkIds(spec.task))
        fixed.set(networkId, spec.fixedAddresses);
    for (const { networkId, fixed: given } of endpoint?.virtualIps ?? [])
      if (given.length > 0)
        fixed.set(networkId, [
          ...(fixed.get(networkId) ?? []),
          ...givenAddresses(endpoint, networkId),
        ]);
    for (const networkId of new Set([...(this.#fixed.get(id)?.keys() ?? []), ...fixed.keys()])) {
      this.network(networkId)?.keep(id, fixed.get(networkId) ?? []);
      this.freed.add(networkId);
    }
    if (fixed.size === 0) this.#fixed.delete(id);
    else this.#fixed.set(id, fixed);
  }

  removeNetwork(id: string): void {
    // Drop the addresses that are only set aside, or they would keep the removed network's subnet in use.
    for (const owner of [id, ...this.#fixed.keys()]) this.network(id)?.keep(owner, []);
    this.#present.delete(id);
    this.#forgetIdle(id);
  }

  /** Records the addresses that a node holds, and whether it supports overlays. */
  putNode(node: Node): void {
    const { id, description } = node;
    this.#setCapable(id, description?.networking?.overlays ?? false);
    this.put(holdingOfNode(node));
  }

  removeNode(node: Node): void {
    this.#setCapable(node.id, false);
    this.remove(`node/${node.id}`);
  }

  /** Records the addresses that an object holds now, replacing its earlier ones. */
  put(holding: Holding): void {
    const before = this.#holdings.get(holding.owner);
    if (before) this.#release(before, holding);
    if (holding.addresses.length === 0) {
      this.#holdings.delete(holding.owner);
      return;
    }
    this.#holdings.set(holding.owner, holding);
    for (const address of holding.addresses) {
      const network = this.#networkOf(address);
      if (!before || !holds(before, address)) network.hold(address.cidr, holding);
      network.count(holding, 1);
    }
    if (holding.kind === "task") this.moved.add(holding.nodeId);
  }

  /** Releases all addresses of `owner` (`kind/id`). */
  remove(owner: string): void {
    const before = this.#holdings.get(owner);
    this.#holdings.delete(owner);
    if (before) this.#release(before);
  }

  #release(before: Holding, now?: Holding): void {
    for (const address of before.addresses) {
      const { networkId, cidr } = address;
      const network = this.#networks.get(networkId);
      network?.count(before, -1);
      const isKept = now !== undefined && holds(now, address);
      if (!isKept) network?.release(cidr, before);
      // When a task is assigned to a node, the number of addresses reserved for nodes may shrink.
      if (!isKept || now.nodeId !== before.nodeId) this.freed.add(networkId);
      this.#forgetIdle(networkId);
    }
    if (before.kind === "task") this.moved.add(before.nodeId);
  }

  #networkOf({ networkId: id, cidr }: HeldAddress): NetworkAddresses {
    let network = this.#networks.get(id);
    if (!network)
      this.#networks.set(id, (network = NetworkAddresses.ofRemoved(cidr, this.#capable)));
    return network;
  }

  #forgetIdle(id: string): void {
    if (this.#present.has(id) || !this.#networks.get(id)?.isIdle) return;
    this.#networks.delete(id);
    this.freed.delete(id);
  }

  #setCapable(nodeId: string, isCapable: boolean): void {
    if (this.#capable.has(nodeId) === isCapable) return;
    const networks = [...this.#networks.values()];
    const lacked = networks.map((network) => network.lacksAddress(nodeId));
    if (isCapable) this.#capable.add(nodeId);
    else this.#capable.delete(nodeId);
    networks.forEach((network, at) => network.capabilityChanged(nodeId, lacked[at]!));
    for (const id of this.#present) this.freed.add(id);
  }
}
