import { isSwarmError } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import { subnetsOfNetworks, subnetsOfNodes } from "../../model/used-subnets.ts";
import type { Network } from "../../proto/generated.ts";
import type { AllocationCache } from "./allocation-cache.ts";
import { missingSubnets, planNetwork, vxlanIdsOf } from "./plan-network.ts";

/** Why a network of a new cluster has no subnet yet. Resolves itself. */
const NO_NODE_DESCRIBED = "no node has reported yet which addresses it uses";

export class SubnetAllocator {
  readonly #cache: AllocationCache;
  readonly #log: Logger;
  readonly #networks = new Set<string>();
  /** Overlays that lack a subnet, with the reason. Retried when networks or nodes change. */
  readonly #withoutSubnet = new Map<string, string>();
  /** The VXLAN id assigned last. */
  #vxlanId = 0;

  constructor(cache: AllocationCache, log: Logger) {
    this.#cache = cache;
    this.#log = log;
  }

  mark(network: Network): void {
    const ids = vxlanIdsOf(network.driverState);
    if (vxlanIdsOf(network.spec?.driver).length === 0) this.#vxlanId = ids.at(-1) ?? this.#vxlanId;
    if (network.ipam && missingSubnets(network).length === 0)
      this.#withoutSubnet.delete(network.id);
    else this.#networks.add(network.id);
  }

  remove(id: string): void {
    this.#withoutSubnet.delete(id);
    this.retry();
  }

  /** Marks the overlays that lack a subnet. */
  retry(): void {
    for (const id of this.#withoutSubnet.keys()) this.#networks.add(id);
  }

  whyNoSubnet(id: string): string | undefined {
    return this.#withoutSubnet.get(id);
  }

  /** Handles the marked overlays. Calls `onRefused` for each one that lacks a subnet for a new reason. */
  async allocate(onRefused: (id: string) => void, signal: AbortSignal): Promise<void> {
    const ids = [...this.#networks];
    this.#networks.clear();
    for (const id of ids) {
      const reason = await this.#giveSubnet(id, signal);
      if (reason === undefined || reason === this.#withoutSubnet.get(id)) continue;
      this.#withoutSubnet.set(id, reason);
      onRefused(id);
      const fields = { network: id, reason };
      if (reason === NO_NODE_DESCRIBED) this.#log.debug(fields, "a network waits for its subnet");
      else this.#log.warn(fields, "a network lacks a subnet");
    }
  }

  /** Assigns a subnet to the network. Returns the reason if that is not possible. */
  async #giveSubnet(id: string, signal: AbortSignal): Promise<string | undefined> {
    try {
      return await this.#cache.update((tx) => {
        const { view } = tx;
        const network = view.network.get(id);
        if (!network || (network.ipam && missingSubnets(network).length === 0)) return undefined;
        const nodes = [...view.node.all()];
        // At least the leader's own node will report its subnets, since its swarmd has the same version as this
        // allocator.
        if (nodes.length > 0 && nodes.every(({ description }) => !description?.networking))
          return NO_NODE_DESCRIBED;
        const [cluster] = view.cluster.all();
        const others = [...view.network.all()].filter((other) => other.id !== id);
        const plan = planNetwork(network, {
          cluster,
          older: others.filter(({ ipam }) => ipam),
          networks: subnetsOfNetworks(others),
          left: this.#cache.allocations.subnets,
          nodes: subnetsOfNodes(nodes),
          vxlanIds: new Set(others.flatMap(({ driverState }) => vxlanIdsOf(driverState))),
          lastVxlanId: this.#vxlanId,
        });
        if ("reason" in plan) return plan.reason;
        tx.update("network", { ...network, ...plan });
        return undefined;
      }, signal);
    } catch (error) {
      // A conflict that the plan did not foresee delays only this network.
      if (!isSwarmError(error, "exists")) throw error;
      return `${error.message}: remove network ${id}, or the object that conflicts with it`;
    }
  }
}
