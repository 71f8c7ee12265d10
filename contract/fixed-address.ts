/** Addresses at which a service answers besides those that it is assigned, as `ipv4_address` of Compose asks for. */
import {
  addressText,
  blockOf,
  isAddressIn,
  parseAddress,
  parseSubnet,
  sizeOf,
} from "../lib/subnet.ts";

/** On a service. Overlays never overlap, so an address names its network too. */
export const FIXED_ADDRESSES_LABEL = "skep.network.addresses";

/** On a network: the fixed addresses in its stack's files, which stay free while their services are not deployed. */
export const KEPT_ADDRESSES_LABEL = "com.docker.stack.fixed-addresses";

export const FIXED_ADDRESSES_MAX = 64;

/** An address in the form in which addresses are compared; undefined if `text` is none. */
export function normalAddress(text: string): string | undefined {
  return /^[\da-f.:]+$/i.test(text) ? blockOf(text)?.split("/")[0] : undefined;
}

/** A subnet of a network as it was requested, or as it was allocated. */
export interface SubnetConfig {
  readonly subnet: string;
  /** Empty = the first address that is not reserved. */
  readonly gateway: string;
  readonly reserved: Readonly<Record<string, string>>;
}

export function subnetWith(
  address: string,
  configs: readonly SubnetConfig[],
): SubnetConfig | undefined {
  return configs.find(({ subnet }) => {
    const block = blockOf(subnet);
    return block !== undefined && isAddressIn(address, [block]);
  });
}

/** Why no service can have `address`, which is in the subnet; empty if one can. */
export function refusalInSubnet(
  address: string,
  { subnet: cidr, gateway, reserved }: SubnetConfig,
): string {
  const kept = Object.values(reserved).map(normalAddress);
  if (kept.includes(address)) return `${address} is an auxiliary address of ${cidr}`;
  const subnet = parseSubnet(cidr);
  const lowest = blockOf(cidr)?.split("/")[0];
  if (address === lowest || (subnet && parseAddress(address) === subnet.first + sizeOf(subnet) - 1))
    return `${address} is the network or broadcast address of ${cidr}`;
  let at = (subnet?.first ?? 0) + 1;
  while (kept.includes(addressText(at))) at++;
  const byDefault = subnet ? addressText(at) : normalAddress(`${lowest}1`);
  const isGateway = address === (gateway ? normalAddress(gateway) : byDefault);
  return isGateway ? `${address} is the gateway of ${cidr}` : "";
}
