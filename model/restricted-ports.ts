import type { PortConfig } from "../proto/generated.ts";

/** Whether the port is published on certain addresses only. */
export function isRestricted({ hostAddresses }: PortConfig): boolean {
  return hostAddresses.length > 0;
}

/** Whether an endpoint, or its spec, has such a port. */
export function hasRestrictedPort(
  endpoint: { readonly ports: readonly PortConfig[] } | null | undefined,
): boolean {
  return endpoint?.ports.some(isRestricted) ?? false;
}

/** An endpoint, its spec or a service on a map without such ports, for a node that would open them everywhere. */
export function withoutRestrictedPorts<T extends { readonly ports: readonly PortConfig[] }>(
  owner: T,
): T {
  return { ...owner, ports: owner.ports.filter((port) => !isRestricted(port)) };
}
