import { PORT_MAX } from "../lib/host-port.ts";
import { isSameData } from "../lib/same-data.ts";
import {
  EndpointSpecMode,
  type Endpoint,
  type EndpointSpec,
  type PortConfig,
  type Service,
  type ServiceSpec,
} from "../proto/generated.ts";
import { hasNetworks, usesIngress } from "./overlay.ts";

const EMPTY_SPEC: EndpointSpec = { mode: EndpointSpecMode.VIP, ports: [] };

/** Identifies a published port whose range has been checked. A service can have thousands, and numbers are much cheaper keys than strings. */
export function portKey(port: Pick<PortConfig, "protocol" | "publishedPort">): number {
  return port.protocol * (PORT_MAX + 1) + port.publishedPort;
}

export function wantedEndpoint(spec: Pick<ServiceSpec, "endpoint"> | null): EndpointSpec {
  return spec?.endpoint ?? EMPTY_SPEC;
}

/** Whether the service's endpoint has been allocated for its current specification. */
export function isAllocated({ spec, endpoint }: Service): boolean {
  return isSameData(endpoint?.spec, wantedEndpoint(spec));
}

/** Whether the allocator gives addresses to the tasks of `spec`. */
export function hasAddresses(spec: ServiceSpec | null): boolean {
  return hasNetworks(spec?.task) || usesIngress(spec?.endpoint);
}

/** The endpoint of a service that needs no allocation, as it has no ports and no networks. */
export function plainEndpoint(spec: ServiceSpec): Endpoint | null {
  const wanted = wantedEndpoint(spec);
  const isPlain = wanted.ports.length === 0 && !hasAddresses(spec);
  return isPlain ? { spec: wanted, ports: [], virtualIps: [] } : null;
}
