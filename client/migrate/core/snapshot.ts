/** A snapshot of the swarm to migrate. Nodes and networks are referenced by name, because their ids change. */
import type { VolumeState } from "../../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { Driver, Ipam, Labels, NodeSpec, SwarmSpec } from "../../../contract/api/types.ts";

export type Product = "docker" | "skep";

export const PRODUCT_NAMES: Readonly<Record<Product, string>> = { docker: "Docker", skep: "Skep" };

export interface Snapshot {
  readonly cluster: ClusterSettings;
  /** The host name of the manager that it was read from. That one leaves last. */
  readonly lastManager: string;
  readonly nodes: readonly MovedNode[];
  readonly networks: readonly MovedNetwork[];
  readonly configs: readonly MovedFile[];
  readonly secrets: readonly MovedFile[];
  readonly services: readonly MovedService[];
  readonly containers: readonly AttachedContainer[];
  /** Names of the objects that only plugins of the swarm can serve. */
  readonly clusterVolumes: readonly string[];
  readonly pluginServices: readonly string[];
}

export interface ClusterSettings {
  readonly Spec: SwarmSpec;
  readonly DefaultAddrPool: readonly string[];
  readonly SubnetSize: number;
  readonly DataPathPort: number;
}

export interface MovedNode {
  readonly id: string;
  readonly hostname: string;
  readonly address: string;
  /** How it is reached: `[user@]host[:port]`. */
  readonly destination: string;
  readonly spec: NodeSpec;
  readonly state: string;
  readonly os: string;
}

/** The body of `POST /networks/create`. */
export interface MovedNetwork {
  readonly Name: string;
  readonly Driver: string;
  readonly Scope: "swarm";
  readonly Internal: boolean;
  readonly Attachable: boolean;
  readonly Ingress: boolean;
  readonly EnableIPv6: boolean;
  readonly Labels: Labels;
  readonly Options: Labels;
  readonly IPAM?: Ipam;
  readonly ConfigFrom?: { readonly Network: string };
}

/** A secret or config, without its content. */
export interface MovedFile {
  readonly id: string;
  readonly Name: string;
  readonly Labels: Labels;
  readonly Templating?: Driver | undefined;
  readonly Driver?: Driver | undefined;
}

export interface MovedService {
  readonly id: string;
  readonly name: string;
  /** With the names of networks, and the port numbers that the swarm has chosen. */
  readonly spec: ServiceSpec;
  readonly chosenPorts: readonly number[];
  /** The host name for each slot from 1 on; empty where none is known. */
  readonly slots: readonly string[];
  /** Whether the slots had other numbers, as they may after a service was scaled down. */
  readonly isRenumbered: boolean;
  /** The hosts of its running tasks, once for each. */
  readonly runningOn: readonly string[];
  /** For a job whose run has ended. */
  readonly completions?: number | undefined;
  readonly isUpdating: boolean;
  /** Paths at which its containers have anonymous volumes. */
  readonly anonymousVolumes: readonly string[];
  /** Each copy of its local volumes. @default none */
  readonly copies?: readonly VolumeCopy[];
}

export interface VolumeCopy {
  readonly volume: string;
  readonly hostname: string;
  /** As Skep has recorded it. Docker records nothing. */
  readonly state?: VolumeState;
}

/** A container outside services, on a network of the swarm. */
export interface AttachedContainer {
  readonly hostname: string;
  readonly id: string;
  readonly name: string;
  readonly network: string;
  /** `EndpointConfig` of `POST /networks/{id}/connect`. */
  readonly endpoint: object;
}

export function sourceOf(target: Product): Product {
  return target === "skep" ? "docker" : "skep";
}

/** The volumes and directories that a service writes to. A socket holds no data. */
export function dataOf({ TaskTemplate }: ServiceSpec): readonly string[] {
  return (TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap(({ Type, Source = "", ReadOnly }) => {
    const isWritten = (Type ?? "bind") === "bind" && !ReadOnly && !Source.endsWith(".sock");
    return Source !== "" && (isWritten || Type === "volume") ? Source : [];
  });
}

export function hasData({ spec }: MovedService): boolean {
  return dataOf(spec).length > 0;
}

/** The number of replicas; 0 in other modes. */
export function replicasOf({ Mode }: ServiceSpec): number {
  return Mode?.Replicated?.Replicas ?? 0;
}

/** Whether a constraint depends on the role of a node, which changes during a move. */
export function isAboutRole(constraint: string): boolean {
  return /^\s*node\.role\s*[=!]=/i.test(constraint);
}

export function constraintsOf({ TaskTemplate }: ServiceSpec): readonly string[] {
  return TaskTemplate.Placement?.Constraints ?? [];
}

/**
 * The host on which the new swarm is created. Both swarms need the same port on their managers, so it differs from the
 * last manager of the old one, if possible. It gets all secrets, so a manager is preferred.
 */
export function firstManagerOf({ nodes, lastManager }: Snapshot): string {
  const others = nodes.filter(({ hostname }) => hostname !== lastManager);
  const first = others.find(({ spec }) => spec.Role === "manager") ?? others[0];
  return first?.hostname ?? lastManager;
}
