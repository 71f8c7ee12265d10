import { STACK_LABEL } from "../../contract/api/labels.ts";
import { serverKeysOf } from "../../contract/database-files.ts";
import { blocksAround } from "../../lib/subnet.ts";
import { imagesOf } from "../../model/containers.ts";
import { portKey } from "../../model/endpoint.ts";
import { labelOf, nameOf, ownerOf } from "../../model/owner.ts";
import { databasesOf, databasesOfTask } from "../../model/data/database-servers.ts";
import { replicaKey, volumeKey } from "../../model/data/volume-copies.ts";
import {
  bindSourcesOf,
  parentsOf,
  presentPaths,
  writtenKeys,
} from "../../model/data/bind-sources.ts";
import { volumeSources } from "../../model/data/volume-mounts.ts";
import { configIds, networkIds, secretIds } from "../../model/workload.ts";
import {
  PublishMode,
  TaskState,
  type Config,
  type Extension,
  type Handover,
  type JoinToken,
  type Network,
  type NetworkAttachment,
  type Node,
  type KeptImage,
  type Directory,
  type DataOperation,
  type Proxy,
  type SiteCertificate,
  type Receiver,
  type Resource,
  type Secret,
  type Service,
  type Stack,
  type Task,
  type Volume,
  type VolumeCopy,
  type AccessToken,
  type RoleBinding,
  type StoreObject,
} from "../../proto/generated.ts";
import { isOnNode, isUnready } from "../../model/task-state.ts";
import { isBound } from "../../model/data/task-notes.ts";
import { machineGroupOf } from "../../model/data/linked-services.ts";
import { siteSecretIds, sitesOf, wildcardOf } from "../../model/sites.ts";
import { ownerInName, replicaInName } from "../../contract/image-volume.ts";
import { stackConfigOf } from "../../contract/stack-configs.ts";
import { hasUnrecordedSites } from "../../model/former-sites.ts";
import { hasImageFiles } from "../../model/data/image-data.ts";
import {
  hasImplicitVolumes,
  imageOwnerOf,
  imageReplicaOf,
} from "../../model/data/image-volumes.ts";
import { fileVolumeNamesOf } from "../../model/data/file-volumes.ts";

/** Every kind of object, by the name of its table. */
export type Objects = {
  [K in NonNullable<StoreObject["object"]>]: Extract<StoreObject, Record<K, unknown>>[K] & {
    readonly id: string;
  };
};

export type Kind = keyof Objects;

export interface IndexRule<T> {
  readonly keysOf: (object: T) => readonly string[];
  /**
   * Whether two states of an object certainly have the same keys. A quick check, since most changes do not affect
   * them.
   */
  readonly isSame: (before: T, after: T) => boolean;
}

/** The rules for one kind: how its objects are found, and what must be unique. */
export interface Schema<T> {
  /** The object's name. Names are compared without regard to case. */
  readonly nameOf: (object: T) => string;
  /** Whether no two objects of the kind may have the same name. */
  readonly uniqueName: boolean;
  readonly indexes: Readonly<Record<string, IndexRule<T>>>;
  /** Resources that only one object in the whole store may hold (decision 1). */
  readonly leases?: (object: T) => readonly string[];
  /** Resources that several objects may share, unless one of them holds an exclusive lease. */
  readonly sharedLeases?: (object: T) => readonly string[];
  /** `kind/id` of the objects that must exist as long as this one refers to them. */
  readonly references?: (object: T) => readonly string[];
}

const NONE: readonly string[] = [];
const isSameSpec = (a: { readonly spec: unknown }, b: { readonly spec: unknown }): boolean =>
  a.spec === b.spec;
const ofTeam = ({ teamId }: RoleBinding | AccessToken): readonly string[] =>
  teamId === "" ? NONE : [`team/${teamId}`];
const named = { nameOf, uniqueName: true, indexes: {} } as const;

/** By stack: the secrets or configs that were stored ahead of a deployment's transaction. */
const STAGED_BY_STACK: IndexRule<Secret | Config> = {
  keysOf: ({ isStaged, spec }) => (isStaged ? [labelOf(spec, STACK_LABEL)] : NONE),
  isSame: (a, b) => a.isStaged === b.isStaged && isSameSpec(a, b),
};

const awaitsData = (task: Task): boolean => task.nodeId === "" && isBound(task);

/** Key of a task's place: the slot of its service, or for global services the node. */
export function slotKey(task: Pick<Task, "serviceId" | "slot" | "nodeId">): string {
  return task.slot === 0 ? `${task.serviceId}/@${task.nodeId}` : `${task.serviceId}/${task.slot}`;
}

const address = (networkId: string, cidr: string): string =>
  `address/${networkId}/${cidr.slice(0, cidr.indexOf("/"))}`;

/**
 * Requested ports count before they are allocated. Otherwise two services with the same port could be created at
 * the same time.
 */
function portsOf(service: Service, mode: PublishMode): readonly string[] {
  const wanted = service.spec?.endpoint?.ports ?? [];
  const given = service.endpoint?.ports ?? [];
  if (wanted.length + given.length === 0) return NONE;
  // Most ports are in both lists.
  const leases = new Map<number, string>();
  for (const port of [...wanted, ...given])
    if (port.publishMode === mode && port.publishedPort !== 0 && !leases.has(portKey(port)))
      leases.set(portKey(port), `port/${port.protocol}/${port.publishedPort}`);
  return [...leases.values()];
}

/** Host ports, which several services may use, each on its own nodes. */
function hostPorts(service: Service): readonly string[] {
  return portsOf(service, PublishMode.HOST);
}

function serviceLeases(service: Service): readonly string[] {
  const ports = portsOf(service, PublishMode.INGRESS);
  const vips = (service.endpoint?.virtualIps ?? [])
    .flatMap(({ networkId, addr, ipv6, fixed }) =>
      [...new Set([addr, ipv6, ...fixed])].map((cidr) => ({ networkId, cidr })),
    )
    .filter(({ cidr }) => cidr !== "")
    .map(({ networkId, cidr }) => address(networkId, cidr));
  const sites = sitesOf(service.spec).map(({ name, path }) => `site/${name}${path}`);
  return [...ports, ...vips, ...sites];
}

/**
 * The attachments whose addresses the task holds. A task releases them when it has ended, or was told to end before
 * it had a node, since it will never start.
 */
export function heldNetworks({ networks, status, desiredState }: Task): Task["networks"] {
  if (networks.length === 0) return networks;
  const state = status?.state ?? TaskState.NEW;
  const isOver =
    state > TaskState.RUNNING || (state < TaskState.ASSIGNED && desiredState > TaskState.COMPLETE);
  return isOver ? NO_ATTACHMENTS : networks;
}

const NO_ATTACHMENTS: readonly NetworkAttachment[] = [];

function attachmentLeases(attachments: Task["networks"]): readonly string[] {
  if (attachments.length === 0) return NONE;
  return attachments.flatMap((a) => a.addresses.map((cidr) => address(a.networkId, cidr)));
}

/** Option of the overlay driver with the VXLAN ids, separated by commas, one for each IPv4 subnet. */
export const VXLAN_IDS = "com.docker.network.driver.overlay.vxlanid_list";

const subnetsOf = ({ ipam }: Network): readonly string[] =>
  (ipam?.configs ?? []).map(({ subnet }) => subnet);

/** The leases of a network: its VXLAN ids and subnets. */
function networkLeases(network: Network): readonly string[] {
  const list = network.driverState?.options[VXLAN_IDS] ?? "";
  const vnis = list === "" ? [] : list.split(",").map((vni) => `vni/${vni}`);
  return [...vnis, ...subnetsOf(network).flatMap((cidr) => subnetLeases(cidr).slice(-1))];
}

/** The enclosing blocks of a subnet. They are shared leases, so no network can lease such a block exclusively. */
function blocksOfNetwork(network: Network): readonly string[] {
  return subnetsOf(network).flatMap((cidr) => subnetLeases(cidr).slice(0, -1));
}

const subnetLeases = (cidr: string): readonly string[] =>
  blocksAround(cidr).map((block) => `subnet/${block}`);

const isSameService = (a: Task, b: Task): boolean => a.serviceId === b.serviceId;
const isRunning = ({ status }: Task): boolean => status?.state === TaskState.RUNNING;

const usesImageVolumes = (task: Task): boolean => hasImplicitVolumes(task) && isOnNode(task);

const hasSameClaims = (a: VolumeCopy, b: VolumeCopy): boolean => a.claims === b.claims;

/** The key of the services with a template in the name of a local volume. */
export const TEMPLATED_VOLUME = "{{";

function volumeNames(service: Service): readonly string[] {
  const sources = [...volumeSources(service.spec?.task), ...fileVolumeNamesOf(service)];
  return [...new Set(sources.map((name) => (name.includes("{{") ? TEMPLATED_VOLUME : name)))];
}

/** The schema of every kind. Snapshots contain the tables in this order. */
export const SCHEMAS = {
  cluster: named,
  node: {
    // Host names are not unique, and the spec's name is free text.
    nameOf: (node: Node) => node.description?.hostname ?? "",
    uniqueName: false,
    indexes: {
      bindSource: {
        keysOf: presentPaths,
        isSame: (a: Node, b: Node) => a.description === b.description,
      },
    },
    leases: (node: Node) => attachmentLeases(node.attachments),
  },
  network: { ...named, leases: networkLeases, sharedLeases: blocksOfNetwork },
  secret: { ...named, indexes: { staged: STAGED_BY_STACK } },
  config: {
    ...named,
    indexes: {
      staged: STAGED_BY_STACK,
      /** By stack: the configs in which releases before 0.6.0 kept its record. */
      stackRecord: {
        keysOf: (config: Config) => {
          const found = stackConfigOf(nameOf(config), config.spec?.annotations?.labels);
          return found ? [found.stack] : NONE;
        },
        isSame: isSameSpec,
      },
    },
  },
  volume: {
    ...named,
    indexes: {
      group: { keysOf: (volume: Volume) => [volume.spec?.group ?? ""], isSame: isSameSpec },
      driver: {
        keysOf: (volume: Volume) => [volume.spec?.driver?.name ?? ""],
        isSame: isSameSpec,
      },
      node: {
        keysOf: (volume: Volume) => volume.publishStatus.map(({ nodeId }) => nodeId),
        isSame: (a: Volume, b: Volume) => a.publishStatus === b.publishStatus,
      },
    },
    references: (volume: Volume) =>
      volume.spec?.secrets.map(({ secret }) => `secret/${secret}`) ?? NONE,
  },
  extension: {
    nameOf: (extension: Extension) => extension.annotations?.name ?? "",
    uniqueName: true,
    indexes: {},
  },
  resource: {
    nameOf: (resource: Resource) => resource.annotations?.name ?? "",
    uniqueName: true,
    indexes: {
      kind: {
        keysOf: (resource: Resource) => [resource.kind],
        isSame: (a: Resource, b: Resource) => a.kind === b.kind,
      },
    },
  },
  joinToken: {
    // Most join tokens have no name and are identified by their ids.
    nameOf: (token: JoinToken) => nameOf(token) || token.id,
    uniqueName: true,
    indexes: {
      digest: {
        keysOf: ({ digest }: JoinToken) => [Buffer.from(digest).toString("hex")],
        isSame: () => true,
      },
    },
  },
  receiver: { ...named, nameOf: (receiver: Receiver) => nameOf(receiver) || receiver.id },
  keptImage: { nameOf: ({ id }: KeptImage) => id, uniqueName: false, indexes: {} },
  directory: { nameOf: ({ id }: Directory) => id, uniqueName: false, indexes: {} },
  dataOperation: {
    nameOf: ({ subject }: DataOperation) => subject,
    uniqueName: false,
    indexes: {},
  },
  offsite: { nameOf: () => "off-site", uniqueName: false, indexes: {} },
  proxy: {
    nameOf: () => "proxy",
    uniqueName: true,
    indexes: {},
    references: ({ spec, serviceId }: Proxy) => (spec ? [`service/${serviceId}`] : NONE),
  },
  siteCertificate: { nameOf: ({ id }: SiteCertificate) => id, uniqueName: false, indexes: {} },
  stack: {
    nameOf: ({ id }: Stack) => id,
    uniqueName: false,
    indexes: {
      /** By ID: the stacks with removed sites whose protection 0.6.0 has stored only in the stack's record. */
      unrecordedSites: {
        keysOf: (stack: Stack) => (hasUnrecordedSites(stack) ? [stack.id] : NONE),
        isSame: (a: Stack, b: Stack) =>
          a.removed === b.removed && a.areSitesRecorded === b.areSitesRecorded,
      },
    },
  },
  handover: { nameOf: ({ id }: Handover) => id, uniqueName: false, indexes: {} },
  team: named,
  roleBinding: {
    nameOf: ({ spec }: RoleBinding) => `${spec?.grant?.team || "*"}/${spec?.subject}`,
    uniqueName: true,
    indexes: {
      subject: { keysOf: ({ spec }: RoleBinding) => [spec?.subject ?? ""], isSame: isSameSpec },
    },
    references: ofTeam,
  },
  identityProvider: { ...named, nameOf: () => "oidc" },
  accessToken: {
    nameOf: ({ spec }: AccessToken) => spec?.user ?? "",
    uniqueName: false,
    indexes: { digest: { keysOf: ({ digest }: AccessToken) => [digest], isSame: () => true } },
    references: ofTeam,
  },
  volumeCopy: {
    nameOf: (copy: VolumeCopy) => copy.name,
    uniqueName: false,
    indexes: {
      volume: { keysOf: (copy: VolumeCopy) => [volumeKey(copy)], isSame: () => true },
      node: { keysOf: (copy: VolumeCopy) => [copy.nodeId], isSame: () => true },
      /**
       * The volumes that only an image declares (image volumes), by the start of their names: `OWNER.SLOT`, where
       * `OWNER` is the service's name before any rename.
       */
      imageReplica: {
        keysOf: ({ name }: VolumeCopy) => [replicaInName(name)].filter(Boolean),
        isSame: () => true,
      },
      /** The current image volumes that have files, by `OWNER`. */
      filledImageOwner: {
        keysOf: (copy: VolumeCopy) => (hasImageFiles(copy) ? [ownerInName(copy.name)] : NONE),
        isSame: (a: VolumeCopy, b: VolumeCopy) => hasImageFiles(a) === hasImageFiles(b),
      },
      service: {
        keysOf: ({ claims }: VolumeCopy) => [...new Set(claims.map(({ service }) => service))],
        isSame: hasSameClaims,
      },
      replica: {
        keysOf: ({ claims }: VolumeCopy) => claims.map(replicaKey),
        isSame: hasSameClaims,
      },
    },
  },
  service: {
    ...named,
    indexes: {
      stack: {
        keysOf: ({ spec }: Service) => [labelOf(spec, STACK_LABEL)].filter(Boolean),
        isSame: isSameSpec,
      },
      team: { keysOf: ({ spec }: Service) => [ownerOf(spec)].filter(Boolean), isSame: isSameSpec },
      volume: { keysOf: volumeNames, isSame: isSameSpec },
      database: {
        keysOf: (service: Service) => serverKeysOf(databasesOf(service)),
        isSame: isSameSpec,
      },
      imageOwner: {
        keysOf: (service: Service) => [imageOwnerOf(service)].filter(Boolean),
        isSame: isSameSpec,
      },
      bindSource: { keysOf: bindSourcesOf, isSame: isSameSpec },
      site: {
        keysOf: ({ spec }: Service) => [...new Set(sitesOf(spec).map(({ name }) => name))],
        isSame: isSameSpec,
      },
      /** By the wildcard names (`*.example.com`) that its sites have, or that would cover their names. */
      siteWildcard: {
        keysOf: ({ spec }: Service) => [
          ...new Set(sitesOf(spec).map(({ name }) => wildcardOf(name))),
        ],
        isSame: isSameSpec,
      },
      machineGroup: {
        keysOf: (service: Service) => [machineGroupOf(service)].filter(Boolean),
        isSame: isSameSpec,
      },
      /** By each directory above its bind sources. */
      bindParent: {
        keysOf: (service: Service) => [...new Set(bindSourcesOf(service).flatMap(parentsOf))],
        isSame: isSameSpec,
      },
      secret: {
        keysOf: (service: Service) => secretIds(service.spec?.task ?? null),
        isSame: isSameSpec,
      },
      config: {
        keysOf: (service: Service) => configIds(service.spec?.task ?? null),
        isSame: isSameSpec,
      },
      network: {
        keysOf: (service: Service) => networkIds(service.spec?.task ?? null),
        isSame: isSameSpec,
      },
    },
    leases: serviceLeases,
    sharedLeases: hostPorts,
    references: (service: Service) => {
      const task = service.spec?.task ?? null;
      return [
        ...[...new Set([...secretIds(task), ...siteSecretIds(service.spec?.https)])].map(
          (id) => `secret/${id}`,
        ),
        ...configIds(task).map((id) => `config/${id}`),
        ...networkIds(task).map((id) => `network/${id}`),
      ];
    },
  },
  task: {
    nameOf: (task: Task) => task.annotations?.name ?? "",
    uniqueName: false,
    indexes: {
      service: {
        keysOf: (task: Task) => (task.serviceId ? [task.serviceId] : NONE),
        isSame: isSameService,
      },
      node: {
        keysOf: (task: Task) => (task.nodeId ? [task.nodeId] : NONE),
        isSame: (a: Task, b: Task) => a.nodeId === b.nodeId,
      },
      /** By service: the tasks last reported as running. */
      running: {
        keysOf: (task: Task) => (task.serviceId && isRunning(task) ? [task.serviceId] : NONE),
        isSame: (a: Task, b: Task) => isRunning(a) === isRunning(b) && isSameService(a, b),
      },
      /** The tasks that are on a node, by {@link writtenKeys}. */
      written: {
        keysOf: (task: Task) => (isOnNode(task) ? writtenKeys(task.spec) : NONE),
        isSame: (a: Task, b: Task) => isOnNode(a) === isOnNode(b) && isSameSpec(a, b),
      },
      /** The database servers that are on a node, by {@link serverKeysOf}. */
      database: {
        keysOf: (task: Task) => (isOnNode(task) ? serverKeysOf(databasesOfTask(task)) : NONE),
        isSame: (a: Task, b: Task) => isOnNode(a) === isOnNode(b) && isSameSpec(a, b),
      },
      /** The tasks that are on a node and have image volumes, by `OWNER.SLOT`. */
      imageReplica: {
        keysOf: (task: Task) => (usesImageVolumes(task) ? [imageReplicaOf(task)] : NONE),
        isSame: (a: Task, b: Task) => usesImageVolumes(a) === usesImageVolumes(b),
      },
      /** By service: the running tasks that are not ready. */
      unready: {
        keysOf: (task: Task) => (task.serviceId && isUnready(task) ? [task.serviceId] : NONE),
        isSame: (a: Task, b: Task) => isUnready(a) === isUnready(b) && isSameService(a, b),
      },
      /** By service: the tasks without a node that may run only on the one with their data. */
      bound: {
        keysOf: (task: Task) => (awaitsData(task) ? [task.serviceId] : NONE),
        isSame: (a: Task, b: Task) => awaitsData(a) === awaitsData(b) && isSameService(a, b),
      },
      slot: {
        keysOf: (task: Task) => (task.serviceId ? [slotKey(task)] : NONE),
        isSame: (a: Task, b: Task) =>
          a.slot === b.slot && isSameService(a, b) && (a.slot !== 0 || a.nodeId === b.nodeId),
      },
      image: { keysOf: (task: Task) => imagesOf(task.spec), isSame: isSameSpec },
      /** By the ids of their cluster volumes. */
      volume: {
        keysOf: ({ volumes }: Task) => (volumes.length === 0 ? NONE : volumes.map(({ id }) => id)),
        isSame: (a: Task, b: Task) => a.volumes === b.volumes,
      },
      secret: { keysOf: (task: Task) => secretIds(task.spec), isSame: isSameSpec },
      config: { keysOf: (task: Task) => configIds(task.spec), isSame: isSameSpec },
      network: {
        keysOf: ({ networks }: Task) =>
          networks.length === 0 ? NONE : networks.map(({ networkId }) => networkId),
        isSame: (a: Task, b: Task) => a.networks === b.networks,
      },
    },
    leases: (task: Task) => attachmentLeases(heldNetworks(task)),
  },
} as const satisfies { readonly [K in Kind]: Schema<Objects[K]> };

export type IndexName<K extends Kind> = keyof (typeof SCHEMAS)[K]["indexes"] & string;

export const KINDS = Object.keys(SCHEMAS) as readonly Kind[];

/** The message of a kind has the same name as the kind. */
export function messageOf(kind: Kind): Capitalize<Kind> {
  return (kind.charAt(0).toUpperCase() + kind.slice(1)) as Capitalize<Kind>;
}

/** The name of a kind in messages: `join token`. */
export function nounOf(kind: Kind): string {
  return kind.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}

export function eachKind<T>(of: (kind: Kind) => T): Readonly<Record<Kind, T>> {
  return Object.fromEntries(KINDS.map((kind) => [kind, of(kind)])) as Record<Kind, T>;
}
