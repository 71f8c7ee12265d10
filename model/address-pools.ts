import { DEFAULTS } from "../contract/defaults.ts";
import { overlap, parseSubnet, sizeOf, subnetText, type Subnet } from "../lib/subnet.ts";
import { make } from "../proto/codec.ts";
import type { Cluster, SubnetUsage } from "../proto/generated.ts";

/** The pools from which networks without a requested subnet get one. */
export function poolsOf(cluster: Cluster | undefined): readonly Subnet[] {
  const given = cluster?.defaultAddressPool ?? [];
  return (given.length > 0 ? given : DEFAULTS.addressPools).flatMap(
    (pool) => parseSubnet(pool) ?? [],
  );
}

/** Prefix length of the subnets that a pool is divided into. */
export function bitsIn(pool: Subnet, cluster: Cluster | undefined): number {
  return Math.max(pool.bits, cluster?.subnetSize || DEFAULTS.subnetBits);
}

/** How many subnets of each pool overlap with `taken`, at least in part. */
export function usageOfPools(
  cluster: Cluster | undefined,
  taken: readonly Subnet[],
): readonly SubnetUsage[] {
  return poolsOf(cluster).map((pool) => {
    const size = sizeOf({ first: 0, bits: bitsIn(pool, cluster) });
    const count = sizeOf(pool) / size;
    const inside = taken
      .filter((subnet) => overlap(subnet, pool))
      .toSorted((a, b) => a.first - b.first || a.bits - b.bits);
    let inUse = 0;
    let next = 0;
    for (const subnet of inside) {
      const from = Math.max(next, Math.floor((subnet.first - pool.first) / size));
      const end = Math.min(count, Math.ceil((subnet.first - pool.first + sizeOf(subnet)) / size));
      inUse += Math.max(0, end - from);
      next = Math.max(next, end);
    }
    return make("SubnetUsage", { subnet: subnetText(pool), inUse, available: count - inUse });
  });
}
