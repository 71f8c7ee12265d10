import { blocksAround, overlap, parseSubnet, subnetText, type Subnet } from "../lib/subnet.ts";
import type { Network, Node, NodeDescription } from "../proto/generated.ts";
import { isOverlay } from "./overlay.ts";
import { nameOf } from "./owner.ts";

/** A subnet in use, and its user as named in messages. */
export interface UsedSubnet {
  readonly subnet: Subnet;
  readonly user: string;
}

function used(cidr: string, user: string): readonly UsedSubnet[] {
  const subnet = parseSubnet(cidr);
  // A default route covers all addresses, but does not use them.
  return subnet && subnet.bits > 0 ? [{ subnet, user }] : [];
}

const NONE: readonly UsedSubnet[] = [];
/** Caches the subnets of each description, because the scheduler needs them for each task. */
const read = new WeakMap<NodeDescription, readonly UsedSubnet[]>();

function subnetsOfNode({ id, description }: Node): readonly UsedSubnet[] {
  if (!description?.networking) return NONE;
  let subnets = read.get(description);
  if (!subnets) {
    const name = description.hostname || id;
    subnets = description.networking.usedSubnets.flatMap(({ subnet, user }) =>
      used(subnet, `${user} on node ${name}`),
    );
    read.set(description, subnets);
  }
  return subnets;
}

export function subnetsOfNodes(nodes: Iterable<Node>): readonly UsedSubnet[] {
  return [...nodes].flatMap(subnetsOfNode);
}

/**
 * Why an overlay cannot be created on a node: its subnet conflicts with addresses in use there. Empty if there is no
 * conflict, or the node already has the overlay.
 */
export function clashOf(network: Network, node: Node): string {
  if (node.attachments.some(({ networkId }) => networkId === network.id)) return "";
  for (const { subnet } of network.ipam?.configs ?? []) {
    if (subnet.includes(":") && !network.ipv6) continue;
    const other = userOnNodes(subnet, [node]);
    if (!other) continue;
    const name = nameOf(network);
    return `${other.user} has ${other.cidr}, and network ${name} ${subnet}`;
  }
  return "";
}

/** A subnet of either IP version, and its user as named in messages. */
interface UsedBlock {
  readonly cidr: string;
  readonly user: string;
}

/**
 * The first use on one of `nodes` that overlaps with the subnet `cidr`, apart from the cluster's networks; undefined if
 * there is none.
 */
export function userOnNodes(cidr: string, nodes: Iterable<Node>): UsedBlock | undefined {
  const subnet = parseSubnet(cidr);
  if (subnet) {
    const found = userOf(subnet, subnetsOfNodes(nodes));
    return found && { cidr: subnetText(found.subnet), user: found.user };
  }
  const around = blocksAround(cidr);
  for (const { id, description } of nodes)
    for (const { subnet: other, user } of description?.networking?.usedSubnets ?? [])
      if (other.includes(":") && areNested(around, blocksAround(other)))
        return { cidr: other, user: `${user} on node ${description?.hostname || id}` };
  return undefined;
}

/** Whether two blocks overlap. Each is given together with its enclosing blocks. */
function areNested(one: readonly string[], other: readonly string[]): boolean {
  return one.includes(other.at(-1) ?? "") || other.includes(one.at(-1) ?? "");
}

export function subnetsOfNetworks(networks: Iterable<Network>): readonly UsedSubnet[] {
  return [...networks]
    .filter(isOverlay)
    .flatMap(({ spec, ipam }) =>
      ((ipam ?? spec?.ipam)?.configs ?? []).flatMap(({ subnet }) =>
        used(subnet, `network ${spec?.annotations?.name ?? ""}`),
      ),
    );
}

/**
 * The first of `networks` with a subnet, allocated or requested, that overlaps with the block `cidr`, and that
 * subnet. Includes IPv6.
 */
export function networkWith(
  cidr: string,
  networks: Iterable<Network>,
): { readonly cidr: string; readonly name: string } | undefined {
  const around = blocksAround(cidr);
  for (const network of networks) {
    if (!isOverlay(network)) continue;
    const { spec, ipam } = network;
    for (const { subnet } of (ipam ?? spec?.ipam)?.configs ?? []) {
      if (!areNested(around, blocksAround(subnet))) continue;
      return { cidr: subnet, name: spec?.annotations?.name ?? "" };
    }
  }
  return undefined;
}

/** The user of a subnet that overlaps with `subnet`; undefined if there is none. */
export function userOf(subnet: Subnet, taken: readonly UsedSubnet[]): UsedSubnet | undefined {
  return taken.find((each) => overlap(each.subnet, subnet));
}
