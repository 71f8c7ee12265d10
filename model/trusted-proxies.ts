/** The reverse proxies in front of the swarm's own, which are trusted to report a client's address and scheme. */
import { subtractBlocks } from "../lib/subnet.ts";
import type { Network } from "../proto/generated.ts";
import { ingressOf } from "./overlay.ts";

/**
 * Caches the result for each list of ranges. It is needed for every site at every event, and 200 ranges take
 * milliseconds.
 */
const subtracted = new WeakMap<
  readonly string[],
  { readonly holes: string; readonly rest: readonly string[] }
>();

export function ingressSubnetsOf(networks: Iterable<Network>): readonly string[] {
  const { ipam, spec } = ingressOf(networks) ?? {};
  return ((ipam ?? spec?.ipam)?.configs ?? []).map(({ subnet }) => subnet);
}

/**
 * `ranges` without the subnets of the ingress network. A client that a node relays, such as one over IPv6 or a task of
 * that node, arrives from the node's ingress address. A range such as 10.0.0.0/8 would otherwise let any client forge
 * its address.
 */
export function trustedAmong(
  ranges: readonly string[],
  networks: Iterable<Network>,
): readonly string[] {
  if (ranges.length === 0) return ranges;
  const subnets = ingressSubnetsOf(networks);
  const holes = subnets.join();
  const known = subtracted.get(ranges);
  const rest = known?.holes === holes ? known.rest : subtractBlocks(ranges, subnets);
  subtracted.set(ranges, { holes, rest });
  return rest;
}
