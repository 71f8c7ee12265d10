import { isDeepStrictEqual } from "node:util";
import { groupBy } from "../../lib/group-by.ts";
import { DYNAMIC_PORT_MAX, DYNAMIC_PORT_MIN } from "../../lib/host-port.ts";
import { addTo, deleteFrom } from "../../lib/multimap.ts";
import {
  PublishMode,
  type PortConfig,
  type PortProtocol,
  type Service,
} from "../../proto/generated.ts";
import { portKey, wantedEndpoint } from "../../model/endpoint.ts";
import type { Refused } from "./network-addresses.ts";

/**
 * The published ports of a cluster. An ingress port is taken on every node, so no other service may have it.
 * Several services may share a host port.
 */
export class PortSpace {
  readonly #owners = new Map<number, Set<string>>();
  readonly #held = new Map<string, readonly number[]>();
  #next = DYNAMIC_PORT_MIN;

  /** Records the ports that `service` has or requests (both are leases), replacing its earlier ones. */
  hold(service: Service): void {
    const ports = [...(service.spec?.endpoint?.ports ?? []), ...(service.endpoint?.ports ?? [])];
    const published = ports.filter(({ publishedPort }) => publishedPort !== 0);
    const keys = [...new Set(published.map(portKey))];
    if (isDeepStrictEqual(keys, this.#held.get(service.id))) return;
    this.release(service.id);
    if (keys.length === 0) return;
    this.#held.set(service.id, keys);
    for (const port of keys) addTo(this.#owners, port, service.id);
  }

  release(serviceId: string): void {
    for (const port of this.#held.get(serviceId) ?? []) deleteFrom(this.#owners, port, serviceId);
    this.#held.delete(serviceId);
  }

  /** Another service that has the port; undefined if there is none. */
  ownerBeside(serviceId: string, protocol: PortProtocol, port: number): string | undefined {
    for (const owner of this.#owners.get(portKey({ protocol, publishedPort: port })) ?? [])
      if (owner !== serviceId) return owner;
    return undefined;
  }

  /**
   * A free dynamic port, or 0 when none is left. Ports are assigned in order, so that a freed one is not reused at
   * once.
   */
  pick(serviceId: string, protocol: PortProtocol, taken: Pick<Set<number>, "has">): number {
    const range = DYNAMIC_PORT_MAX - DYNAMIC_PORT_MIN + 1;
    for (let tried = 0; tried < range; tried++) {
      const port = this.#next;
      this.#next = port === DYNAMIC_PORT_MAX ? DYNAMIC_PORT_MIN : port + 1;
      if (!taken.has(port) && !this.ownerBeside(serviceId, protocol, port)) return port;
    }
    return 0;
  }
}

function useOf({ name, protocol, targetPort, publishMode }: PortConfig): string {
  return `${protocol} ${targetPort} ${publishMode} ${name}`;
}

/**
 * Plans the published ports of a service: requested ports as they are, and dynamic ports for the others. A dynamic
 * port is kept if its name, protocol and target port are unchanged. A new one is none of `hostPorts`.
 */
export function planPorts(
  service: Service,
  space: PortSpace,
  hostPorts: () => readonly number[] = () => [],
): readonly PortConfig[] | Refused {
  const wantedPorts = wantedEndpoint(service.spec).ports;
  const ports: PortConfig[] = [];
  const taken = new Set(wantedPorts.map((port) => port.publishedPort));
  // The current ports for each name, protocol and target port, in reverse order. Only dynamic ports need them.
  let present: Map<string, PortConfig[]> | undefined;
  const keptPort = (wanted: PortConfig): number | undefined => {
    present ??= groupBy(service.endpoint?.ports.toReversed() ?? [], useOf);
    const candidates = present.get(useOf(wanted)) ?? [];
    let old = candidates.pop();
    while (old && taken.has(old.publishedPort)) old = candidates.pop();
    return old?.publishedPort;
  };
  let avoided: Set<number> | undefined;
  const pick = (protocol: PortProtocol): number => {
    const ofHosts = (avoided ??= new Set(hostPorts()));
    return space.pick(service.id, protocol, {
      has: (port) => taken.has(port) || ofHosts.has(port),
    });
  };
  for (const wanted of wantedPorts) {
    if (wanted.publishMode === PublishMode.HOST) {
      ports.push(wanted);
      continue;
    }
    const { protocol } = wanted;
    const publishedPort = wanted.publishedPort || keptPort(wanted) || pick(protocol);
    if (publishedPort === 0) return NO_PORT;
    const owner = space.ownerBeside(service.id, protocol, publishedPort);
    if (owner !== undefined)
      return { reason: `port ${publishedPort} is in use by service ${owner}: publish another one` };
    taken.add(publishedPort);
    ports.push({ ...wanted, publishedPort });
  }
  return ports;
}

const NO_PORT: Refused = {
  reason:
    `no port left in ${DYNAMIC_PORT_MIN}-${DYNAMIC_PORT_MAX}: ` +
    "remove a service that publishes ports, or request specific ports",
};
