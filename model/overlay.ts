import { isEncrypted } from "../contract/overlay-encryption.ts";
import {
  OverlayEncryption,
  PublishMode,
  type Cluster,
  type OverlayNetwork,
  type Node,
  type EndpointSpec,
  type Network,
  type TaskSpec,
} from "../proto/generated.ts";

/** Whether the cluster allocates the addresses of networks with this driver. */
export function isOverlayDriver(name: string): boolean {
  return name === "" || name === "overlay";
}

/** Whether the cluster allocates the network's addresses. For all other networks, the nodes do. */
export function isOverlay({ spec }: Network): boolean {
  return isOverlayDriver(spec?.driver?.name ?? "");
}

export function ingressOf(networks: Iterable<Network>): Network | undefined {
  for (const network of networks) if (network.spec?.ingress) return network;
  return undefined;
}

/** Whether a port is published on the routing mesh. */
export function usesIngress(endpoint: EndpointSpec | null | undefined): boolean {
  return endpoint?.ports.some(({ publishMode }) => publishMode === PublishMode.INGRESS) ?? false;
}

/** Whether tasks use networks other than those that every node has. */
export function hasNetworks(task: TaskSpec | null | undefined): boolean {
  return task?.networks.some(({ nodeNetwork }) => nodeNetwork === "") ?? false;
}

/** The encryption of the overlays that do not have the option `encrypted`. */
export function swarmEncryption(cluster: Cluster | undefined): OverlayEncryption {
  if (!cluster || cluster.spec?.plainOverlays) return OverlayEncryption.OFF;
  return cluster.overlayEncryption;
}

export function encryptionOf({
  options,
  encryption,
}: Pick<OverlayNetwork, "options" | "encryption">): OverlayEncryption {
  return isEncrypted(options) ? OverlayEncryption.REQUIRED : encryption;
}

/** Empty unless `reported` is a WireGuard key. Nodes write the keys of others into their configuration, so nothing else may pass. */
export function wireguardKey(reported: string | undefined): string {
  return /^[A-Za-z\d+/]{42}[AEIMQUYcgkosw048]=$/.exec(reported ?? "")?.[0] ?? "";
}

/**
 * IP address at which other nodes reach the tasks of a node: the one that the node reports, otherwise the one from
 * which it connects to the managers. Empty for a node that has never connected.
 */
export function underlayOf({ description, status }: Node): string {
  return description?.networking?.address || status?.addr || "";
}

/** Whether the machine no longer has the address at which other nodes reach the node's tasks. */
export function hasLostUnderlay({ description }: Node): boolean {
  const { address, lostAddresses = [] } = description?.networking ?? {};
  return lostAddresses.some((lost) => lost.address === address);
}

export const MTU_OPTION = "com.docker.network.driver.mtu";

/**
 * Label of the networks that a node's container engine has for the cluster's overlays. Its value is the overlay's
 * id. The runtime sets it, and the HTTP API uses it to tell these networks from the engine's own.
 */
export const OVERLAY_LABEL = "skep.network.id";

/** The Docker Engine's bridge for outbound traffic of containers on overlays. The engine creates it if missing. */
export const GATEWAY_BRIDGE = "docker_gwbridge";
