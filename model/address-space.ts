import {
  addressText,
  ipv6At,
  ipv6Number,
  parseAddress,
  parseSubnet,
  sizeOf,
  subnetText,
  type Subnet,
} from "../lib/subnet.ts";
import type { IpamConfig, Network } from "../proto/generated.ts";

/** The addresses of a subnet that tasks, services and nodes can get. */
export interface AddressSpace {
  readonly subnet: Subnet;
  /** The lowest and the highest address for automatic allocation. */
  readonly first: number;
  readonly last: number;
  /** Addresses that are never allocated: the gateway's and those reserved by the user. */
  readonly reserved: ReadonlySet<number>;
  /**
   * The network's IPv6 addresses, if it has any. Each IPv4 address is paired with the IPv6 address of the same index,
   * counted across all IPv4 subnets of the network in order.
   */
  readonly ipv6?: Ipv6Block;
}

export interface Ipv6Block {
  /** CIDR. */
  readonly block: string;
  /** The index in the block of the IPv4 subnet's lowest address: the total size of the earlier subnets. */
  readonly offset: number;
  /** The prefix length of the subnet. */
  readonly bits: number;
}

const IPV6_BITS = 128;
const IPV4_BITS = 32;

/** The address space of a subnet; undefined for IPv6, whose addresses are derived from the IPv4 ones. */
export function addressSpace({
  subnet: cidr,
  range: part,
  gateway,
  reserved,
}: IpamConfig): AddressSpace | undefined {
  const subnet = parseSubnet(cidr);
  if (!subnet) return undefined;
  const range = parseSubnet(part) ?? subnet;
  // The lowest address identifies the subnet, the highest is the broadcast address (RFC 919).
  const first = Math.max(range.first, subnet.first + 1);
  const last = Math.min(range.first + sizeOf(range) - 1, subnet.first + sizeOf(subnet) - 2);
  const kept = [gateway, ...Object.values(reserved)].map(parseAddress);
  return { subnet, first, last, reserved: new Set(kept.filter((each) => each !== undefined)) };
}

/** The IPv4 address spaces of a network, with the block of its IPv6 addresses. */
export function addressSpaces({
  ipam,
  ipv6,
}: Pick<Network, "ipam" | "ipv6">): readonly AddressSpace[] {
  const configs = ipam?.configs ?? [];
  const spaces = configs.flatMap((each) => addressSpace(each) ?? []);
  const config = ipv6 ? ipv6Config(configs) : undefined;
  if (!config) return spaces;
  let offset = 0;
  return spaces.map((space) => {
    const from = offset;
    offset += sizeOf(space.subnet);
    return withIpv6(space, config, from);
  });
}

export function ipv6Config(configs: readonly IpamConfig[]): IpamConfig | undefined {
  return configs.find(({ subnet }) => subnet.includes(":"));
}

function withIpv6(
  space: AddressSpace,
  { subnet, range, gateway, reserved }: IpamConfig,
  offset: number,
): AddressSpace {
  const ipv6 = { block: range || subnet, offset, bits: lengthOf(subnet) };
  const kept = [gateway, ...Object.values(reserved)].flatMap(
    (address) => addressWith(address, { ...space, ipv6 }) ?? [],
  );
  return { ...space, reserved: new Set([...space.reserved, ...kept]), ipv6 };
}

/** Why an IPv6 subnet cannot provide an address for each address in the IPv4 subnets; empty if it can. */
export function refusalOfIpv6(
  ipv4: readonly Pick<IpamConfig, "subnet">[],
  ipv6: IpamConfig,
): string {
  const block = ipv6.range || ipv6.subnet;
  const size = ipv4.reduce((sum, { subnet }) => sum + 2 ** (IPV4_BITS - lengthOf(subnet)), 0);
  const most = IPV6_BITS - Math.ceil(Math.log2(size));
  if (lengthOf(block) <= most) return "";
  const names = ipv4.map(({ subnet }) => subnet).join(" and ");
  return `${block} has fewer addresses than ${names}: use /${most} or a larger block`;
}

function lengthOf(cidr: string): number {
  return Number(cidr.slice(cidr.indexOf("/") + 1));
}

/** The IPv6 address paired with an IPv4 address, as CIDR; empty if the network has no IPv6. */
export function ipv6With(address: number, { subnet, ipv6 }: AddressSpace): string {
  if (!ipv6) return "";
  return `${ipv6At(ipv6.block, ipv6.offset + address - subnet.first)}/${ipv6.bits}`;
}

/** The IPv4 address paired with an IPv6 address; undefined if that is not in this subnet. */
export function addressWith(address: string, { subnet, ipv6 }: AddressSpace): number | undefined {
  const at = ipv6 && ipv6Number(ipv6.block, address);
  if (at === undefined || at < ipv6!.offset || at >= ipv6!.offset + sizeOf(subnet))
    return undefined;
  return subnet.first + at - ipv6!.offset;
}

/** Whether the address may be allocated automatically. */
export function isGiven({ first, last, reserved }: AddressSpace, address: number): boolean {
  return address >= first && address <= last && !reserved.has(address);
}

/** Whether the address cannot be assigned: it is reserved, or it is the network or broadcast address. */
export function isReserved({ subnet, reserved }: AddressSpace, address: number): boolean {
  const last = subnet.first + sizeOf(subnet) - 1;
  return reserved.has(address) || address === subnet.first || address === last;
}

export function capacityOf(space: AddressSpace): number {
  const { first, last, reserved } = space;
  let kept = 0;
  for (const address of reserved) if (address >= first && address <= last) kept++;
  return Math.max(0, last - first + 1 - kept);
}

/** `address` with the prefix length of its subnet: `10.0.1.5/24`. */
export function withPrefix(address: number, { bits }: Subnet): string {
  return `${addressText(address)}/${bits}`;
}

/** The subnets in a message: `10.0.1.0/24, 10.0.2.0/24`. */
export function namesOf(spaces: readonly AddressSpace[]): string {
  return spaces.map(({ subnet }) => subnetText(subnet)).join(", ");
}
