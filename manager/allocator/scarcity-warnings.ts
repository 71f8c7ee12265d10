import type { Logger } from "../../lib/log.ts";
import { isScarce } from "../../lib/subnet.ts";
import { usageOfPools } from "../../model/address-pools.ts";
import { subnetsOfNetworks, subnetsOfNodes } from "../../model/used-subnets.ts";
import type { SubnetUsage } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { Allocations } from "./allocations.ts";

export class ScarcityWarnings {
  /** Networks and pools that were scarce at the last check. */
  #warnedOf: ReadonlySet<string> = new Set();
  #scarcePools: readonly SubnetUsage[] = [];
  #arePoolsMarked = true;

  /** Marks the pools for another check, because networks have changed. */
  markPools(): void {
    this.#arePoolsMarked = true;
  }

  /** Warns once when less than a tenth of a network's addresses or of a pool's subnets is free. */
  warn(allocations: Allocations, view: StoreView, log: Logger): void {
    const scarce = new Map<string, () => void>();
    for (const [network, { name, free, capacity }] of allocations.scarce)
      scarce.set(network, () =>
        log.warn(
          { network, name, free, capacity },
          "a network is running out of addresses: add a subnet with swarm network update --subnet-add",
        ),
      );
    if (this.#arePoolsMarked) {
      const [cluster] = view.cluster.all();
      const networks = subnetsOfNetworks(view.network.all());
      const taken = [...networks, ...subnetsOfNodes(view.node.all())];
      const usage = usageOfPools(
        cluster,
        taken.map(({ subnet }) => subnet),
      );
      this.#scarcePools = usage.filter(({ inUse, available }) => isScarce(inUse, available));
      this.#arePoolsMarked = false;
    }
    for (const { subnet: pool, available: free } of this.#scarcePools)
      scarce.set(pool, () =>
        log.warn(
          { pool, free },
          "a pool is running out of subnets for new networks: remove unused networks, or create new ones with --subnet",
        ),
      );
    for (const [what, warn] of scarce) if (!this.#warnedOf.has(what)) warn();
    this.#warnedOf = new Set(scarce.keys());
  }
}
