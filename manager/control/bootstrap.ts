import { NODE_NETWORKS } from "../../contract/api/host-access.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { newId } from "../../lib/ids.ts";
import type { Random } from "../../lib/random.ts";
import { UNLOCK_KEY_BYTES } from "../../contract/unlock-key.ts";
import { noneNetwork } from "../../model/none-network.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeMembership,
  NodeRole,
  NodeState,
  OverlayEncryption,
  type Certificate,
  type ClusterSpec,
  type Network,
  type NodeAvailability,
  type RootCa,
} from "../../proto/generated.ts";
import type { Kind, Objects } from "../store/schema.ts";
import type { Transaction } from "../store/transaction.ts";
import { withClusterDefaults } from "./defaults.ts";
import { PREDEFINED_LABEL } from "../../contract/api/labels.ts";

/** The settings and the first node of a new cluster. */
export interface BootstrapOptions {
  /** The organisation named in every certificate; also used as the cluster's id. */
  readonly clusterId: string;
  /** The user's settings; zero values mean the defaults. */
  readonly spec: ClusterSpec | null;
  /** Includes key, certificate, hash and both join tokens. */
  readonly rootCa: RootCa;
  /** CIDR strings; empty means the default. */
  readonly defaultAddressPool: readonly string[];
  /** 0 means the default. */
  readonly subnetSize: number;
  /** 0 means the default. */
  readonly vxlanUdpPort: number;
  /** When the swarm's backup schedule starts to count. */
  readonly createdAtMs: number;
  /** The first manager. */
  readonly node: {
    readonly id: string;
    readonly certificate: Certificate;
    readonly availability: NodeAvailability;
    /** IP address at which other nodes reach it. */
    readonly addr: string;
  };
}

export type BootstrapObject = {
  readonly [K in Kind]: { readonly kind: K; readonly object: Objects[K] };
}[Kind];

function network(random: Random, name: string, fields: Partial<Network["spec"]>): BootstrapObject {
  const annotations = make("Annotations", { name });
  const spec = make("NetworkSpec", { annotations, ...fields });
  return { kind: "network", object: make("Network", { id: newId(random), spec }) };
}

function predefined(random: Random, name: string): BootstrapObject {
  const annotations = make("Annotations", { name, labels: { [PREDEFINED_LABEL]: "true" } });
  return network(random, name, { annotations, driver: make("Driver", { name }) });
}

/**
 * The initial objects of a new cluster: its settings, its first node, the ingress network and the predefined
 * networks. Pure except for the random ids.
 */
export function bootstrapObjects(
  options: BootstrapOptions,
  random: Random,
): readonly BootstrapObject[] {
  const spec = withClusterDefaults(options.spec);
  const vxlanUdpPort = options.vxlanUdpPort || DEFAULTS.dataPathPort;
  const cluster = make("Cluster", {
    id: options.clusterId,
    spec,
    rootCa: options.rootCa,
    unlockKey: spec.encryption?.autoLockManagers
      ? random.bytes(UNLOCK_KEY_BYTES)
      : new Uint8Array(0),
    defaultAddressPool: options.defaultAddressPool,
    subnetSize: options.subnetSize || DEFAULTS.subnetBits,
    vxlanUdpPort,
    backupScheduleSetAtMs: options.createdAtMs,
    overlayEncryption: OverlayEncryption.REQUIRED,
  });
  const { id, certificate, availability, addr } = options.node;
  const node = make("Node", {
    id,
    spec: make("NodeSpec", {
      annotations: make("Annotations"),
      desiredRole: NodeRole.MANAGER,
      membership: NodeMembership.ACCEPTED,
      availability,
    }),
    role: NodeRole.MANAGER,
    certificate,
    status: make("NodeStatus", { state: NodeState.UNKNOWN, addr }),
    vxlanUdpPort,
  });
  return [
    { kind: "cluster", object: cluster },
    { kind: "node", object: node },
    network(random, "ingress", { ingress: true, driver: make("Driver", { name: "overlay" }) }),
    ...NODE_NETWORKS.map((name) => predefined(random, name)),
    { kind: "network", object: noneNetwork(options.clusterId) },
  ];
}

export function createObjects(tx: Transaction, objects: readonly BootstrapObject[]): void {
  for (const { kind, object } of objects) tx.create(kind, object);
}
