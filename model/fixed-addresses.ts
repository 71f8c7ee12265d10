/** Finds the networks to which the fixed addresses of a service belong. */
import { subnetWith, type SubnetConfig } from "../contract/fixed-address.ts";
import type { Endpoint, Network, TaskSpec } from "../proto/generated.ts";

/**
 * The ids of the networks that may have a service's fixed addresses: all but the reverse proxy's network, which the
 * service joins for its sites (the domains that the proxy serves for it).
 */
export function chosenNetworkIds(task: TaskSpec | null): readonly string[] {
  return task?.networks.flatMap(({ target, forSites }) => (forSites ? [] : target)) ?? [];
}

/** The subnets that a network has, and those that it has requested. */
export function subnetConfigs({ ipam, spec }: Network): readonly SubnetConfig[] {
  return [...(ipam?.configs ?? []), ...(spec?.ipam?.configs ?? [])];
}

/** Those of `addresses` that belong to the network. */
export function addressesOn(network: Network, addresses: readonly string[]): readonly string[] {
  return addresses.filter((address) => subnetWith(address, subnetConfigs(network)));
}

/** The address of a CIDR string, without the prefix length. */
export function hostOf(cidr: string): string {
  const end = cidr.indexOf("/");
  return end < 0 ? cidr : cidr.slice(0, end);
}

/** The fixed addresses that an endpoint has been given on a network. */
export function givenAddresses(endpoint: Endpoint | null, networkId: string): readonly string[] {
  const given = endpoint?.virtualIps.find((one) => one.networkId === networkId);
  return given?.fixed.map(hostOf) ?? [];
}
