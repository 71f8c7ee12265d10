import ipaddr from "ipaddr.js";

/** A block of IPv4 addresses. Addresses are numbers, so that they can be counted. */
export interface Subnet {
  /** The lowest address. */
  readonly first: number;
  /** The prefix length. */
  readonly bits: number;
}

const ADDRESS_BITS = 32;

export function sizeOf({ bits }: Subnet): number {
  return 2 ** (ADDRESS_BITS - bits);
}

export function subnetAround(address: number, bits: number): Subnet {
  const size = 2 ** (ADDRESS_BITS - bits);
  return { first: Math.floor(address / size) * size, bits };
}

/** Whether less than a tenth of the total (in use plus available) is available. Users are then warned. */
export function isScarce(inUse: number, available: number): boolean {
  return available * 10 < inUse + available;
}

const IPV4 = /^(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})(?:\/|$)/;

/** Parses `10.0.1.5`, alone or followed by a prefix length; undefined if it is not an IPv4 address. */
export function parseAddress(text: string): number | undefined {
  // Does not use ipaddr.js, which tries several notations first: a scrape parses the address of every task.
  const octets = IPV4.exec(text);
  if (!octets) return undefined;
  let address = 0;
  for (let at = 1; at < octets.length; at++) {
    const octet = Number(octets[at]);
    if (octet > 255) return undefined;
    address = address * 256 + octet;
  }
  return address;
}

/** Parses `10.0.1.0/24`. The address may be any one within the subnet. Undefined if it is not IPv4. */
export function parseSubnet(cidr: string): Subnet | undefined {
  const address = parseAddress(cidr);
  const bits = Number(/^[\d.]+\/(\d+)$/.exec(cidr)?.[1]);
  return address !== undefined && bits <= ADDRESS_BITS ? subnetAround(address, bits) : undefined;
}

/** Formats an address as `10.0.1.5`. */
export function addressText(address: number): string {
  return [24, 16, 8, 0].map((shift) => Math.floor(address / 2 ** shift) % 256).join(".");
}

/** Formats a subnet as `10.0.1.0/24`. */
export function subnetText({ first, bits }: Subnet): string {
  return `${addressText(first)}/${bits}`;
}

/** Whether two subnets have addresses in common. One then contains the other. */
export function overlap(a: Subnet, b: Subnet): boolean {
  const bits = Math.min(a.bits, b.bits);
  return subnetAround(a.first, bits).first === subnetAround(b.first, bits).first;
}

/** IPv4-mapped IPv6 addresses. They are refused in blocks, because peers' addresses are always converted to IPv4. */
const MAPPED = /^::ffff:/i;

/**
 * Normalizes a block, given in CIDR notation or as a single address, to the form `10.0.1.0/24`; undefined if `text`
 * is neither.
 */
export function blockOf(text: string): string | undefined {
  const isV6 = text.includes(":");
  const cidr = text.includes("/") ? text : `${text}/${isV6 ? 128 : 32}`;
  if (!isV6) {
    const subnet = parseSubnet(cidr);
    return subnet && subnetText(subnet);
  }
  if (MAPPED.test(text) || !ipaddr.IPv6.isValidCIDR(cidr)) return undefined;
  const [, bits] = ipaddr.IPv6.parseCIDR(cidr);
  return `${ipaddr.IPv6.networkAddressFromCIDR(cidr).toString()}/${bits}`;
}

export function isAddressIn(address: string, blocks: readonly string[]): boolean {
  if (!ipaddr.isValid(address)) return false;
  // A dual-stack socket reports 10.0.0.5 as ::ffff:10.0.0.5.
  const own = ipaddr.process(address);
  return blocks.some((block) => {
    const range = ipaddr.parseCIDR(block);
    return range[0].kind() === own.kind() && own.match(range);
  });
}

/**
 * The block `cidr` (IPv4 or IPv6) and all blocks that contain it, the largest first. Two blocks overlap exactly if
 * one of them is in the other's list.
 */
export function blocksAround(cidr: string): readonly string[] {
  // The store computes this for each change of a network, and ipaddr.js would parse the address again for each block.
  const subnet = parseSubnet(cidr);
  if (subnet)
    return Array.from({ length: subnet.bits + 1 }, (_, bits) =>
      subnetText(subnetAround(subnet.first, bits)),
    );
  if (!ipaddr.isValidCIDR(cidr)) return [];
  const [address, length] = ipaddr.parseCIDR(cidr);
  const family = address.kind() === "ipv4" ? ipaddr.IPv4 : ipaddr.IPv6;
  const text = address.toString();
  return Array.from(
    { length: length + 1 },
    (_, bits) => `${family.networkAddressFromCIDR(`${text}/${bits}`).toString()}/${bits}`,
  );
}

/** Blocks with the addresses of `blocks` that are in none of `holes`. `blocks` are as {@link blockOf} returns them. */
export function subtractBlocks(
  blocks: readonly string[],
  holes: readonly string[],
): readonly string[] {
  const chains = holes.map(blocksAround);
  const rest = (block: string): readonly string[] => {
    const around = blocksAround(block);
    if (chains.some((chain) => around.includes(chain.at(-1) ?? ""))) return [];
    return chains.some((chain) => chain.includes(block)) ? halvesOf(block).flatMap(rest) : [block];
  };
  return blocks.flatMap(rest);
}

function halvesOf(block: string): readonly string[] {
  const [first, bits] = ipaddr.parseCIDR(block);
  const bytes = first.toByteArray();
  const upper = bytes.map((byte, at) => (at === bits >> 3 ? byte | (0x80 >> (bits % 8)) : byte));
  return [bytes, upper].map((half) => `${ipaddr.fromByteArray(half).toString()}/${bits + 1}`);
}

/** The address with the number `at` in an IPv6 block; the lowest one has the number 0. */
export function ipv6At(block: string, at: number): string {
  const first = valueOf(ipaddr.IPv6.networkAddressFromCIDR(block));
  const digits = (first + BigInt(at)).toString(16).padStart(IPV6_BYTES * 2, "0");
  return ipaddr.fromByteArray([...Buffer.from(digits, "hex")]).toString();
}

/** The number of an address in an IPv6 block; undefined if it is not in it, or not an IPv6 address. */
export function ipv6Number(block: string, address: string): number | undefined {
  if (!ipaddr.IPv6.isValid(address) || !isAddressIn(address, [block])) return undefined;
  const first = valueOf(ipaddr.IPv6.networkAddressFromCIDR(block));
  return Number(valueOf(ipaddr.IPv6.parse(address)) - first);
}

const IPV6_BYTES = 16;

function valueOf(address: ipaddr.IPv6): bigint {
  return BigInt(`0x${Buffer.from(address.toByteArray()).toString("hex")}`);
}
