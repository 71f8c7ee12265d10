import { parseAddress, sizeOf, subnetText } from "../../lib/subnet.ts";
import { nameOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import type {
  GetAddressUsageResponse,
  Network,
  NetworkAttachment,
  NetworkPeer,
  SubnetUsage,
  Task,
} from "../../proto/generated.ts";
import { addressSpaces, capacityOf, isGiven } from "../../model/address-space.ts";
import { heldNetworks } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";
import { usageOfPools } from "../../model/address-pools.ts";
import { subnetsOfNetworks, subnetsOfNodes } from "../../model/used-subnets.ts";
import { underlayOf } from "../../model/overlay.ts";

/** Collects the addresses that tasks, services and nodes hold, by network id. */
export class HeldAddresses {
  readonly #held = new Map<string, number[]>();

  on(networkId: string): readonly number[] {
    return this.#held.get(networkId) ?? [];
  }

  addTask(task: Task): void {
    this.#addAll(heldNetworks(task));
  }

  /** Adds what all nodes and services hold. */
  addOthers(view: StoreView): void {
    for (const { attachments } of view.node.all()) this.#addAll(attachments);
    for (const { endpoint } of view.service.all())
      for (const { networkId, addr, fixed } of endpoint?.virtualIps ?? [])
        for (const cidr of new Set([addr, ...fixed])) this.#add(networkId, cidr);
  }

  #addAll(attachments: readonly NetworkAttachment[]): void {
    for (const { networkId, addresses } of attachments)
      for (const cidr of addresses) this.#add(networkId, cidr);
  }

  #add(networkId: string, cidr: string): void {
    const address = parseAddress(cidr) ?? -1;
    const others = this.#held.get(networkId);
    if (others) others.push(address);
    else this.#held.set(networkId, [address]);
  }
}

function heldAddresses(view: StoreView, tasks: Iterable<Task>): HeldAddresses {
  const held = new HeldAddresses();
  for (const task of tasks) held.addTask(task);
  held.addOthers(view);
  return held;
}

function usageOf(network: Network, held: readonly number[]): readonly SubnetUsage[] {
  return addressSpaces(network).map((space) => {
    const { subnet } = space;
    const own = held.filter((at) => at >= subnet.first && at < subnet.first + sizeOf(subnet));
    const available = capacityOf(space) - own.filter((at) => isGiven(space, at)).length;
    const reserved = sizeOf(subnet) - own.length - available;
    return make("SubnetUsage", {
      subnet: subnetText(subnet),
      inUse: own.length,
      available,
      reserved,
    });
  });
}

/**
 * The usage of every overlay's subnets, and of the pools that they come from.
 * @param held every address in use
 */
export function addressUsage(view: StoreView, held: HeldAddresses): GetAddressUsageResponse {
  const all = [...view.network.all()];
  const networks = all.flatMap((network) => {
    const subnets = usageOf(network, held.on(network.id));
    const name = nameOf(network);
    return subnets.length === 0 ? [] : [{ networkId: network.id, name, subnets }];
  });
  const [cluster] = view.cluster.all();
  const taken = [...subnetsOfNetworks(all), ...subnetsOfNodes(view.node.all())];
  return {
    networks,
    pools: usageOfPools(
      cluster,
      taken.map(({ subnet }) => subnet),
    ),
  };
}

function peersOf(view: StoreView, { id }: Network): readonly NetworkPeer[] {
  return [...view.node.all()]
    .filter(({ attachments }) => attachments.some(({ networkId }) => networkId === id))
    .map((node) =>
      make("NetworkPeer", {
        nodeId: node.id,
        hostname: node.description?.hostname ?? "",
        address: underlayOf(node),
      }),
    );
}

export function networkUsage(
  view: StoreView,
  network: Network,
): { readonly subnets: readonly SubnetUsage[]; readonly peers: readonly NetworkPeer[] } {
  const subnets = usageOf(
    network,
    heldAddresses(view, view.task.by("network", network.id)).on(network.id),
  );
  return { subnets, peers: subnets.length === 0 ? [] : peersOf(view, network) };
}
