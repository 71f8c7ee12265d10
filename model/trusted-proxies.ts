/** The proxies in front of the swarm's own, whose word on a client's address and scheme counts. */
import { subtractBlocks } from "../lib/subnet.ts";
import type { Network } from "../proto/generated.ts";
import { ingressOf } from "./overlay.ts";

/** A spec's ranges are needed for each of its sites at every event, and 200 of them take milliseconds. */
const subtracted = new WeakMap<
  readonly string[],
  { readonly holes: string; readonly rest: readonly string[] }
>();

export function ingressSubnetsOf(networks: Iterable<Network>): readonly string[] {
  const { ipam, spec } = ingressOf(networks) ?? {};
  return ((ipam ?? spec?.ipam)?.configs ?? []).map(({ subnet }) => subnet);
}

/**
 * `ranges` without the ingress network. A client that a node relays, such as one over IPv6 or a task of that node, arrives
 * from the node's address there. So a range such as 10.0.0.0/8 would otherwise let everybody forge.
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
