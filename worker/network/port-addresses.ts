import { isIP } from "node:net";
import type { networkInterfaces } from "node:os";
import { isInterfaceName, isLinkLocal } from "../../lib/host-address.ts";
import { blockOf, isAddressIn } from "../../lib/subnet.ts";
import { isRestricted } from "../../model/restricted-ports.ts";
import type { OverlayTask, PortConfig } from "../../proto/generated.ts";

/** How often published ports are compared with the node's addresses. */
export const ADDRESSES_PERIOD_MS = 10_000;

export type NodeInterfaces = ReturnType<typeof networkInterfaces>;

/**
 * The addresses of this node at which a port is published, sorted. Null = all of them; empty = the node has no matching
 * address and does not publish the port. Link-local IPv6 addresses never match.
 */
export function addressesOf(
  { hostAddresses }: PortConfig,
  interfaces: NodeInterfaces,
): readonly string[] | null {
  if (hostAddresses.length === 0) return null;
  const found = hostAddresses.flatMap((wanted) => matching(wanted, interfaces));
  return [...new Set(found)].filter((address) => !isLinkLocal(address)).toSorted();
}

/** {@link addressesOf} for several ports. The node's addresses are read once at most, since that takes long. */
export function addressFinder(
  read: () => NodeInterfaces,
): (port: PortConfig) => readonly string[] | null {
  let interfaces: NodeInterfaces | undefined;
  return oncePerAddresses((port) =>
    isRestricted(port) ? addressesOf(port, (interfaces ??= read())) : null,
  );
}

/** Calls `find` once for ports with the same addresses. A range can have thousands of them, and parsing is slow. */
export function oncePerAddresses<T>(find: (port: PortConfig) => T): typeof find {
  const found = new Map<string, T>();
  return (port) => {
    const key = port.hostAddresses.join();
    if (!found.has(key)) found.set(key, find(port));
    return found.get(key)!;
  };
}

/** The single addresses that a port names, normalized, whether the node has them or not. */
export function literalAddresses({ hostAddresses }: PortConfig): readonly string[] {
  return hostAddresses
    .filter((text) => isIP(text) !== 0)
    .flatMap((address) => blockOf(address)?.split("/")[0] ?? []);
}

function matching(wanted: string, interfaces: NodeInterfaces): readonly string[] {
  const own = Object.entries(interfaces).flatMap(([label, all = []]) =>
    // An address with a label is listed as `eth0:1`.
    all.map(({ address }) => ({ name: label.split(":")[0], address })),
  );
  if (isInterfaceName(wanted))
    return own.filter(({ name }) => name === wanted).map(({ address }) => address);
  // Every node has all of 127.0.0.0/8, although it lists only one address.
  if (isAddressIn(wanted, ["127.0.0.0/8"])) return [wanted];
  const block = blockOf(wanted);
  if (block === undefined) return [];
  return own.map(({ address }) => address).filter((address) => isAddressIn(address, [block]));
}

/**
 * Whether other nodes are unable to route a port's clients to the task. That is the case on a node without overlays if
 * the task's port is published on certain addresses only: its node port is then bound on 127.0.0.1.
 */
export function isClosedToOthers({ nodePorts }: OverlayTask, port: PortConfig): boolean {
  return nodePorts.some(
    (own) =>
      isRestricted(own) && own.protocol === port.protocol && own.targetPort === port.targetPort,
  );
}
