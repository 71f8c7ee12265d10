import ipaddr from "ipaddr.js";
import { DEFAULTS } from "../contract/defaults.ts";
import type { JsonObject } from "./json-object.ts";
import { RequestError } from "./request-error.ts";
import type { InitRequest } from "./swarm-node.ts";

/** The smallest subnet has room for network, broadcast, gateway, a load balancer and four tasks. */
const SUBNET_SIZE_MAX = 29;

/** Like Docker, refuses bad pools with status 500. */
function refused(text: string): RequestError {
  return new RequestError(500, text);
}

function checkPool(pool: string, subnetSize: number): void {
  if (!ipaddr.IPv4.isValidCIDR(pool))
    throw refused(`invalid base pool ${pool}: invalid CIDR address: ${pool}`);
  const [, bits] = ipaddr.IPv4.parseCIDR(pool);
  if (subnetSize < bits)
    throw refused(`invalid CIDR: "${pool}". Subnet size is too small for pool: ${subnetSize}`);
}

/** Limits the check for overlaps, which compares each pool with all others. */
const POOLS_MAX = 256;

/** `DefaultAddrPool` and `SubnetSize`, each valid and disjoint from the others. Throws 500. */
export function readAddressPools(
  body: JsonObject,
): Pick<InitRequest, "defaultAddressPool" | "subnetSize"> {
  const pools = body.texts("DefaultAddrPool");
  const subnetSize = body.unsigned("SubnetSize") || DEFAULTS.subnetBits;
  if (subnetSize > SUBNET_SIZE_MAX) throw refused(`subnet size is out of range: ${subnetSize}`);
  if (pools.length > POOLS_MAX)
    throw refused(`there can be at most ${POOLS_MAX} pools: use larger ones`);
  for (const pool of pools) checkPool(pool, subnetSize);
  const blocks = pools.map((pool) => ipaddr.IPv4.parseCIDR(pool));
  for (const [i, [net, bits]] of blocks.entries())
    for (const [other, otherBits] of blocks.slice(i + 1))
      if (net.match(other, Math.min(bits, otherBits)))
        throw refused(`pool ${pools[i]} overlaps with another pool`);
  return { defaultAddressPool: pools, subnetSize };
}
