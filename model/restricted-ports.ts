import type { PortConfig } from "../proto/generated.ts";

export function isRestricted({ hostAddresses }: PortConfig): boolean {
  return hostAddresses.length > 0;
}

export function hasRestrictedPort(
  endpoint: { readonly ports: readonly PortConfig[] } | null | undefined,
): boolean {
  return endpoint?.ports.some(isRestricted) ?? false;
}
