// Printed from proto/*.proto by `npm run codegen`. Do not edit.
import type { Call } from "./call.ts";
import { method, type RpcService } from "./method.ts";

export const TokenPurpose = {
  PROGRAM: 0,
  INVITATION: 1,
  LOGIN: 2,
  SESSION: 3,
  CERTIFICATE: 450,
} as const;
export type TokenPurpose = (typeof TokenPurpose)[keyof typeof TokenPurpose];

/** The state of a task. Observed states only increase; the gaps leave room for new ones. */
export const TaskState = {
  NEW: 0,
  PENDING: 64,
  ASSIGNED: 192,
  ACCEPTED: 256,
  PREPARING: 320,
  READY: 384,
  STARTING: 448,
  RUNNING: 512,
  COMPLETE: 576,
  SHUTDOWN: 640,
  FAILED: 704,
  REJECTED: 768,
  REMOVE: 800,
  ORPHANED: 832,
} as const;
export type TaskState = (typeof TaskState)[keyof typeof TaskState];

export const NodeRole = {
  WORKER: 0,
  MANAGER: 1,
} as const;
export type NodeRole = (typeof NodeRole)[keyof typeof NodeRole];

export const NodeMembership = {
  PENDING: 0,
  ACCEPTED: 1,
} as const;
export type NodeMembership = (typeof NodeMembership)[keyof typeof NodeMembership];

export const NodeAvailability = {
  ACTIVE: 0,
  PAUSE: 1,
  DRAIN: 2,
} as const;
export type NodeAvailability = (typeof NodeAvailability)[keyof typeof NodeAvailability];

export const NodeState = {
  UNKNOWN: 0,
  DOWN: 1,
  READY: 2,
  DISCONNECTED: 3,
} as const;
export type NodeState = (typeof NodeState)[keyof typeof NodeState];

export const IssuanceState = {
  UNKNOWN: 0,
  RENEW: 1,
  PENDING: 2,
  ISSUED: 3,
  FAILED: 4,
  ROTATE: 5,
} as const;
export type IssuanceState = (typeof IssuanceState)[keyof typeof IssuanceState];

/** How the scheduler ranks suitable nodes. DEFAULT uses the cluster's setting, whose own default is SPREAD. */
export const PlacementStrategy = {
  DEFAULT: 0,
  SPREAD: 1,
  BINPACK: 2,
  RANDOM: 3,
} as const;
export type PlacementStrategy = (typeof PlacementStrategy)[keyof typeof PlacementStrategy];

export const PortProtocol = {
  TCP: 0,
  UDP: 1,
  SCTP: 2,
} as const;
export type PortProtocol = (typeof PortProtocol)[keyof typeof PortProtocol];

export const PublishMode = {
  INGRESS: 0,
  HOST: 1,
} as const;
export type PublishMode = (typeof PublishMode)[keyof typeof PublishMode];

/** Why a task has ended although its program is not at fault. */
export const Interruption = {
  NONE: 0,
  NODE: 1,
  STALLED: 2,
} as const;
export type Interruption = (typeof Interruption)[keyof typeof Interruption];

/** Whether the traffic of tasks between nodes goes through WireGuard. */
export const OverlayEncryption = {
  OFF: 0,
  SWITCHING: 1,
  REQUIRED: 2,
} as const;
export type OverlayEncryption = (typeof OverlayEncryption)[keyof typeof OverlayEncryption];

/** The flag that gave a node an address. */
export const AddressUse = {
  ADVERTISE: 0,
  DATA_PATH: 1,
  LISTEN: 2,
} as const;
export type AddressUse = (typeof AddressUse)[keyof typeof AddressUse];

export const BindSourceState = {
  MISSING: 0,
  EMPTY: 1,
  FILLED: 2,
  SPECIAL: 3,
} as const;
export type BindSourceState = (typeof BindSourceState)[keyof typeof BindSourceState];

/** Why swarmd is about to exit. */
export const Departure = {
  NONE: 0,
  RESTART: 1,
  SHUTDOWN: 2,
  LEAVE: 3,
} as const;
export type Departure = (typeof Departure)[keyof typeof Departure];

export const Reachability = {
  UNKNOWN: 0,
  UNREACHABLE: 1,
  REACHABLE: 2,
} as const;
export type Reachability = (typeof Reachability)[keyof typeof Reachability];

/** Required freshness of a read. LOCAL answers from this manager's current state. LINEARIZABLE first waits until the state contains everything that was committed at the time of the call. RECENT also waits, but only for a moment, and then answers in any case. */
export const ReadConsistency = {
  LOCAL: 0,
  LINEARIZABLE: 1,
  RECENT: 2,
} as const;
export type ReadConsistency = (typeof ReadConsistency)[keyof typeof ReadConsistency];

export const UpdateServiceRequestRollback = {
  NONE: 0,
  PREVIOUS: 1,
} as const;
export type UpdateServiceRequestRollback = (typeof UpdateServiceRequestRollback)[keyof typeof UpdateServiceRequestRollback];

export const SteerUpdateRequestAction = {
  CONTINUE: 0,
  PAUSE: 1,
  ABORT: 2,
} as const;
export type SteerUpdateRequestAction = (typeof SteerUpdateRequestAction)[keyof typeof SteerUpdateRequestAction];

export const TaskMoveStatePhase = {
  WAITING: 0,
  STARTING: 1,
  DONE: 2,
  GIVEN_UP: 3,
} as const;
export type TaskMoveStatePhase = (typeof TaskMoveStatePhase)[keyof typeof TaskMoveStatePhase];

export const GateReportVerdict = {
  UNKNOWN: 0,
  OPEN: 1,
  CLOSED: 2,
} as const;
export type GateReportVerdict = (typeof GateReportVerdict)[keyof typeof GateReportVerdict];

export const UpdateStatusState = {
  UNKNOWN: 0,
  UPDATING: 1,
  PAUSED: 2,
  COMPLETED: 3,
  ROLLBACK_STARTED: 4,
  ROLLBACK_PAUSED: 5,
  ROLLBACK_COMPLETED: 6,
} as const;
export type UpdateStatusState = (typeof UpdateStatusState)[keyof typeof UpdateStatusState];

export const UpdateStatusObstacle = {
  NONE: 0,
  DEPENDENCY: 1,
  INIT_STEP: 2,
} as const;
export type UpdateStatusObstacle = (typeof UpdateStatusObstacle)[keyof typeof UpdateStatusObstacle];

export const DataOperationPhase = {
  WAITING: 0,
  RUNNING: 1,
  SUCCEEDED: 2,
  FAILED: 3,
} as const;
export type DataOperationPhase = (typeof DataOperationPhase)[keyof typeof DataOperationPhase];

export const VolumeUse = {
  NONE: 0,
  ASSIGNED: 1,
  STARTED: 2,
  ENDED: 3,
} as const;
export type VolumeUse = (typeof VolumeUse)[keyof typeof VolumeUse];

export const ImageVolumeUse = {
  UNSPECIFIED: 0,
  KEPT: 1,
  ANONYMOUS: 2,
} as const;
export type ImageVolumeUse = (typeof ImageVolumeUse)[keyof typeof ImageVolumeUse];

export const VolumeWait = {
  NONE: 0,
  UNCLEAR: 1,
  LOST: 2,
  SHARED: 3,
  SPLIT: 4,
  UNCONFIRMED: 5,
} as const;
export type VolumeWait = (typeof VolumeWait)[keyof typeof VolumeWait];

export const VolumeCopyState = {
  CURRENT: 0,
  SUPERSEDED: 1,
  LEFT_BEHIND: 2,
  INCOMING: 3,
} as const;
export type VolumeCopyState = (typeof VolumeCopyState)[keyof typeof VolumeCopyState];

export const VolumePublishStatusState = {
  PENDING_PUBLISH: 0,
  PUBLISHED: 1,
  PENDING_NODE_UNPUBLISH: 2,
  PENDING_UNPUBLISH: 3,
} as const;
export type VolumePublishStatusState = (typeof VolumePublishStatusState)[keyof typeof VolumePublishStatusState];

export const MountType = {
  BIND: 0,
  VOLUME: 1,
  TMPFS: 2,
  NPIPE: 3,
  CLUSTER: 4,
} as const;
export type MountType = (typeof MountType)[keyof typeof MountType];

export const ContainerSpecSidecarStop = {
  AUTO: 0,
  BEFORE: 1,
  AFTER: 2,
} as const;
export type ContainerSpecSidecarStop = (typeof ContainerSpecSidecarStop)[keyof typeof ContainerSpecSidecarStop];

export const RestartPolicyCondition = {
  NONE: 0,
  ON_FAILURE: 1,
  ANY: 2,
} as const;
export type RestartPolicyCondition = (typeof RestartPolicyCondition)[keyof typeof RestartPolicyCondition];

export const UpdateConfigFailureAction = {
  PAUSE: 0,
  CONTINUE: 1,
  ROLLBACK: 2,
} as const;
export type UpdateConfigFailureAction = (typeof UpdateConfigFailureAction)[keyof typeof UpdateConfigFailureAction];

export const UpdateConfigOrder = {
  STOP_FIRST: 0,
  START_FIRST: 1,
} as const;
export type UpdateConfigOrder = (typeof UpdateConfigOrder)[keyof typeof UpdateConfigOrder];

export const MetricGateComparison = {
  LESS: 0,
  AT_MOST: 1,
  GREATER: 2,
  AT_LEAST: 3,
} as const;
export type MetricGateComparison = (typeof MetricGateComparison)[keyof typeof MetricGateComparison];

export const EndpointSpecMode = {
  VIP: 0,
  DNSRR: 1,
} as const;
export type EndpointSpecMode = (typeof EndpointSpecMode)[keyof typeof EndpointSpecMode];

export const ClientPolicyExternalPolicy = {
  CLUSTER: 0,
  LOCAL: 1,
} as const;
export type ClientPolicyExternalPolicy = (typeof ClientPolicyExternalPolicy)[keyof typeof ClientPolicyExternalPolicy];

export const ClientPolicyProxyProtocol = {
  NONE: 0,
  V1: 1,
  V2: 2,
} as const;
export type ClientPolicyProxyProtocol = (typeof ClientPolicyProxyProtocol)[keyof typeof ClientPolicyProxyProtocol];

export const ClientPolicySessionAffinity = {
  NONE: 0,
  CLIENT_ADDRESS: 1,
} as const;
export type ClientPolicySessionAffinity = (typeof ClientPolicySessionAffinity)[keyof typeof ClientPolicySessionAffinity];

export const ScheduleConcurrency = {
  ALLOW: 0,
  FORBID: 1,
  REPLACE: 2,
} as const;
export type ScheduleConcurrency = (typeof ScheduleConcurrency)[keyof typeof ScheduleConcurrency];

export const ServiceDependencyCondition = {
  STARTED: 0,
  HEALTHY: 1,
  COMPLETED: 2,
} as const;
export type ServiceDependencyCondition = (typeof ServiceDependencyCondition)[keyof typeof ServiceDependencyCondition];

export const HttpsProtocol = {
  HTTP: 0,
  H2C: 1,
  GRPC: 2,
  HTTPS: 3,
} as const;
export type HttpsProtocol = (typeof HttpsProtocol)[keyof typeof HttpsProtocol];

export const HttpsAffinity = {
  NONE: 0,
  COOKIE: 1,
} as const;
export type HttpsAffinity = (typeof HttpsAffinity)[keyof typeof HttpsAffinity];

/** What a replica does when it cannot run on the node with its local volumes. */
export const VolumePolicy = {
  UNSET: 0,
  WAIT: 1,
} as const;
export type VolumePolicy = (typeof VolumePolicy)[keyof typeof VolumePolicy];

export const VolumeAccessModeScope = {
  SINGLE_NODE: 0,
  MULTI_NODE: 1,
} as const;
export type VolumeAccessModeScope = (typeof VolumeAccessModeScope)[keyof typeof VolumeAccessModeScope];

export const VolumeAccessModeSharing = {
  NONE: 0,
  READ_ONLY: 1,
  ONE_WRITER: 2,
  ALL: 3,
} as const;
export type VolumeAccessModeSharing = (typeof VolumeAccessModeSharing)[keyof typeof VolumeAccessModeSharing];

export const ChangeKind = {
  UNSPECIFIED: 0,
  CREATE: 1,
  UPDATE: 2,
  REMOVE: 3,
} as const;
export type ChangeKind = (typeof ChangeKind)[keyof typeof ChangeKind];

/** Why a copy of a volume needs a user's attention. */
export const VolumeTrouble = {
  NONE: 0,
  LEFT: 1,
  UNCLEAR: 2,
  DELETED: 3,
  NODE_REMOVED: 4,
  DIVIDED: 5,
} as const;
export type VolumeTrouble = (typeof VolumeTrouble)[keyof typeof VolumeTrouble];

/** Whether `swarm volume prune` removes a copy of a volume. */
export const PruneClass = {
  KEPT: 0,
  OUTDATED: 1,
  UNUSED: 2,
} as const;
export type PruneClass = (typeof PruneClass)[keyof typeof PruneClass];

/** What a restore of single files does if the volume has another version of one. */
export const ExistingFiles = {
  REFUSE: 0,
  SKIP: 1,
  REPLACE: 2,
} as const;
export type ExistingFiles = (typeof ExistingFiles)[keyof typeof ExistingFiles];

export const VolumeWorkStep = {
  PREPARE: 0,
  SEND: 1,
  RECEIVE: 2,
  COMPARE: 3,
  REPAIR: 4,
  EXPORT: 5,
  IMPORT: 6,
  COMMIT: 7,
  DISCARD: 8,
  REMOVE: 9,
  FINGERPRINT: 660,
  MARK: 1040,
  SEND_TREE: 1041,
  MERGE: 1160,
  PUT_BACK: 1270,
} as const;
export type VolumeWorkStep = (typeof VolumeWorkStep)[keyof typeof VolumeWorkStep];

export const BackupFileWorkStep = {
  LIST: 0,
  CHECK_ROOM: 1,
  WRITE: 2,
  READ: 3,
  REMOVE: 4,
  WRITE_DRAFT: 5,
  FINISH_DRAFT: 6,
  DISCARD_DRAFTS: 7,
  BEGIN_TREE: 1040,
  RECEIVE_TREE: 1041,
  FINISH_TREE: 1042,
  DISCARD_TREE: 1043,
  SEND_TREE: 1044,
  LIST_FILES: 1160,
  READ_FILES: 1161,
  COPY_TREE_OFFSITE: 1140,
} as const;
export type BackupFileWorkStep = (typeof BackupFileWorkStep)[keyof typeof BackupFileWorkStep];

export const AssignmentChangeAction = {
  UPDATE: 0,
  REMOVE: 1,
} as const;
export type AssignmentChangeAction = (typeof AssignmentChangeAction)[keyof typeof AssignmentChangeAction];

export const AssignmentsMessageType = {
  COMPLETE: 0,
  INCREMENTAL: 1,
  RESUMED: 2,
} as const;
export type AssignmentsMessageType = (typeof AssignmentsMessageType)[keyof typeof AssignmentsMessageType];

export const LogStream = {
  UNKNOWN: 0,
  STDOUT: 1,
  STDERR: 2,
} as const;
export type LogStream = (typeof LogStream)[keyof typeof LogStream];

/** FINDING_LEVEL_MENDED is a fault that the node has just repaired. */
export const FindingLevel = {
  BROKEN: 0,
  WARNING: 1,
  MENDED: 2,
} as const;
export type FindingLevel = (typeof FindingLevel)[keyof typeof FindingLevel];

export const StreamFrameKind = {
  MESSAGE: 0,
  PART: 1,
  OPEN: 2,
  END: 3,
  CREDIT: 4,
} as const;
export type StreamFrameKind = (typeof StreamFrameKind)[keyof typeof StreamFrameKind];

export const RaftEntryType = {
  NORMAL: 0,
  CONF_CHANGE: 1,
} as const;
export type RaftEntryType = (typeof RaftEntryType)[keyof typeof RaftEntryType];

export const RaftMessageType = {
  UNSPECIFIED: 0,
  PROP: 1,
  APP: 2,
  APP_RESP: 3,
  VOTE: 4,
  VOTE_RESP: 5,
  PRE_VOTE: 6,
  PRE_VOTE_RESP: 7,
  SNAP: 8,
  HEARTBEAT: 9,
  HEARTBEAT_RESP: 10,
  TRANSFER_LEADER: 11,
  TIMEOUT_NOW: 12,
  READ_INDEX: 13,
  READ_INDEX_RESP: 14,
} as const;
export type RaftMessageType = (typeof RaftMessageType)[keyof typeof RaftMessageType];

export const OffersMessageType = {
  COMPLETE: 0,
  INCREMENTAL: 1,
} as const;
export type OffersMessageType = (typeof OffersMessageType)[keyof typeof OffersMessageType];

export const PlacementResultOutcome = {
  PLACED: 0,
  UNFIT: 1,
  NOT_PENDING: 2,
  NOT_YOURS: 3,
  WRONG_NODE: 4,
} as const;
export type PlacementResultOutcome = (typeof PlacementResultOutcome)[keyof typeof PlacementResultOutcome];

export const CsiPluginCapabilityServiceType = {
  UNKNOWN: 0,
  CONTROLLER_SERVICE: 1,
  VOLUME_ACCESSIBILITY_CONSTRAINTS: 2,
} as const;
export type CsiPluginCapabilityServiceType = (typeof CsiPluginCapabilityServiceType)[keyof typeof CsiPluginCapabilityServiceType];

export const CsiVolumeCapabilityAccessModeMode = {
  UNKNOWN: 0,
  SINGLE_NODE_WRITER: 1,
  SINGLE_NODE_READER_ONLY: 2,
  MULTI_NODE_READER_ONLY: 3,
  MULTI_NODE_SINGLE_WRITER: 4,
  MULTI_NODE_MULTI_WRITER: 5,
  SINGLE_NODE_SINGLE_WRITER: 6,
  SINGLE_NODE_MULTI_WRITER: 7,
} as const;
export type CsiVolumeCapabilityAccessModeMode = (typeof CsiVolumeCapabilityAccessModeMode)[keyof typeof CsiVolumeCapabilityAccessModeMode];

export const CsiControllerServiceCapabilityRpcType = {
  UNKNOWN: 0,
  CREATE_DELETE_VOLUME: 1,
  PUBLISH_UNPUBLISH_VOLUME: 2,
  PUBLISH_READONLY: 8,
  SINGLE_NODE_MULTI_WRITER: 13,
} as const;
export type CsiControllerServiceCapabilityRpcType = (typeof CsiControllerServiceCapabilityRpcType)[keyof typeof CsiControllerServiceCapabilityRpcType];

export const CsiNodeServiceCapabilityRpcType = {
  UNKNOWN: 0,
  STAGE_UNSTAGE_VOLUME: 1,
  SINGLE_NODE_MULTI_WRITER: 5,
} as const;
export type CsiNodeServiceCapabilityRpcType = (typeof CsiNodeServiceCapabilityRpcType)[keyof typeof CsiNodeServiceCapabilityRpcType];

export interface ResourceAmount {
  /** cpus (in nano-CPUs), memory (in bytes), tasks or ports. */
  readonly resource: string;
  readonly amount: number;
}

export interface TeamSpec {
  readonly annotations: Annotations | null;
  /** A resource that is not listed has no limit. */
  readonly quota: readonly ResourceAmount[];
  /** Where its receivers may be: normalised URLs that end with a slash. */
  readonly notifyAddresses: readonly string[];
  /** The names that its sites may have. `*.example.com` stands for all names below that one. */
  readonly domains: readonly string[];
}

/** It owns the objects that have its name in the label `skep.team`. */
export interface Team {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: TeamSpec | null;
  /** Counts the changes that took more of its quota (manager/store/quota.ts). */
  readonly charges: number;
  /** The short ids of the images that it has uploaded, the newest first. Written by manager/images. */
  readonly images: readonly string[];
}

/** A role in one team, or in the whole swarm. */
export interface RoleGrant {
  /** viewer, operator or admin. A team has no admins. */
  readonly role: string;
  /** The team's name; empty = the whole swarm. */
  readonly team: string;
}

export interface RoleBindingSpec {
  /** `user:NAME` or `group:NAME`. */
  readonly subject: string;
  readonly grant: RoleGrant | null;
}

export interface RoleBinding {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: RoleBindingSpec | null;
  /** Empty for a role in the whole swarm. */
  readonly teamId: string;
}

export interface AccessTokenSpec {
  readonly purpose: TokenPurpose;
  /** The holder's name in the record of changes. */
  readonly user: string;
  /** As the identity provider reported them at the login. */
  readonly groups: readonly string[];
  /** The token's only role. Null = the roles that are bound to its user and groups at the time of each request. */
  readonly grant: RoleGrant | null;
  /** The token that was presented to get this one. This one ends with it. */
  readonly parentId: string;
  /** The identity provider that has authenticated the user. The token ends with it. */
  readonly providerId: string;
  /** For a user who is named by their subject: `user`, and their unverified name in parentheses. It decides nothing. */
  readonly displayName: string;
}

/** The admin who has created a program's token, and so has seen its secret. */
export interface TokenCreator {
  readonly user: string;
  /** Whether their role came from a role binding, and not from a node's socket or access file. The token ends with that role. */
  readonly hasBinding: boolean;
}

export interface AccessToken {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: AccessTokenSpec | null;
  /** Identifies the credential, and does not reveal it (api/access/tokens.ts). The control API returns it empty. */
  readonly digest: string;
  readonly expiresAtMs: number;
  /** The team of its grant, if any. */
  readonly teamId: string;
  /** Of a program's token, and of those derived from it. Null if a manager with 0.6.0 was in the swarm at its creation. */
  readonly creator: TokenCreator | null;
}

/** The Raft index of the entry that last changed an object. Compared for equality only. */
export interface Version {
  readonly index: number;
}

export interface Meta {
  readonly version: Version | null;
  readonly createdAtMs: number;
  readonly updatedAtMs: number;
}

export interface Annotations {
  readonly name: string;
  readonly labels: { readonly [key: string]: string };
}

/** A boolean that may be absent. */
export interface OptionalBool {
  readonly value: boolean;
}

/** An integer that may be absent. */
export interface OptionalInt64 {
  readonly value: number;
}

export interface Platform {
  readonly architecture: string;
  readonly os: string;
}

/** A discrete or named resource of a kind defined by the operator (GPU, FPGA …). */
export type GenericResource = {

} & ({ readonly resource: "named"; readonly named: GenericResourceNamed } | { readonly resource: "discrete"; readonly discrete: GenericResourceDiscrete } | { readonly resource?: undefined });

export interface GenericResourceNamed {
  readonly kind: string;
  readonly value: string;
}

export interface GenericResourceDiscrete {
  readonly kind: string;
  readonly value: number;
}

export interface Resources {
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  readonly generic: readonly GenericResource[];
  readonly pids: number;
}

export interface ResourceRequirements {
  readonly limits: Resources | null;
  readonly reservations: Resources | null;
  readonly swapBytes: OptionalInt64 | null;
  readonly memorySwappiness: OptionalInt64 | null;
}

/** The limits of a process that an operator has specified (model/confinement.ts). */
export interface Confinement {
  /** The accounts of the node that it may have, besides nobody. */
  readonly accounts: readonly string[];
}

export interface Driver {
  readonly name: string;
  readonly options: { readonly [key: string]: string };
}

export interface PortConfig {
  readonly name: string;
  readonly protocol: PortProtocol;
  readonly targetPort: number;
  readonly publishedPort: number;
  readonly publishMode: PublishMode;
  /** Where a node publishes the port: IP addresses, subnets and names of interfaces, which each node matches to its own addresses. Empty = on all. */
  readonly hostAddresses: readonly string[];
}

export interface ContainerStatus {
  readonly containerId: string;
  readonly pid: number;
  readonly exitCode: number;
  /** For a container that joined a network: its current name, then its aliases there and its host name. */
  readonly names: readonly string[];
  /** For a container that joined a network: it is not running, or does not exist yet. */
  readonly stopped: boolean;
  /** Volumes of the task that were created with another driver or other options than its spec has. */
  readonly outdatedVolumes: readonly string[];
  /** The container was paused with `docker pause`. */
  readonly paused: boolean;
  /** Why the running or starting task must get no new connections; empty = it is ready. */
  readonly notReady: string;
  /** Its init steps and sidecars that have been started. */
  readonly extras: readonly ExtraContainerStatus[];
  /** The names under which the node keeps the anonymous volumes of its containers: those of their images, and of its spec. */
  readonly imageVolumes: readonly string[];
  /** Those of `image_volumes` that have files. The status of an ended task says what was there after it had stopped. */
  readonly filledImageVolumes: readonly string[];
  /** The targets of writable secrets that were changed on this node, but are in no volume. `image_volumes` also names those volumes. */
  readonly changedFiles: readonly string[];
  /** The names of the files and volumes on this node with changes to a writable secret that the task does not have. */
  readonly setAsideFiles: readonly string[];
}

export interface ExtraContainerStatus {
  readonly name: string;
  readonly containerId: string;
  /** STARTING, RUNNING, COMPLETE, SHUTDOWN or FAILED. */
  readonly state: TaskState;
  /** Of its last run that has ended. */
  readonly exitCode: number;
  readonly restarts: number;
  /** Why a sidecar that is not essential does not work; empty if it does. */
  readonly err: string;
}

export interface TaskStatus {
  readonly timestampMs: number;
  readonly state: TaskState;
  readonly message: string;
  /** Why the task is not in its desired state; empty when it is. */
  readonly err: string;
  readonly container: ContainerStatus | null;
  readonly ports: readonly PortConfig[];
  /** Node id of the manager that recorded the status, and the time. */
  readonly appliedBy: string;
  readonly appliedAtMs: number;
  /** For a pending task: the scheduler's filter that refuses most nodes. */
  readonly refusingFilter: string;
  readonly interruption: Interruption;
  /** The runtime has refused to start the task, so its program has not run. */
  readonly neverRan: boolean;
  /** For a starting task, instead of `container`, which would count as proof that it may have written to its volumes. */
  readonly createdContainerId: string;
}

export interface EngineDescription {
  readonly engineVersion: string;
  readonly labels: { readonly [key: string]: string };
  readonly plugins: readonly EngineDescriptionPlugin[];
}

export interface EngineDescriptionPlugin {
  readonly type: string;
  readonly name: string;
}

export interface NodeTlsInfo {
  /** PEM of the root the node trusts. */
  readonly trustRoot: string;
  readonly certIssuerSubject: Uint8Array;
  readonly certIssuerPublicKey: Uint8Array;
}

export interface CsiNodeInfo {
  readonly pluginName: string;
  readonly nodeId: string;
  readonly maxVolumesPerNode: number;
  readonly accessibleTopology: { readonly [key: string]: string };
}

/** An address range that is in use on a node, and its user: `eth0`, `docker network bridge`. */
export interface UsedSubnet {
  readonly subnet: string;
  readonly user: string;
}

/** A node's capabilities for the cluster's networks. */
export interface NodeNetworking {
  /** Whether its tasks can join overlays. */
  readonly overlays: boolean;
  /** Human-readable reason why they cannot. */
  readonly lacks: string;
  /** Address ranges in use other than the overlays themselves. */
  readonly usedSubnets: readonly UsedSubnet[];
  /** IP address at which other nodes reach its tasks. Empty = the one from which it connects to the managers. */
  readonly address: string;
  /** The first hundred published ports that clients cannot reach as intended. */
  readonly portTroubles: readonly PortTrouble[];
  /** Its tasks can have IPv6 addresses on overlays. */
  readonly ipv6: boolean;
  /** Some of the nodes that do not answer this one on an overlay, although they should. By node id. */
  readonly silentPeers: readonly SilentPeer[];
  /** MTU of the interface with this address, in bytes; 0 = unknown. */
  readonly mtu: number;
  /** Whether it has a `wireguard_key`. A leader of 0.6.0 places tasks by this field. */
  readonly encryption: boolean;
  /** Human-readable reason why it has none. */
  readonly lacksEncryption: string;
  /** Its public key, in base64. Nodes of 0.6.0 report a UUID here, which their leader passes on to the nodes of an encrypted overlay. So upgraded nodes get each other's keys from such a leader too. */
  readonly wireguardKey: string;
  /** Only nodes of 0.6.0 set this. */
  readonly relayed: boolean;
  /** The first twenty nodes that are not down, and to which it sends overlay traffic unencrypted. */
  readonly plainPeers: readonly string[];
  /** Addresses that the node needs, and that its machine no longer has. */
  readonly lostAddresses: readonly LostAddress[];
  /** Null if it cannot read the rules of its host. */
  readonly firewall: HostFirewall | null;
}

/** Which ports a host's firewall closes, as far as its rules show. See contract/host-firewall.ts. */
export interface HostFirewall {
  /** `ufw`, `firewalld`, `iptables` or `nftables`; empty if no rule closes a port. */
  readonly name: string;
  /** The first rule for a port decides. A port without one is not known to be closed. */
  readonly rules: readonly FirewallRule[];
  /** The ports that are not accepted for every client, as rules that drop them. */
  readonly doubts: readonly FirewallRule[];
}

export interface FirewallRule {
  readonly allows: boolean;
  /** Empty for all protocols. */
  readonly protocol: string;
  readonly firstPort: number;
  readonly lastPort: number;
}

/** An address of a node that its machine had, and no longer has. */
export interface LostAddress {
  readonly use: AddressUse;
  readonly address: string;
  /** The interface that had it. */
  readonly device: string;
  /** The address or interface that can replace it; empty if there is no obvious one. */
  readonly successor: string;
}

/** A node that does not answer another one. */
export interface SilentPeer {
  readonly nodeId: string;
  /** Its own packets arrive, so only those that are sent to it are lost. */
  readonly heard: boolean;
}

/** Why a published port does not work on a node. */
export interface PortTrouble {
  /** As `8080/tcp`. */
  readonly port: string;
  /** Human-readable. */
  readonly reason: string;
}

/** A problem of a node, or something that it cannot check. The condition does not change while its cause lasts. */
export interface NodeCondition {
  /** `type` and `reason` are listed in contract/node-conditions.ts. */
  readonly type: string;
  readonly reason: string;
  /** What it is about, such as a path; may be empty. */
  readonly subject: string;
  /** Human-readable evidence from the moment when the condition began. */
  readonly detail: string;
  /** By the node's clock. */
  readonly sinceMs: number;
}

/** What a node has at a path that services mount. */
export interface BindSource {
  readonly path: string;
  readonly state: BindSourceState;
  /** Whether it is on a network file system. */
  readonly isNetwork: boolean;
}

export interface BindReport {
  /** One for each path in SessionMessage.bind_sources. */
  readonly sources: readonly BindSource[];
}

export interface NodeDescription {
  readonly hostname: string;
  readonly platform: Platform | null;
  readonly resources: Resources | null;
  readonly engine: EngineDescription | null;
  readonly tlsInfo: NodeTlsInfo | null;
  readonly csiInfo: readonly CsiNodeInfo[];
  /** Runtimes of the node: "docker", "process". */
  readonly runtimes: readonly string[];
  /** Devices that tasks may request: paths below /dev and full names of CDI devices. */
  readonly devices: readonly string[];
  readonly networking: NodeNetworking | null;
  /** The fields that a manager can store, as `Task.22 Task.23` (proto/storable.ts). Empty on workers. */
  readonly storable: string;
  /** No longer written or read: see `conditions`. Stored descriptions may have it. */
  readonly diskTrouble: string;
  /** Read and write these two only through model/capability.ts. */
  readonly capabilityVersion: number;
  readonly features: readonly string[];
  /** TCP ports of its HTTP API, metrics and dashboard, which no service may publish. */
  readonly ownPorts: readonly number[];
  /** Ports of the host's other programs, such as `22/tcp`, if a published port would take their clients. */
  readonly hostPorts: readonly string[];
  /** Set from when swarmd announces its exit until it registers again. */
  readonly departure: Departure;
  readonly conditions: readonly NodeCondition[];
  /** Null if the node does not check bind sources. */
  readonly binds: BindReport | null;
  /** While this node leads, replicas wait for their data if the cluster has no volume policy. */
  readonly waitsByDefault: boolean;
}

/** What the leader has concluded about an unreachable node. */
export interface Absence {
  /** How long a DOWN node has been unreachable, excluding time in which no leader could have heard from it. Written when it exceeds the grace period of a service. */
  readonly countedMs: number;
  /** The node would be DOWN, but is held because many others are silent too. */
  readonly held: boolean;
  /** No leader has seen the node since all managers were off, so it may still be booting. Also on a node that is not DOWN. */
  readonly mayBeBooting: boolean;
}

export interface NodeStatus {
  readonly state: NodeState;
  readonly message: string;
  readonly addr: string;
  /** When the node entered the state; the 24-hour rule for orphaned tasks counts from then. */
  readonly sinceMs: number;
  /** On a node that is DOWN, null means that no task waits for its return. */
  readonly absence: Absence | null;
  /** Ids of the nodes that do not reach it over overlays. Filled when read; never stored. */
  readonly unreachableFrom: readonly string[];
}

/** Filled from Raft's status when read; never stored. */
export interface ManagerStatus {
  readonly raftId: number;
  readonly addr: string;
  readonly leader: boolean;
  readonly reachability: Reachability;
}

export interface Certificate {
  readonly role: NodeRole;
  /** PEM of the request and of the certificate (leaf first, then intermediates). */
  readonly csr: string;
  readonly certificate: string;
  readonly state: IssuanceState;
  readonly err: string;
  readonly cn: string;
}

export interface IpamConfig {
  readonly subnet: string;
  readonly range: string;
  readonly gateway: string;
  readonly reserved: { readonly [key: string]: string };
}

export interface IpamOptions {
  readonly driver: Driver | null;
  readonly configs: readonly IpamConfig[];
}

export interface NetworkAttachment {
  readonly networkId: string;
  /** CIDR strings. */
  readonly addresses: readonly string[];
  readonly aliases: readonly string[];
  readonly driverOpts: { readonly [key: string]: string };
}

export interface VirtualIp {
  readonly networkId: string;
  /** CIDR string. */
  readonly addr: string;
  /** The IPv6 address, as CIDR; empty if there is none. */
  readonly ipv6: string;
  /** Those of the spec's `fixed_addresses` that it has been given on this network, as CIDR. */
  readonly fixed: readonly string[];
}

export interface VolumeAttachment {
  readonly id: string;
  readonly source: string;
  readonly target: string;
}

/** The origin of a change. */
export interface Asker {
  /** Name of a certificate or a token, or `local` for users of a node's socket; empty when a manager made the change by itself, or a program that calls managers directly. */
  readonly person: string;
  /** The node that received the request; empty when a manager made the change by itself. */
  readonly nodeId: string;
  /** HTTP method and path, or the part of the manager that made the change. */
  readonly verb: string;
}

export interface GetRootCaCertificateRequest {}

export interface GetRootCaCertificateResponse {
  /** PEM. */
  readonly certificate: string;
}

export interface IssueNodeCertificateRequest {
  /** PEM. Only its public key and signature are trusted. */
  readonly csr: string;
  /** Join token; empty for a renewal. */
  readonly token: string;
  readonly availability: NodeAvailability;
  /** For a renewal with an expired certificate: the node that it belongs to. */
  readonly nodeId: string;
  /** Its proofs: signatures of node and CSR, made with the node's keys. One must be made with the key of the stored certificate. */
  readonly proofs: readonly Uint8Array[];
}

export interface IssueNodeCertificateResponse {
  readonly nodeId: string;
  readonly membership: NodeMembership;
}

export interface NodeCertificateStatusRequest {
  readonly nodeId: string;
}

export interface NodeCertificateStatusResponse {
  readonly certificate: Certificate | null;
  /** PEM bundle of the roots to trust. */
  readonly rootCa: string;
}

export interface GetUnlockKeyRequest {}

export interface GetUnlockKeyResponse {
  readonly unlockKey: Uint8Array;
  readonly version: Version | null;
}

export interface JoinRaftRequest {
  /** Address of the joining node's Raft port, for its peers; an unspecified IP is replaced by the caller's. */
  readonly addr: string;
  /** Address of its control port, for clients. */
  readonly controlAddr: string;
  /** As in NodeDescription. */
  readonly storable: string;
}

export interface RaftPeer {
  readonly id: number;
  readonly nodeId: string;
  readonly addr: string;
  readonly controlAddr: string;
  readonly learner: boolean;
}

export interface JoinRaftResponse {
  readonly raftId: number;
  readonly members: readonly RaftPeer[];
}

export interface LeaveRaftRequest {}

export interface LeaveRaftResponse {}

/** One line of the record of changes. */
export interface RecordedChange {
  /** Raft index of the change, which is also the object's version from then on. */
  readonly version: number;
  readonly timeMs: number;
  /** Null = unknown. */
  readonly askedBy: Asker | null;
  /** create, update or remove; `missing` when this manager does not have the changes up to `version`. */
  readonly action: string;
  /** Kind of the object: service, secret, join-token … */
  readonly kind: string;
  readonly id: string;
  readonly name: string;
  /** For an update: the names of the changed fields, without their values. */
  readonly fields: readonly string[];
  /** The team that owned the object after the change; empty = none. */
  readonly team: string;
}

/** Result of checking the record's hashes. */
export interface ChangeProof {
  readonly lines: number;
  readonly firstVersion: number;
  readonly lastVersion: number;
  /** Hash of the last line; the same on all managers with the same changes. */
  readonly hash: string;
  /** Human-readable location where the record was tampered with; empty = nowhere. */
  readonly broken: string;
}

export interface ListChangesRequest {
  /** As in RecordedChange; empty = all kinds. */
  readonly kind: string;
  /** Name or id of an object; empty = all objects. */
  readonly name: string;
  readonly sinceMs: number;
  /** Maximum number of changes, counted from the newest match; 0 = 1,000. */
  readonly limit: number;
  /** Also check this manager's whole record. */
  readonly verify: boolean;
  readonly consistency: ReadConsistency;
  /** Only changes of this team's objects; empty = all. */
  readonly team: string;
}

export interface ListChangesResponse {
  /** Oldest first. */
  readonly changes: readonly RecordedChange[];
  /** Null = not requested. */
  readonly proof: ChangeProof | null;
}

/** An object must match all given filters, and one of the values of each filter. Labels: "key" = exists, "key=value" = equal; every label must match. */
export interface ListFilter {
  readonly ids: readonly string[];
  readonly idPrefixes: readonly string[];
  readonly names: readonly string[];
  readonly namePrefixes: readonly string[];
  readonly labels: readonly string[];
  /** For nodes: labels of the spec (`labels` above are the engine's). */
  readonly nodeLabels: readonly string[];
  readonly roles: readonly NodeRole[];
  readonly memberships: readonly NodeMembership[];
  /** For tasks. */
  readonly serviceIds: readonly string[];
  readonly nodeIds: readonly string[];
  readonly desiredStates: readonly TaskState[];
  readonly upToDate: boolean;
  /** Only tasks that are not on the node with their slot's local volumes. */
  readonly leftVolumes: boolean;
  /** Only the tasks of slots that need attention, limited to 100 slots per service and cause. */
  readonly troubled: boolean;
  /** For services and tasks: container, process, attachment or a generic kind. */
  readonly runtimes: readonly string[];
  /** For services: replicated, global, replicated-job, global-job. */
  readonly modes: readonly string[];
  readonly group: string;
  readonly kind: string;
}

export interface Page {
  /** Maximum number of objects; 0 = all. */
  readonly limit: number;
  /** Continue after this id, from `next` of the previous page. */
  readonly after: string;
}

export interface GetNodeRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  readonly consistency: ReadConsistency;
}

export interface GetNodeResponse {
  readonly node: Node | null;
}

export interface ListNodesRequest {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  readonly consistency: ReadConsistency;
}

export interface ListNodesResponse {
  readonly nodes: readonly Node[];
  readonly next: string;
}

export interface UpdateNodeRequest {
  readonly id: string;
  /** Version the caller read; required. */
  readonly version: Version | null;
  readonly spec: NodeSpec | null;
  /** Drains the node even if a service falls below its `min_available`. */
  readonly force: boolean;
}

export interface UpdateNodeResponse {
  readonly node: Node | null;
}

export interface RemoveNodeRequest {
  readonly ref: string;
  readonly force: boolean;
  /** The fingerprint of the node's data that the caller has seen (model/fingerprint.ts). Empty = no condition. */
  readonly seen: string;
}

export interface RemoveNodeResponse {}

export interface EvictNodesRequest {
  /** Unreachable nodes whose tasks are to be replaced now. Empty = release the nodes that are held because many are silent at once. */
  readonly refs: readonly string[];
}

export interface EvictNodesResponse {
  readonly nodeIds: readonly string[];
}

export interface GetServiceRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  readonly consistency: ReadConsistency;
  /** Include the defaults of missing settings. */
  readonly insertDefaults: boolean;
}

/** What a service's spec does not show about its backups. */
export interface BackupCoverage {
  /** Null unless the swarm's schedule applies to the service, and it has volumes. */
  readonly swarmRule: VolumeBackup | null;
  readonly setAtMs: number;
  /** With `swarm_rule`: the names of the services whose sets have its volumes. */
  readonly savedWith: readonly string[];
  /** The volumes with files that only its images declare. */
  readonly imageVolumes: readonly string[];
  /** The volumes that nodes report to be on a file server or with a plugin. No schedule can save them. */
  readonly remoteVolumes: readonly string[];
  /** Null unless sets wait for their deletion because of lower numbers. */
  readonly lowered: LoweredCounts | null;
  /** Whether `swarm_rule` is the default schedule. */
  readonly isDefault: boolean;
  /** With `swarm_rule`: when the service's first backup is or was due; 0 once it has been tried. */
  readonly firstDueAtMs: number;
  /** The volumes that no schedule saves, and that the service can start without. */
  readonly disposableVolumes: readonly string[];
}

export interface LoweredCounts {
  readonly before: KeptCounts | null;
  readonly after: KeptCounts | null;
  readonly graceEndsAtMs: number;
}

export interface GetServiceResponse {
  readonly service: Service | null;
  readonly backups: BackupCoverage | null;
}

export interface ListServicesRequest {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  readonly consistency: ReadConsistency;
}

export interface ListServicesResponse {
  readonly services: readonly Service[];
  readonly next: string;
  /** By the id of the service. */
  readonly backups: { readonly [key: string]: BackupCoverage };
}

export interface CreateServiceRequest {
  readonly spec: ServiceSpec | null;
  /** Null for a new service. */
  readonly imported: Imported | null;
}

export interface CreateServiceResponse {
  readonly service: Service | null;
  readonly warnings: readonly string[];
}

export interface UpdateServiceRequest {
  readonly id: string;
  /** Version the caller read; required. */
  readonly version: Version | null;
  readonly spec: ServiceSpec | null;
  /** PREVIOUS swaps spec and previous spec; `spec` is then ignored. */
  readonly rollback: UpdateServiceRequestRollback;
  /** If `spec` has no registry_auth: take it from the previous spec instead of the current one. */
  readonly registryAuthFromPrevious: boolean;
  /** Restore the revision with this number; `spec` is null then. 0 = none. */
  readonly rollbackTo: number;
  /** Also resumes a paused update, and runs a failed init step again. */
  readonly retry: boolean;
  /** Like rollback_to, but a job does not run. */
  readonly rollbackWithoutRunTo: number;
  /** `spec` stops the service, and the same write starts it again. Every manager that can store a stop knows this. */
  readonly startAgain: boolean;
}

export interface UpdateServiceResponse {
  readonly service: Service | null;
  readonly warnings: readonly string[];
}

export interface SteerUpdateRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  readonly action: SteerUpdateRequestAction;
  /** Fingerprints, as in model/fingerprint.ts; empty = no condition. */
  readonly seen: readonly string[];
}

export interface SteerUpdateResponse {
  readonly service: Service | null;
}

export interface RemoveServiceRequest {
  readonly ref: string;
  /** Fingerprints, as in model/fingerprint.ts; empty = no condition. */
  readonly seen: readonly string[];
}

export interface RemoveServiceResponse {}

export interface ListStacksRequest {
  /** Only this stack; empty = all. */
  readonly name: string;
  /** Only those that have this label, as `key` or `key=value`; empty = all. */
  readonly label: string;
  readonly consistency: ReadConsistency;
}

export interface ListStacksResponse {
  readonly stacks: readonly Stack[];
  /** For the stack that was named: a sentence for each site and port that its former service still serves. */
  readonly handovers: readonly string[];
}

export interface ReadStackRequest {
  readonly name: string;
  /** The label that the caller is limited to; empty = none. It selects the record and the services. */
  readonly label: string;
  /** The names of further objects to read; for secrets and configs, with all of their numbered versions. */
  readonly networks: readonly string[];
  readonly secrets: readonly string[];
  readonly configs: readonly string[];
  readonly consistency: ReadConsistency;
}

/** One state of a stack. */
export interface ReadStackResponse {
  readonly stack: Stack | null;
  readonly services: readonly Service[];
  /** By service id. */
  readonly backups: { readonly [key: string]: BackupCoverage };
  /** Of those services and of their init steps. */
  readonly tasks: readonly Task[];
  readonly upToDateTaskIds: readonly string[];
  /** Those of the stack, those that it uses, and those that were named. Secrets and configs have no data. */
  readonly networks: readonly Network[];
  readonly secrets: readonly Secret[];
  readonly configs: readonly Config[];
  /** By id, the SHA-256 in hex of each service's spec, and of the data of each secret and config. */
  readonly digests: { readonly [key: string]: string };
  readonly nodes: readonly Node[];
  /** The swarm's backup schedule; empty = none. */
  readonly backupSchedule: string;
  /** Changes with the record, except for the states of its releases; empty without a record. */
  readonly recordDigest: string;
}

/** One change of a network, secret or config in a deployment. Only the last two can be updated and removed. */
export type StackObjectWrite = {
  /** An update sets the labels. A removal is skipped while the object is in use, also by a revision of one of the stack's services. */
  readonly action: ChangeKind;
} & ({ readonly object: "network"; readonly network: Network } | { readonly object: "secret"; readonly secret: Secret } | { readonly object: "config"; readonly config: Config } | { readonly object?: undefined });

/** Why one write of a deployment is impossible. */
export interface StackRefusal {
  readonly kind: string;
  readonly name: string;
  /** An error code of lib/errors.ts. */
  readonly code: string;
  readonly message: string;
  readonly details: { readonly [key: string]: string };
}

/** One change of a stack's service. */
export type StackWrite = {

} & ({ readonly write: "create"; readonly create: CreateServiceRequest } | { readonly write: "update"; readonly update: UpdateServiceRequest } | { readonly write: "remove"; readonly remove: StackWriteRemoval } | { readonly write?: undefined });

export interface StackWriteRemoval {
  readonly id: string;
  readonly version: Version | null;
}

/** Stops, starts, restarts or removes services in the order of their dependencies. See ServiceIntent for the fields. */
export interface RecordIntentRequest {
  readonly action: string;
  readonly serviceIds: readonly string[];
  readonly stopTimeoutNs: OptionalInt64 | null;
  /** Whether a program that ends with an error fails a start, although no other service waits for it. */
  readonly mustRun: boolean;
  /** Removes at once, without stopping anything first. */
  readonly isImmediate: boolean;
  readonly stack: string;
  readonly label: string;
  /** Fingerprints, as in model/fingerprint.ts; empty = no condition. */
  readonly seen: readonly string[];
}

export interface IntentTarget {
  readonly kind: string;
  readonly id: string;
  readonly name: string;
}

export interface RecordIntentResponse {
  readonly id: number;
  /** In the order in which they are handled. */
  readonly targets: readonly IntentTarget[];
  readonly warnings: readonly string[];
  /** For each network, secret and config that a removal leaves, the reason. */
  readonly leftovers: readonly string[];
}

/** Changes the objects of a stack and its record in one transaction. */
export interface UpdateStackRequest {
  readonly name: string;
  /** The version of the record that the caller has read; 0 = there was none. */
  readonly version: number;
  readonly spec: StackSpec | null;
  readonly writes: readonly StackWrite[];
  /** Whether a service or the files change. */
  readonly isRelease: boolean;
  /** The label that the caller is limited to; empty = none. */
  readonly label: string;
  readonly objects: readonly StackObjectWrite[];
  /** By id, the digests of the specs that were planned on. They replace the versions in the writes of those services. */
  readonly specDigests: { readonly [key: string]: string };
  /** Only for GetStackOutcome: whether to fill `forecasts`. */
  readonly withForecasts: boolean;
  /** That of the record which was planned on. Unless it is empty, it replaces `version`. */
  readonly recordDigest: string;
  /** For a rollback: the number of the release that it returns to. */
  readonly returnsTo: number;
  /** The services that the deployment selects, but does not write. */
  readonly leftIds: readonly string[];
}

export interface UpdateStackResponse {
  /** For each write, in their order. */
  readonly serviceIds: readonly string[];
  readonly warnings: readonly string[];
  /** False if the record was left as it is, because the stack has services or data of another owner. */
  readonly isRecorded: boolean;
  /** If there are any, nothing was written. */
  readonly refusals: readonly StackRefusal[];
  /** By the names of the written services. */
  readonly forecasts: { readonly [key: string]: PlanServiceResponse };
}

export interface GetTaskRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  readonly consistency: ReadConsistency;
}

export interface GetTaskResponse {
  readonly task: Task | null;
}

export interface ExplainTaskRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  /** Only this node: id, host name or a prefix of the id. Empty = all nodes. */
  readonly node: string;
}

/** A human-readable description of one requirement of a task that a node does not meet. */
export interface Lack {
  /** Name of the filter that rejects the node. */
  readonly filter: string;
  readonly what: string;
  readonly needed: string;
  readonly available: string;
  /** How to meet the requirement. */
  readonly change: string;
}

export interface NodeVerdict {
  readonly nodeId: string;
  readonly hostname: string;
  /** Empty = the task fits. */
  readonly lacks: readonly Lack[];
  /** Other active tasks on the node: of the same service, and in total. */
  readonly serviceTasks: number;
  readonly tasks: number;
  /** The reasons of the conditions that make the node a last choice, used only for tasks that fit nowhere else. */
  readonly lastChoice: readonly string[];
}

export interface ExplainTaskResponse {
  readonly taskId: string;
  /** Empty = not assigned yet. */
  readonly nodeId: string;
  readonly state: TaskState;
  readonly message: string;
  readonly err: string;
  readonly nodes: readonly NodeVerdict[];
  /** The smallest change with which the task would fit on a node; empty when it fits already. */
  readonly smallestChange: string;
  /** Human-readable list of the nodes on which the ports of the task's service are unreachable, with the reasons. */
  readonly portTroubles: readonly string[];
  /** Human-readable description of what the task waits for; empty if it does not wait. */
  readonly waitsFor: string;
  /** Set if its replica waits because of its data. */
  readonly wait: ReplicaWait | null;
}

/** A replica that does not run, because it may not start without its data, or beside a predecessor that may still write. */
export interface ReplicaWait {
  readonly taskId: string;
  readonly slot: number;
  /** `drained`, `paused`, `constraint`, `full`, `down`, `removed` or `shared-storage`. */
  readonly cause: string;
  /** The node that it waits for. */
  readonly nodeId: string;
  readonly hostname: string;
  /** Its data there. */
  readonly volumes: readonly string[];
  readonly directories: readonly string[];
  /** What it waits for, phrased to follow "waits for". */
  readonly reason: string;
  /** What ends the wait. */
  readonly next: string;
  /** Other ways to end it, a sentence each. */
  readonly alternatives: readonly string[];
}

/** Tasks of one kind on one node. */
export interface NodeShare {
  readonly nodeId: string;
  readonly hostname: string;
  readonly tasks: number;
}

export interface PlanServiceRequest {
  /** The service to be updated; empty = the spec is for a new service. */
  readonly id: string;
  readonly spec: ServiceSpec | null;
  /** Only validates the spec; the response has only the quota. */
  readonly checkOnly: boolean;
  /** As in CreateServiceRequest, for a new service. */
  readonly imported: Imported | null;
}

/** Forecast of the effects if the service were written now. Nothing is written. */
export interface PlanServiceResponse {
  /** Nodes of the new tasks. */
  readonly placements: readonly NodeShare[];
  /** Number of tasks that stay unchanged, that are replaced, and that are only stopped. */
  readonly kept: number;
  readonly replaced: number;
  readonly removed: number;
  /** New tasks without a node, and why; or why some start later. */
  readonly waiting: number;
  readonly explanation: string;
  /** The slots that would start without the data of their local volumes. */
  readonly withoutData: readonly number[];
  readonly quota: readonly QuotaForecast[];
  /** Human-readable: how the tasks would be replaced, and what would delay that now. */
  readonly replacement: readonly string[];
  /** Number of tasks of other services that would be displaced. */
  readonly preempted: number;
}

export interface ExplainScaleRequest {
  /** Id, name or prefix of an id. */
  readonly ref: string;
}

/** How the autoscaler would scale a service now, and its past steps. */
export interface ExplainScaleResponse {
  /** The service's desired replica count, and the count that its load would give it now. */
  readonly replicas: number;
  readonly planned: number;
  /** Human-readable reason. */
  readonly reason: string;
  /** The latest steps, newest last. */
  readonly steps: readonly ScaleStep[];
}

export interface ReportUsageRequest {
  /** Id of a service or node; empty = the whole swarm. */
  readonly id: string;
}

/** The resource usage of some tasks at one time. */
export interface UsagePoint {
  readonly atMs: number;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** Tasks that have failed since the previous point. */
  readonly failures: number;
  /** Running tasks whose usage is missing from the sums, wholly or for memory. */
  readonly unmeasured: number;
}

/** The creation of a service, or the start of a rollout. */
export interface Deployment {
  readonly atMs: number;
  readonly serviceId: string;
  readonly name: string;
}

export interface LatestUsage {
  readonly id: string;
  readonly point: UsagePoint | null;
}

/** The usage recorded by the leaders, oldest first. */
export interface ReportUsageResponse {
  readonly points: readonly UsagePoint[];
  readonly deployments: readonly Deployment[];
  /** For the whole swarm: the last point of each service and node. */
  readonly latest: readonly LatestUsage[];
}

export interface CopyUsageRequest {
  /** Time of the last point that the caller has. */
  readonly afterMs: number;
}

export interface UsageSeries {
  /** Id of a service or node; empty = the whole swarm. */
  readonly id: string;
  /** One for each of the response's times, without `at_ms`. */
  readonly points: readonly UsagePoint[];
}

/** What the leader has recorded since then, oldest first. A long history takes several calls. */
export interface CopyUsageResponse {
  readonly timesMs: readonly number[];
  readonly series: readonly UsageSeries[];
  readonly deployments: readonly Deployment[];
}

export interface RebalanceRequest {
  /** Ids, names or prefixes of ids; empty = all services. */
  readonly services: readonly string[];
  /** Maximum number of moves; 0 = as many as improve the balance. */
  readonly movesMax: number;
  /** Only report the planned moves. */
  readonly dryRun: boolean;
}

/** A task that is being moved or was moved. */
export interface TaskMoveState {
  readonly taskId: string;
  readonly serviceId: string;
  readonly serviceName: string;
  readonly slot: number;
  /** Empty when the task no longer exists. */
  readonly fromNodeId: string;
  readonly fromHostname: string;
  readonly toNodeId: string;
  readonly toHostname: string;
  readonly requestedAtMs: number;
  readonly phase: TaskMoveStatePhase;
  /** Why the move was given up, or what the successor waits for. */
  readonly reason: string;
  /** The successor; empty while there is none. */
  readonly successorId: string;
}

export interface RebalanceResponse {
  readonly moves: readonly TaskMoveState[];
}

export interface ListMovesRequest {
  /** Ids, names or prefixes of ids; empty = all services. */
  readonly services: readonly string[];
  readonly consistency: ReadConsistency;
}

export interface ListMovesResponse {
  readonly moves: readonly TaskMoveState[];
}

export interface WhatIfRequest {
  /** Nodes assumed to go down: id, host name or a prefix of the id. */
  readonly down: readonly string[];
}

export interface ServiceFate {
  readonly serviceId: string;
  readonly name: string;
  /** Slots that serve on other nodes, tasks that would find another node, and tasks that would not. */
  readonly untouched: number;
  readonly moved: number;
  readonly lost: number;
  /** Why tasks would find no node. */
  readonly explanation: string;
  /** Its local volumes whose current data is on these nodes. */
  readonly volumes: readonly string[];
  /** Tasks on other nodes that would be displaced. They count as moved or lost. */
  readonly preempted: number;
  /** Why a drain or reboot of these nodes would need force; empty if the service keeps its `min_available`. */
  readonly belowMinimum: string;
  /** Whether it has a `min_available`, and at least that many slots are untouched. */
  readonly keepsMinimum: boolean;
  /** Its replicas with data on these nodes. */
  readonly replicas: readonly ReplicaFate[];
  /** Whether the tasks that would move have shared storage, and so start only after `swarm node evict`. */
  readonly needsEviction: boolean;
}

/** What becomes of a replica that has data on a node, if that node is lost or changed. */
export interface ReplicaFate {
  readonly slot: number;
  /** The names of its volumes and directories. */
  readonly data: readonly string[];
  /** Whether it runs now, and would stop. */
  readonly stops: boolean;
  /** Whether its next task would wait for the node. Otherwise that task starts elsewhere, without the data. */
  readonly waits: boolean;
  /** Whether `swarm service move` can take its data to another node. */
  readonly isMovable: boolean;
  /** Those of `data` that are directories. */
  readonly directories: readonly string[];
  /** Whether it has only empty image volumes so far, and waits if it writes to them while it stops. */
  readonly mayWait: boolean;
}

export interface PlanNodeRequest {
  readonly id: string;
  /** Unset = the node is removed. */
  readonly spec: NodeSpec | null;
}

export interface WhatIfResponse {
  /** Services with tasks or data on these nodes. */
  readonly services: readonly ServiceFate[];
  /** Whether the remaining managers are a majority of all. */
  readonly keepsQuorum: boolean;
}

export interface ListTasksRequest {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  readonly consistency: ReadConsistency;
}

export interface ListTasksResponse {
  readonly tasks: readonly Task[];
  readonly next: string;
}

export interface RemoveTaskRequest {
  readonly ref: string;
}

export interface RemoveTaskResponse {}

export interface GetNetworkRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  readonly consistency: ReadConsistency;
}

/** Usage of a subnet, or of a pool that is divided into subnets. */
export interface SubnetUsage {
  readonly subnet: string;
  /** Addresses used by tasks, services and nodes; in a pool, subnets. */
  readonly inUse: number;
  /** Free addresses or subnets. */
  readonly available: number;
  /** Addresses that are never assigned automatically, and that no task, service or node has. */
  readonly reserved: number;
}

/** A node on a network. */
export interface NetworkPeer {
  readonly nodeId: string;
  readonly hostname: string;
  /** IP address of the node for the other nodes. */
  readonly address: string;
}

export interface GetNetworkResponse {
  readonly network: Network | null;
  readonly subnets: readonly SubnetUsage[];
  readonly peers: readonly NetworkPeer[];
}

export interface ListNetworksRequest {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  readonly consistency: ReadConsistency;
}

export interface ListNetworksResponse {
  readonly networks: readonly Network[];
  readonly next: string;
}

export interface GetAddressUsageRequest {
  readonly consistency: ReadConsistency;
}

export interface NetworkUsage {
  readonly networkId: string;
  readonly name: string;
  readonly subnets: readonly SubnetUsage[];
}

export interface GetAddressUsageResponse {
  /** Every overlay with subnets. */
  readonly networks: readonly NetworkUsage[];
  /** The pools that the subnets of networks come from. */
  readonly pools: readonly SubnetUsage[];
}

export interface CreateNetworkRequest {
  readonly spec: NetworkSpec | null;
}

export interface CreateNetworkResponse {
  readonly network: Network | null;
}

export interface SetLabelRequest {
  readonly objects: readonly SetLabelRequestTarget[];
  readonly key: string;
  /** Empty = remove the label. */
  readonly value: string;
  /** The values that the caller has seen, with "" for no label. Empty = no condition. */
  readonly seen: readonly string[];
}

export interface SetLabelRequestTarget {
  /** service, network, secret or config. */
  readonly kind: string;
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
}

export interface SetLabelResponse {}

export interface UpdateNetworkRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  /** Subnets to add to the network. Tasks get addresses from them when the earlier ones are full. */
  readonly addSubnets: readonly IpamConfig[];
}

export interface UpdateNetworkResponse {
  readonly network: Network | null;
}

/** The standalone containers that run on a network on one node. */
export interface RunningContainers {
  readonly nodeId: string;
  readonly containerIds: readonly string[];
}

export interface RemoveNetworkRequest {
  readonly ref: string;
  /** The caller's current view of its node. It overrides that node's reports. */
  readonly running: RunningContainers | null;
}

export interface RemoveNetworkResponse {}

export interface GetSecretRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  readonly consistency: ReadConsistency;
}

export interface GetSecretResponse {
  readonly secret: Secret | null;
}

export interface ListSecretsRequest {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  readonly consistency: ReadConsistency;
}

export interface ListSecretsResponse {
  readonly secrets: readonly Secret[];
  readonly next: string;
}

export interface CreateSecretRequest {
  readonly spec: SecretSpec | null;
}

export interface CreateSecretResponse {
  readonly secret: Secret | null;
}

export interface UpdateSecretRequest {
  readonly id: string;
  /** Version the caller read; required. */
  readonly version: Version | null;
  readonly spec: SecretSpec | null;
}

export interface UpdateSecretResponse {
  readonly secret: Secret | null;
}

export interface RemoveSecretRequest {
  readonly ref: string;
}

export interface RemoveSecretResponse {}

export interface GetConfigRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  readonly consistency: ReadConsistency;
}

export interface GetConfigResponse {
  readonly config: Config | null;
}

export interface ListConfigsRequest {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  readonly consistency: ReadConsistency;
}

export interface ListConfigsResponse {
  readonly configs: readonly Config[];
  readonly next: string;
}

export interface CreateConfigRequest {
  readonly spec: ConfigSpec | null;
}

export interface CreateConfigResponse {
  readonly config: Config | null;
}

export interface UpdateConfigRequest {
  readonly id: string;
  /** Version the caller read; required. */
  readonly version: Version | null;
  readonly spec: ConfigSpec | null;
}

export interface UpdateConfigResponse {
  readonly config: Config | null;
}

export interface RemoveConfigRequest {
  readonly ref: string;
}

export interface RemoveConfigResponse {}

export interface GetVolumeRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  readonly consistency: ReadConsistency;
}

export interface GetVolumeResponse {
  readonly volume: Volume | null;
}

export interface ListVolumesRequest {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  readonly consistency: ReadConsistency;
}

export interface ListVolumesResponse {
  readonly volumes: readonly Volume[];
  readonly next: string;
}

export interface CreateVolumeRequest {
  readonly spec: VolumeSpec | null;
}

export interface CreateVolumeResponse {
  readonly volume: Volume | null;
}

export interface UpdateVolumeRequest {
  readonly id: string;
  /** Version the caller read; required. */
  readonly version: Version | null;
  readonly spec: VolumeSpec | null;
}

export interface UpdateVolumeResponse {
  readonly volume: Volume | null;
}

export interface RemoveVolumeRequest {
  readonly ref: string;
  readonly force: boolean;
}

export interface RemoveVolumeResponse {}

export interface GetExtensionRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  readonly consistency: ReadConsistency;
}

export interface GetExtensionResponse {
  readonly extension: Extension | null;
}

export interface ListExtensionsRequest {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  readonly consistency: ReadConsistency;
}

export interface ListExtensionsResponse {
  readonly extensions: readonly Extension[];
  readonly next: string;
}

export interface CreateExtensionRequest {
  readonly annotations: Annotations | null;
  readonly description: string;
}

export interface CreateExtensionResponse {
  readonly extension: Extension | null;
}

export interface RemoveExtensionRequest {
  readonly ref: string;
}

export interface RemoveExtensionResponse {}

export interface GetResourceRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
  readonly consistency: ReadConsistency;
}

export interface GetResourceResponse {
  readonly resource: Resource | null;
}

export interface ListResourcesRequest {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  readonly consistency: ReadConsistency;
}

export interface ListResourcesResponse {
  readonly resources: readonly Resource[];
  readonly next: string;
}

export interface CreateResourceRequest {
  readonly annotations: Annotations | null;
  readonly kind: string;
  readonly payload: Uint8Array;
}

export interface CreateResourceResponse {
  readonly resource: Resource | null;
}

export interface UpdateResourceRequest {
  readonly id: string;
  /** Version the caller read; required. */
  readonly version: Version | null;
  readonly annotations: Annotations | null;
  readonly payload: Uint8Array;
}

export interface UpdateResourceResponse {
  readonly resource: Resource | null;
}

export interface RemoveResourceRequest {
  readonly ref: string;
}

export interface RemoveResourceResponse {}

export interface ServiceTaskCounts {
  readonly serviceId: string;
  readonly desired: number;
  readonly running: number;
  readonly completed: number;
  readonly dependencies: readonly DependencyStatus[];
  /** How many of the running tasks are not ready. */
  readonly notReady: number;
  /** Shared storage that two of its tasks would write to if the node of one were cut off. */
  readonly unguardedShares: readonly string[];
  /** The directories of replicas that are meant to share one, but have their own. */
  readonly dividedDirectories: readonly ReplicaDirectory[];
  /** A node on which two replicas in Compose mode run with the same data. */
  readonly sharedNodeId: string;
  /** Shared storage that several of its replicas write to now. */
  readonly commonShares: readonly string[];
  /** The first few replicas that wait because of their data. */
  readonly waits: readonly ReplicaWait[];
  /** Whether its replicas wait for their nodes only because of volumes that their image declares. */
  readonly waitsForImageVolumes: boolean;
}

export interface DependencyStatus {
  readonly dependency: ServiceDependency | null;
  readonly met: boolean;
}

export interface ListServiceStatusesRequest {
  readonly serviceIds: readonly string[];
}

export interface ListServiceStatusesResponse {
  readonly statuses: readonly ServiceTaskCounts[];
}

/** The fields up to `schedules` are those of `GET /skep/v1/rollouts`. */
export interface ListRolloutsRequest {
  readonly services: readonly string[];
  readonly updated: readonly string[];
  readonly unchanged: readonly string[];
  readonly waited: number;
  readonly schedules: boolean;
  /** If set, only services with this label are listed. */
  readonly label: string;
  readonly consistency: ReadConsistency;
}

export interface ListRolloutsResponse {
  /** In the same order. */
  readonly services: readonly Service[];
  readonly rollouts: readonly Rollout[];
}

/** Computed by model/rollout.ts, and never stored. The API's `ServiceRollout` describes the fields. */
export interface Rollout {
  readonly state: string;
  readonly reason: string;
  readonly isRetried: boolean;
  readonly isUndone: boolean;
  readonly isComplete: boolean;
  readonly done: number;
  readonly total: number;
  readonly watchMs: number;
  readonly trouble: RolloutTrouble | null;
  readonly slots: readonly RolloutSlot[];
}

export interface RolloutTrouble {
  readonly kind: string;
  readonly taskId: string;
  readonly text: string;
}

export interface RolloutSlot {
  readonly name: string;
  readonly state: TaskState;
  readonly delay: string;
}

export interface GetClusterRequest {
  readonly consistency: ReadConsistency;
}

export interface GetClusterResponse {
  /** Keys are redacted; join tokens are not. */
  readonly cluster: Cluster | null;
}

export interface KeyRotation {
  readonly workerJoinToken: boolean;
  readonly managerJoinToken: boolean;
  readonly managerUnlockKey: boolean;
}

export interface UpdateClusterRequest {
  readonly version: Version | null;
  readonly spec: ClusterSpec | null;
  readonly rotation: KeyRotation | null;
}

export interface UpdateClusterResponse {
  readonly cluster: Cluster | null;
}

export interface CreateJoinTokenRequest {
  /** Its expires_at_ms is computed from lifetime_ns. */
  readonly spec: JoinTokenSpec | null;
  /** Lifetime from now on, by the leader's clock; 0 = unlimited. */
  readonly lifetimeNs: number;
}

export interface CreateJoinTokenResponse {
  readonly joinToken: JoinToken | null;
  /** The token for joining. It cannot be read again. */
  readonly token: string;
}

export interface ListJoinTokensRequest {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  readonly consistency: ReadConsistency;
}

export interface ListJoinTokensResponse {
  /** Without the digests of the tokens. */
  readonly joinTokens: readonly JoinToken[];
  readonly next: string;
}

export interface RemoveJoinTokenRequest {
  readonly ref: string;
}

export interface RemoveJoinTokenResponse {}

/** Ends the tokens of the previous provider's users. */
export interface SetIdentityProviderRequest {
  /** Null removes the provider. */
  readonly spec: IdentityProviderSpec | null;
  readonly clientSecret: string;
}

export interface SetIdentityProviderResponse {}

export interface GetIdentityProviderRequest {
  readonly consistency: ReadConsistency;
}

export interface GetIdentityProviderResponse {
  /** With its secret, which managers need for logins. Null = none. */
  readonly provider: IdentityProvider | null;
}

export interface CreateTeamRequest {
  readonly spec: TeamSpec | null;
}

export interface CreateTeamResponse {
  readonly team: Team | null;
}

export interface ListTeamsRequest {
  readonly consistency: ReadConsistency;
  readonly withUsage: boolean;
}

export interface ListTeamsResponse {
  readonly teams: readonly Team[];
  /** In the order of the teams. */
  readonly usage: readonly TeamUsage[];
}

export interface TeamUsage {
  readonly used: readonly ResourceAmount[];
}

export interface SetQuotaRequest {
  readonly name: string;
  /** A negative amount removes the limit. Other resources keep theirs. */
  readonly limits: readonly ResourceAmount[];
}

export interface SetQuotaResponse {}

/** What a change of a service does to a limited resource of its team. */
export interface QuotaForecast {
  readonly team: string;
  readonly resource: string;
  readonly limit: number;
  readonly used: number;
  readonly added: number;
}

/** Also removes its role bindings, tokens and receivers. Refused while it owns objects. */
export interface RemoveTeamRequest {
  readonly name: string;
}

export interface RemoveTeamResponse {}

/** Replaces the subject's role in that team. An empty role removes it. */
export interface SetRoleBindingRequest {
  readonly spec: RoleBindingSpec | null;
}

export interface SetRoleBindingResponse {}

export interface ListRoleBindingsRequest {
  readonly consistency: ReadConsistency;
}

export interface ListRoleBindingsResponse {
  readonly bindings: readonly RoleBinding[];
}

export interface CreateAccessTokenRequest {
  readonly spec: AccessTokenSpec | null;
  readonly digest: string;
  readonly lifetimeMs: number;
  /** A valid token, such as an invitation, that is removed in the same transaction. */
  readonly replacesId: string;
  /** A role that is bound to the token's user in the same transaction. */
  readonly binds: RoleGrant | null;
  /** For a program's token. */
  readonly creator: TokenCreator | null;
}

export interface CreateAccessTokenResponse {
  readonly token: AccessToken | null;
}

export interface ListAccessTokensRequest {
  readonly consistency: ReadConsistency;
  /** Instead of the valid tokens, the expired ones that are kept because they show that a program was a viewer. */
  readonly expiredViewers: boolean;
}

export interface ListAccessTokensResponse {
  readonly tokens: readonly AccessToken[];
}

export interface RemoveAccessTokenRequest {
  /** An id, a prefix of one, or the name of a user with one token. */
  readonly ref: string;
}

export interface RemoveAccessTokenResponse {}

/** Records that the user of a dashboard's session is active, which restarts its idle timeout. */
export interface TouchSessionRequest {
  readonly id: string;
}

export interface TouchSessionResponse {}

/** Removes all roles of a user or group, and the user's invitations, logins and sessions. */
export interface RemoveSubjectRequest {
  readonly subject: string;
}

export interface RemoveSubjectResponse {}

export interface SetAccessPortRequest {
  /** Null closes the port. */
  readonly setting: AccessPort | null;
}

export interface SetAccessPortResponse {}

export interface GetAccessPortRequest {
  readonly consistency: ReadConsistency;
}

export interface GetAccessPortResponse {
  /** Without its key. Null = closed. */
  readonly setting: AccessPort | null;
  /** What clients need to find and verify the port: see contract/token-text.ts. */
  readonly addresses: readonly string[];
  readonly pin: string;
}

export interface GetTokenHolderRequest {
  readonly consistency: ReadConsistency;
  readonly digest: string;
}

export interface GetTokenHolderResponse {
  /** Null = unknown, expired or revoked. */
  readonly token: AccessToken | null;
  readonly grants: readonly RoleGrant[];
}

export interface CreateReceiverRequest {
  readonly spec: ReceiverSpec | null;
  readonly url: string;
}

export interface CreateReceiverResponse {
  readonly receiver: Receiver | null;
}

export interface ListKeptImagesRequest {
  readonly consistency: ReadConsistency;
}

export interface ListVolumeCopiesRequest {
  readonly consistency: ReadConsistency;
  /** The team whose copies are listed. Empty = those that bind a directory or device, which no team owns. */
  readonly team: string;
}

export interface ListVolumeCopiesResponse {
  readonly copies: readonly VolumeCopy[];
}

export interface GetOffsiteRequest {
  readonly consistency: ReadConsistency;
}

export interface GetOffsiteResponse {
  readonly offsite: Offsite | null;
}

export interface SetProxyRequest {
  /** Null disables the proxy. */
  readonly spec: ProxySpec | null;
  /** Of its service. */
  readonly image: string;
  readonly constraints: readonly string[];
  /** Without these, a spec that has no trusted proxies or no PROXY protocol keeps the present setting. */
  readonly clearsTrustedProxies: boolean;
  readonly endsProxyProtocol: boolean;
}

export interface SetProxyResponse {
  readonly serviceId: string;
}

export interface GetProxyRequest {
  readonly consistency: ReadConsistency;
}

/** One URL of the proxy. */
export interface SiteState {
  readonly name: string;
  readonly path: string;
  readonly serviceId: string;
  readonly serviceName: string;
  /** 0 for a redirect. */
  readonly port: number;
  /** Whether clients get answers now. */
  readonly isServed: boolean;
  /** 0 without a certificate. */
  readonly expiresAtMs: number;
  readonly problem: SiteProblem | null;
  /** The proxies have it, but its service has no ready task. */
  readonly lacksOnlyTask: boolean;
  /** The leader has yet to check this route, or this release of its service. */
  readonly awaitsVisit: boolean;
  /** The port in its URL; 0 = 443. */
  readonly urlPort: number;
  /** 0 unless it shows the maintenance page. */
  readonly maintenanceSinceMs: number;
  /** Whether a user has stopped its service, or else has scaled it to 0. */
  readonly isStopped: boolean;
  readonly isAtZero: boolean;
  /** Null if it has no such protection. */
  readonly password: SiteProtection | null;
  readonly allow: SiteProtection | null;
  /** It has a valid certificate, or leaves TLS to a proxy in front. */
  readonly hasTls: boolean;
}

export interface SiteProtection {
  /** The name of the secret, or the ranges. */
  readonly values: readonly string[];
  /** The name and path of the site above that has it; empty if it is the site's own. */
  readonly inheritedFrom: string;
}

export interface SetMaintenanceRequest {
  /** A site, or a service for all of its sites. A team finds only its own. */
  readonly target: string;
  readonly isOn: boolean;
}

export interface SetMaintenanceResponse {
  /** Each name with its path. */
  readonly sites: readonly string[];
}

/** A node on which the proxy and another program want the same port. */
export interface PortClash {
  readonly nodeId: string;
  readonly text: string;
  /** The ways out. */
  readonly next: string;
}

export interface GetProxyResponse {
  /** Null if it has never been enabled. */
  readonly proxy: Proxy | null;
  /** Those of the caller's team, or all. */
  readonly sites: readonly SiteState[];
  /** Empty for a team. */
  readonly portClashes: readonly PortClash[];
  /** The nodes whose firewall closes a port of the proxy. */
  readonly closedPorts: readonly PortClash[];
}

export interface CheckProxyAccountRequest {}

export interface CheckProxyAccountResponse {
  /** Empty if the authority has accepted the account. */
  readonly error: string;
  /** Whether the error is the authority's refusal. Otherwise it has not answered, or is busy. */
  readonly isRefused: boolean;
}

export interface RenewSitesRequest {
  /** Empty = all names of the caller's team, or of the swarm. */
  readonly names: readonly string[];
}

export interface RenewSitesResponse {
  readonly names: readonly string[];
  /** For each name that was left out of all, a sentence that says why. */
  readonly skipped: readonly string[];
}

export interface ListRenewalsRequest {
  readonly consistency: ReadConsistency;
}

/** The last request for a new certificate of a name. */
export interface SiteRenewal {
  readonly name: string;
  /** Whether the proxies serve the new certificate. */
  readonly isDone: boolean;
  /** Why they do not; empty while nothing has failed. */
  readonly error: string;
  readonly expiresAtMs: number;
}

export interface ListRenewalsResponse {
  /** Those of the caller's team, or all. */
  readonly renewals: readonly SiteRenewal[];
}

export interface GrantDomainsRequest {
  readonly team: string;
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

export interface GrantDomainsResponse {}

export interface ListDataOperationsRequest {
  readonly consistency: ReadConsistency;
}

export interface ListDataOperationsResponse {
  readonly operations: readonly DataOperation[];
}

export interface ListKeptImagesResponse {
  readonly images: readonly KeptImage[];
}

export interface ListReceiversRequest {
  readonly consistency: ReadConsistency;
}

export interface ListReceiversResponse {
  readonly receivers: readonly Receiver[];
}

export interface RemoveReceiverRequest {
  /** Id, or exact name, or a prefix of the id. */
  readonly ref: string;
}

export interface RemoveReceiverResponse {}

/** The leader sends one request to the receiver, and records the result. */
export interface TestReceiverRequest {
  readonly ref: string;
}

export interface TestReceiverResponse {
  /** As in Delivery. */
  readonly error: string;
  readonly host: string;
  readonly remedy: string;
}

/** Taking an address away removes the team's receivers that needed it. */
export interface SetNotifyAddressRequest {
  readonly team: string;
  /** With one address. As a spec, it is refused while the leader could not store it. */
  readonly change: TeamSpec | null;
  readonly remove: boolean;
}

export interface SetNotifyAddressResponse {}

export interface ReadUnlockKeyRequest {}

export interface ReadUnlockKeyResponse {
  readonly unlockKey: Uint8Array;
}

export interface WatchRequest {
  readonly entries: readonly WatchRequestEntry[];
  /** Replay from after this version; absent = from now. */
  readonly resumeFrom: Version | null;
  readonly includeOldObject: boolean;
}

export interface WatchRequestEntry {
  /** Table name: node, service, task …; empty = all. */
  readonly table: string;
  /** Empty = all. */
  readonly kinds: readonly ChangeKind[];
  readonly filter: ListFilter | null;
}

export interface WatchEvent {
  readonly kind: ChangeKind;
  readonly object: StoreObject | null;
  readonly oldObject: StoreObject | null;
}

/** One commit. The first message of a stream is empty: it shows that the watch is established at `version`. */
export interface WatchMessage {
  readonly events: readonly WatchEvent[];
  readonly version: Version | null;
}

export interface ForecastLeaveRequest {}

export interface IdentityProviderSpec {
  readonly issuer: string;
  readonly clientId: string;
  /** Scheme, host and port at which browsers reach the dashboard. */
  readonly origin: string;
  /** PEM; empty = the CAs that Node.js trusts. */
  readonly caCert: string;
  readonly groupsClaim: string;
  /** Asked for besides `openid`; empty = the usual ones that the provider lists. */
  readonly scopes: readonly string[];
  /** How the secret is sent: `basic` or `post`; empty = as the provider lists, with `basic` first. */
  readonly clientAuth: string;
  /** The claim that names a user; empty = the verified address, or else the subject. */
  readonly nameClaim: string;
}

/** A swarm has one at most. Its replacement has another id, which ends the tokens that name this one. */
export interface IdentityProvider {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: IdentityProviderSpec | null;
  /** Only GetIdentityProvider returns it. */
  readonly clientSecret: string;
}

export interface Node {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: NodeSpec | null;
  readonly description: NodeDescription | null;
  readonly status: NodeStatus | null;
  /** Filled when read; null in the store and on workers. */
  readonly managerStatus: ManagerStatus | null;
  readonly certificate: Certificate | null;
  /** The role in the node's certificate; follows spec.desired_role. */
  readonly role: NodeRole;
  readonly attachments: readonly NetworkAttachment[];
  readonly vxlanUdpPort: number;
  /** Its present drain may take services below their `min_available`. Written only by control. */
  readonly isDrainForced: boolean;
  /** The paths at which replicas that each have their own directory, as those of a global service, have written on the node. */
  readonly separateDirectories: readonly string[];
}

export interface Endpoint {
  readonly spec: EndpointSpec | null;
  readonly ports: readonly PortConfig[];
  readonly virtualIps: readonly VirtualIp[];
}

/** The progress of a release. */
export interface ReleaseProgress {
  /** Index of the current step; the number of steps when the remaining tasks are being replaced. */
  readonly step: number;
  /** When that step began. */
  readonly stepSinceMs: number;
  /** When the check of the gates after that step began; 0 = not yet. */
  readonly gatesSinceMs: number;
  /** Whether the release is paused by a step of its own, and not by a failure or a user. */
  readonly waits: boolean;
}

/** The latest result of a release's gates. Written only by the gates controller. */
export interface GateReport {
  /** gates_since_ms of the release that requested the check. */
  readonly gatesSinceMs: number;
  readonly verdict: GateReportVerdict;
  /** Human-readable; empty when the gates are open. */
  readonly reason: string;
}

export interface UpdateStatus {
  readonly state: UpdateStatusState;
  readonly startedAtMs: number;
  readonly completedAtMs: number;
  readonly message: string;
  /** Null for a plain rolling update, and for rollbacks. */
  readonly release: ReleaseProgress | null;
  /** What holds the update, or has paused it, before it has replaced a task. */
  readonly obstacle: UpdateStatusObstacle;
  /** All tasks are replaced, and clients need not wait: what is left is the default period for their checks, or in Compose mode the monitor period of tasks that have followed the first. */
  readonly hasConverged: boolean;
  /** For a rollback that began by itself: why the update failed. Empty if a user asked for it, or it was not recorded. */
  readonly failure: string;
  /** The task that made the update fail, if it got far enough to have output. */
  readonly failedTaskId: string;
  /** A user has changed or started the service since this rollback began, so it has not undone the last request. */
  readonly isChangedSince: boolean;
}

export interface JobStatus {
  readonly jobIteration: Version | null;
  readonly lastExecutionMs: number;
  /** The run has no tasks and counts as complete: a rollback has restored a spec that has run before. */
  readonly isSkipped: boolean;
}

/** A current or former spec of a service. */
export interface ServiceRevision {
  /** 1, 2, 3 … in the order of the users' changes. */
  readonly number: number;
  readonly timeMs: number;
  /** Null = unknown. */
  readonly askedBy: Asker | null;
  /** An encoded ServiceSpec without registry credentials. It stays encoded because many are stored and few are read. */
  readonly spec: Uint8Array;
  /** Names of the networks that the spec refers to by id. */
  readonly networks: { readonly [key: string]: string };
}

/** A change of the replica count by the autoscaler. */
export interface ScaleStep {
  readonly atMs: number;
  readonly before: number;
  readonly after: number;
  /** Human-readable. */
  readonly reason: string;
}

/** The replica count of an autoscaled service. Written only by the autoscaler; control clears it when a user scales the service. */
export interface LoadScale {
  /** Overrides spec.replicated.replicas. */
  readonly replicas: number;
  /** The latest steps, newest last. */
  readonly steps: readonly ScaleStep[];
}

export interface Service {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: ServiceSpec | null;
  /** Version of the service at which the current spec was written. */
  readonly specVersion: Version | null;
  readonly previousSpec: ServiceSpec | null;
  readonly previousSpecVersion: Version | null;
  readonly endpoint: Endpoint | null;
  readonly updateStatus: UpdateStatus | null;
  readonly jobStatus: JobStatus | null;
  readonly pendingDelete: boolean;
  /** The latest revisions, newest last. Empty for a service that was never updated, or not since managers started to keep them. Written only by control; a rollback after a failed update does not change them. */
  readonly revisions: readonly ServiceRevision[];
  /** Null until a release reaches its first gates. */
  readonly gateReport: GateReport | null;
  /** The traceparent (W3C Trace Context) of the latest request that changed the spec; empty if that is not traced. Written only by control. */
  readonly traceparent: string;
  /** Null until a service with spec.autoscale is first scaled by load. Without that setting it has no effect. */
  readonly loadScale: LoadScale | null;
  /** Null unless the service has run in another swarm before. Written only by control, when it creates the service. */
  readonly imported: Imported | null;
  /** Added and released by manager/volumes; the orchestrator removes a released one when it starts the replica again. */
  readonly holds: readonly SlotHold[];
  /** Null until a backup was first due. Written only by manager/volumes. */
  readonly backupStatus: BackupStatus | null;
  /** Whether `swarm run` created the service for one task. It is removed when its client disconnects. */
  readonly isOneOff: boolean;
  /** Written by control. Null = it has no team, and admins have added all its mounts. */
  readonly volumeAccess: VolumeAccess | null;
  /** The values of ProcessSpec.user for which its tasks are confined. Written by control. */
  readonly confinedUsers: readonly string[];
  /** What it ran when an operator first changed it. A rollback to that is not confined. */
  readonly unconfinedTask: TaskSpec | null;
  /** Null until an init step has run once for the service. Written only by the orchestrator. */
  readonly preStart: PreStartStatus | null;
  /** The service for which the orchestrator has created this job, to run one such step. */
  readonly stepOf: string;
  /** Null until a drill is due. Written only by manager/backups/drill-status.ts. */
  readonly drillStatus: DrillStatus | null;
  /** Null until a backup is found damaged. Written only by manager/backups/found-damage.ts. */
  readonly backupDamage: BackupDamage | null;
  /** The sites that a rollback has ended, with their password and ranges; null once the service has sites again. Written with the spec. */
  readonly endedProtection: Https | null;
  /** How often it was started after a stop. Written by control. */
  readonly starts: number;
  /** `ServiceSpec.stop_timeout_ns` of the stop before the last start, for tasks that have yet to end. Written by control. */
  readonly lastStopTimeoutNs: OptionalInt64 | null;
  /** When the times of spec.volume_backup were last changed, or the swarm's schedule began to apply; 0 = not known. Written with the spec. */
  readonly backupScheduleSetAtMs: number;
  /** When its backup rule last changed so that sets may expire sooner; 0 = never. Written with the spec. */
  readonly backupRuleChangedAtMs: number;
  /** When other services' sets last had all its volumes, while it made no set of its own; 0 = never. Written by manager/backups. */
  readonly sharedBackupAtMs: number;
  /** Null unless the last write by a user was a stop, start, restart or removal in dependency order. */
  readonly intent: ServiceIntent | null;
}

/** A service's part in one request (docs/decisions/0038-stopped-services.md). Control writes it, and manager/stacks/intents.ts advances it. */
export interface ServiceIntent {
  /** The version of the state at the request. All services of the request have the same. */
  readonly id: number;
  /** `stop`, `start`, `restart` or `remove`; `wait` for a service that a start finds running. */
  readonly action: string;
  /** `waiting` for other services, `begun` or `done`. A removal is done when the tasks have ended, and its services then go together. */
  readonly phase: string;
  readonly beganAtMs: number;
  /** Why it cannot go on. It still does if the cause ends. */
  readonly error: string;
  /** Set when it is done. */
  readonly warning: string;
  readonly askedBy: Asker | null;
  readonly stopTimeoutNs: OptionalInt64 | null;
  /** When a start is done: `running`, `completed`, or `started`, which is also true of a program that has failed since. */
  readonly goal: string;
  /** For a removal, the stack whose networks, secrets and configs go too, and the label that the caller is limited to. */
  readonly stack: string;
  readonly label: string;
}

/** The progress of the init steps without per_replica. Task specs are identified by their digests. */
export interface PreStartStatus {
  /** Specs whose steps have all succeeded, the latest last. */
  readonly passed: readonly string[];
  /** The spec that the following fields are about; empty once it has been given up. */
  readonly digest: string;
  /** How many of its steps have succeeded. */
  readonly done: number;
  /** The job of the next step, while that runs or after it has failed. */
  readonly jobId: string;
  /** Why that step has failed. */
  readonly error: string;
}

/** Keeps a replica stopped while its volumes are copied. */
export interface SlotHold {
  /** 0 = the task of a global service on `node_id`. */
  readonly slot: number;
  /** The node that has all its data, where it starts again. */
  readonly nodeId: string;
  readonly isReleased: boolean;
  /** The replica's volumes are being replaced and may not fit together. The hold outlasts its operation and its leader. Without `node_id`, the replica did not run: the hold only keeps it from starting, and is removed rather than released. */
  readonly isPinned: boolean;
}

export interface BackupStatus {
  /** The latest attempt, and why it failed; empty if it did not. */
  readonly triedAtMs: number;
  readonly error: string;
  /** The latest success; 0 = none. */
  readonly madeAtMs: number;
  /** The warnings of the latest backup. */
  readonly warning: string;
  /** Why one of its backups exists only on the volume's own machine; empty if all were copied. */
  readonly notCopied: string;
  /** For each replica that was failing at its latest backup: since which set it has been so at each one. */
  readonly failingSinceMs: { readonly [key: string]: number };
  /** By which numbers its sets have been kept. These follow lower ones only with the first backup after the grace. */
  readonly keptCounts: KeptCounts | null;
  /** For each replica: the nodes that have got its latest set. */
  readonly keepers: { readonly [key: string]: BackupKeepers };
  /** With `error`: the default schedule has failed at its limit for a pause or for the disk. */
  readonly isOverDefaultLimit: boolean;
  /** The latest attempt that found the last success dated in the future; 0 = none. */
  readonly clockSetBackAtMs: number;
  /** The latest step back between the dates of two successes. */
  readonly setBack: ClockStep | null;
}

export interface ClockStep {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface BackupKeepers {
  readonly nodeIds: readonly string[];
  /** The ID of one backup of that set. */
  readonly backupId: string;
}

/** The backups on nodes that were found damaged, and are not repaired yet. */
export interface BackupDamage {
  /** For people. It names the first of `copies`. */
  readonly text: string;
  /** The service's `BackupStatus.made_at_ms` then. Without `copies`, as in release 0.6.0, the finding counts until that changes. */
  readonly backupAtMs: number;
  readonly copies: readonly DamagedCopy[];
}

export interface DamagedCopy {
  readonly backupId: string;
  readonly nodeId: string;
  /** The backup, its node and its damage. */
  readonly text: string;
  /** Why the last repair has failed; empty before the first. */
  readonly obstacle: string;
}

/** How many sets stay: the newest, and the last of this many days, weeks and months. */
export interface KeptCounts {
  readonly last: number;
  readonly daily: number;
  readonly weekly: number;
  readonly monthly: number;
}

/** The results of a service's restore drills. */
export interface DrillStatus {
  /** The command that they are about. Those of another one do not count. */
  readonly check: string;
  /** Since when a drill is due that has no result yet; 0 = none is. */
  readonly dueSinceMs: number;
  /** When the latest attempt began, and the service's `BackupStatus.made_at_ms` then. */
  readonly triedAtMs: number;
  readonly backupAtMs: number;
  /** Why that attempt has no result; empty if it has one. */
  readonly error: string;
  /** The latest drill that all replicas have passed, and the IDs of their sets; 0 = none. */
  readonly passedAtMs: number;
  readonly passedSets: readonly string[];
  /** Null unless the latest result is a failure. */
  readonly failure: DrillFailure | null;
  /** The sets that have failed a drill, with any check, and have not passed one since. The latest is last. */
  readonly failedSets: readonly string[];
  /** When a drill last passed with sets from the off-site repository, and whether that is the latest result. */
  readonly offsiteAtMs: number;
  readonly wasOffsite: boolean;
  /** Why an off-site copy has failed a drill that the nodes' files have passed; empty once a drill from there has passed. */
  readonly offsiteFailure: string;
}

/** A set that has failed its drill. */
export interface DrillFailure {
  readonly set: string;
  readonly atMs: number;
  readonly reason: string;
  /** Of the check; 0 if it has not run to its end. */
  readonly exitCode: number;
  /** The end of what it has printed. */
  readonly output: string;
}

/** A backup, restore or recovery of volumes. It is written before it has any effect, and run by the leader. Written only by manager/volumes. */
export interface DataOperation {
  readonly id: string;
  readonly meta: Meta | null;
  /** `backup`, `restore` or `recovery`, each with the field of that name. With `download` and `upload`, an archive goes to a client or comes from one, so no other leader can continue the operation. A `drill` has no field. A `move` is stored only to show how it has ended. */
  readonly kind: string;
  readonly backup: BackupOperation | null;
  readonly restore: RestoreOperation | null;
  readonly recovery: RecoveryOperation | null;
  /** The name of its service, node or volume, or the replica of a move. */
  readonly subject: string;
  /** Empty unless it is about one service. */
  readonly serviceId: string;
  /** The team whose member has asked for it, and to whose volumes it is limited. */
  readonly teamId: string;
  /** Whether it may stop replicas although their services fall below `min_available`. */
  readonly isForced: boolean;
  /** When it was asked for or became due. */
  readonly dueAtMs: number;
  readonly phase: DataOperationPhase;
  readonly attempts: number;
  /** RUNNING: when the attempt is given up. WAITING: when the next one begins. Otherwise: when it has ended. */
  readonly untilMs: number;
  /** The latest step of the attempt, as in WorkProgress, and since when it is in it. */
  readonly step: string;
  readonly stepSubject: string;
  readonly stepNode: string;
  readonly stepSinceMs: number;
  /** The replicas that the attempt has stopped or paused, as `service.slot`. */
  readonly stopped: readonly string[];
  /** Why the latest attempt has failed, and its warnings. */
  readonly error: string;
  readonly warning: string;
}

/** Stores one set for each replica of a service. */
export interface BackupOperation {
  /** The replicas that have their set, as in the IDs of backups. A further attempt leaves them out. */
  readonly doneSlots: readonly string[];
  /** As in StoredBackup. */
  readonly requestedBy: string;
}

/** Replaces the volumes of a service's replicas with those of a set. */
export interface RestoreOperation {
  /** 0 = all replicas. */
  readonly slot: number;
  /** Only sets of this time or earlier count. */
  readonly latestMs: number;
  /** Whether it must be a set of exactly that time. */
  readonly isExact: boolean;
  /** All volumes are replaced, and the replicas are released. */
  readonly isDone: boolean;
  /** For a set of a global service: the node in its ID. Empty = all nodes. */
  readonly place: string;
  /** Whether an older set may stand in for a damaged off-site copy: the user has named neither a set nor a time. */
  readonly mayFallBack: boolean;
  /** The stack whose services are restored; empty if the operation is about one service. */
  readonly stack: string;
  /** Whether it puts back what an earlier restore has replaced. */
  readonly isUndo: boolean;
  /** Written before the first volume is replaced. Further attempts and an undo go by this list. */
  readonly volumes: readonly RestoredVolume[];
  /** The data that it leaves out, each with the reason. */
  readonly uncovered: readonly string[];
}

/** A volume whose data a restore or an undo replaces. */
export interface RestoredVolume {
  readonly nodeId: string;
  readonly hostname: string;
  readonly runtime: string;
  readonly name: string;
  /** A replica that uses it. `service_id` is empty if the service was removed. */
  readonly service: string;
  readonly serviceId: string;
  readonly slot: number;
  /** For a restore: the ID of the backup. */
  readonly backupId: string;
  /** For an undo: the volume whose data is put back; empty = the volume becomes empty. */
  readonly source: string;
  /** The lineage and the team of the new data. */
  readonly dataId: string;
  readonly teamId: string;
  /** The lost node whose copy this one succeeds; empty = none. */
  readonly lostNodeId: string;
  /** Null until its replicas are stopped for the exchange. */
  readonly before: VolumeBeforeRestore | null;
  /** Whether it has its new data, and its replicas are released. */
  readonly isDone: boolean;
  /** Once it is done: the volume that has its previous data; empty = it had no files. */
  readonly replaced: string;
  /** As in VolumeCopy. */
  readonly imagePath: string;
}

/** Lets a further attempt find the previous data, if a node's answer to the exchange was lost. */
export interface VolumeBeforeRestore {
  readonly hasFiles: boolean;
  readonly dataId: string;
  /** The volumes `NAME.skep-replaced-TIME` that existed then. */
  readonly replacedNames: readonly string[];
}

/** As RecoverWork, whose passphrase is never stored. */
export interface RecoveryOperation {
  readonly nodeId: string;
  readonly to: string;
  readonly partial: boolean;
}

/** A service's state in the swarm that it was imported from. */
export interface Imported {
  /** The node that has run each slot, from slot 1 on; empty = unknown. The slot's first task goes there. */
  readonly slotNodes: readonly string[];
  /** For a job whose run ended in that swarm, the number of its completions. It runs again only when it is updated. */
  readonly completions: OptionalInt64 | null;
}

/** Why the orchestrator created a task, and when the task may start. Written only by the orchestrator. */
export interface TaskOrigin {
  /** Do not start before this time: restart delay and back-off. 0 = no delay. */
  readonly notBeforeMs: number;
  /** Number of restarts of the slot after failures, with the same spec version. */
  readonly restarts: number;
  /** Number of consecutive failures soon after the start; the back-off grows with them. */
  readonly quickFailures: number;
  /** Human-readable reason why the task exists or waits; empty for the first task of a slot. */
  readonly reason: string;
  /** started_at_ms of the update that created the task; 0 = none. */
  readonly updateStartedAtMs: number;
  /** The task of that update that failed early in this slot; empty = none. */
  readonly updateFailedTask: string;
  /** When that update's task in this slot was first seen running or failed; 0 = not yet. */
  readonly settledAtMs: number;
  /** For a move: the task that this one replaces, and requested_at_ms of the move. */
  readonly movedTaskId: string;
  readonly moveRequestedAtMs: number;
  /** Number of restarts after failures within the restart policy's window, and the used part of the window. Back-off time is not counted: a crash loop would outlast any window. */
  readonly windowRestarts: number;
  readonly windowUsedMs: number;
  /** The task on a lost node that this one replaces if it runs before that node is back. Cleared once it has taken over. */
  readonly standsInFor: string;
  /** The node with the slot's local volumes, if this task or one that it restarts was allowed to run elsewhere. */
  readonly leftVolumes: LeftVolumes | null;
  /** Whether a dependency of the service has delayed its start. Cleared when the task may preempt. */
  readonly held: boolean;
  /** Whether it replaces a preempted task. */
  readonly afterPreemption: boolean;
  /** The nodes on which earlier tasks of the slot have written to its bind mounts. The last one has the current data. */
  readonly writtenNodes: readonly LeftVolumes[];
  /** Human-readable answer of the stop rule, while that holds the task back for more than a moment. */
  readonly waitsFor: string;
  /** It has a priority, and must show that it can be prepared before it displaces other tasks. */
  readonly isTrial: boolean;
  /** It has writable storage, and was ended before it was told to start. So it has not written, whatever its node reports. */
  readonly wasOnlyPrepared: boolean;
}

/** The node on which a slot has left its local volumes. */
export interface LeftVolumes {
  readonly nodeId: string;
  /** Kept, because the node may be removed. */
  readonly hostname: string;
}

/** A request to move a running task to another node. Written only by the rebalancer. */
export interface TaskMove {
  readonly nodeId: string;
  readonly requestedAtMs: number;
}

/** A move that failed: the task stays on its node. Written only by the orchestrator. */
export interface MoveRefusal {
  /** requested_at_ms of the move. */
  readonly requestedAtMs: number;
  /** Human-readable. */
  readonly reason: string;
}

export interface Task {
  readonly id: string;
  readonly meta: Meta | null;
  /** Copied from the service when the task is created; never changed afterwards. */
  readonly spec: TaskSpec | null;
  readonly specVersion: Version | null;
  readonly serviceId: string;
  /** 1, 2, 3 … for replicated services; 0 for global ones. */
  readonly slot: number;
  readonly nodeId: string;
  readonly annotations: Annotations | null;
  readonly serviceAnnotations: Annotations | null;
  readonly status: TaskStatus | null;
  readonly desiredState: TaskState;
  readonly networks: readonly NetworkAttachment[];
  readonly endpoint: Endpoint | null;
  readonly logDriver: Driver | null;
  readonly assignedGenericResources: readonly GenericResource[];
  readonly jobIteration: Version | null;
  readonly volumes: readonly VolumeAttachment[];
  /** Null for tasks that were created only because of the service's scale. */
  readonly origin: TaskOrigin | null;
  /** Null when no move was requested. */
  readonly move: TaskMove | null;
  readonly moveRefusal: MoveRefusal | null;
  /** The node with the volumes of the slot, which is the only one that can run the task. Empty = any node. */
  readonly volumeNodeId: string;
  /** The grace period for stopping the task, which replaces the one in its spec: the service's current setting. Written by the orchestrator together with the desired state that ends the task. */
  readonly stopGracePeriodNs: OptionalInt64 | null;
  /** Whether the task finds no node only because the task that it replaces still has the slot, port or memory that it needs. Written by the scheduler. */
  readonly blockedByPredecessor: boolean;
  /** The service's traceparent, if the task was created for its spec and not to replace a failed or moved task. Written only by the orchestrator. */
  readonly traceparent: string;
  /** Its non-overlay networks, which the node's engine creates. Not stored: the dispatcher adds them to the assignment. */
  readonly nativeNetworks: readonly Network[];
  /** By name, the generations that its local volumes must have reached, or the node does not prepare it. Not stored either. */
  readonly volumeGenerations: { readonly [key: string]: number };
  /** What becomes of its anonymous volumes. Not stored either. */
  readonly imageVolumeUse: ImageVolumeUse;
  /** The volumes that its replica has had from its images. The node refuses the task if it would start without files that are in them. Not stored either. */
  readonly neededImageVolumes: readonly string[];
  /** The targets of its mounts that its replica has written to. The node refuses the task if a new volume of its image would hide files there. That of a sidecar follows its name, as in `proxy/data`. Not stored either. */
  readonly writtenMountTargets: readonly string[];
  /** Whether all image volumes of its replica on the node are needed, because its predecessor has not reported them. Not stored either. */
  readonly needsAllImageVolumes: boolean;
  /** How much of the task's life cycle its volume records include. Written only by manager/volumes, with those records. */
  readonly volumeUse: VolumeUse;
  /** Why no node may take it. Written only by the orchestrator, when it creates the task. */
  readonly volumeWait: VolumeWait;
  /** Overrides the creation time for ordering tasks within a slot. Only set if an earlier task in the slot has a later time, because a clock was ahead. Written only by the orchestrator, when it creates the task. */
  readonly orderMs: number;
  /** That of its service when the task was created. */
  readonly volumeAccess: VolumeAccess | null;
  /** Null for a container, and for a process that an admin has specified. */
  readonly confinement: Confinement | null;
  /** Set if it has to make room. Written only by the scheduler; the orchestrator then replaces the task. */
  readonly preemption: Preemption | null;
  /** It runs until its successor is prepared, which starts only after this task has stopped. The scheduler may therefore give its place to the successor. Written only by the orchestrator. */
  readonly stopsFirst: boolean;
  /** It was assigned only to be prepared: it takes no room on its node, and never starts. Written only by the scheduler. */
  readonly lacksRoom: boolean;
  /** A job's task that has ended, and whose directories a user has since said to be on the node in `origin.written_nodes`. Written only by `swarm volume choose`. */
  readonly hasOutdatedDirectories: boolean;
  /** What the volume records include of the volumes that the spec does not name. Written only by manager/volumes, with those records. An entry is one of these: - The name of an image volume from `ContainerStatus.image_volumes`. - `NAME/filled`, while the task reports files in that image volume. - The name of a changed file's volume, from the same list. - The name of an anonymous volume in which a node of release 0.6.0 has listed files. It has no record of its own. */
  readonly recordedImageVolumes: readonly string[];
  /** `Service.starts` when the task was created. */
  readonly starts: number;
}

/** The task that displaces another. */
export interface Preemption {
  readonly taskId: string;
  readonly priority: number;
}

/** A replica whose data is in a copy of a volume. */
export interface VolumeClaim {
  /** The service's name, so that the claim survives removing and recreating the service. */
  readonly service: string;
  /** 0 in a global service. */
  readonly slot: number;
  /** Whether the replica has continued on another copy, and no user has chosen between the two. */
  readonly hasLeft: boolean;
}

/** An image that a service or its rollback needs, and that exists only on nodes. Written only by manager/images. */
export interface KeptImage {
  /** The reference in the service's spec. */
  readonly id: string;
  readonly meta: Meta | null;
  /** The image id that the reference resolved to when a node last had it. */
  readonly imageId: string;
  /** Up to two nodes that have it, or had it when they last answered. Empty = it is lost. */
  readonly nodeIds: readonly string[];
  /** Why a second node did not get it. */
  readonly error: string;
  /** When it was last tagged with the name in the reference, by the clock of the node that tagged it. */
  readonly taggedAtMs: number;
}

/** What is known about a directory that tasks have written to through a bind mount. It outlives tasks and services. */
export interface Directory {
  /** The path on the nodes, or `OWNER:PATH` for a record that has only `last_use`. */
  readonly id: string;
  readonly meta: Meta | null;
  /** Whether it was on a network file system. An empty directory in its place is then a mount point whose mount is missing. */
  readonly isShared: boolean;
  /** Otherwise: the node on which a service with one task has last written to it. */
  readonly node: LeftVolumes | null;
  /** The nodes that have had the share mounted there. Whatever they have without it lies below the mount point. */
  readonly shareNodeIds: readonly string[];
  /** Where each replica has its own, for the services in Compose mode whose replicas have it on several nodes. */
  readonly replicas: readonly ReplicaDirectory[];
  /** How one service has last mounted it, on any node. This has a record of its own, because a record under the path alone says that data exists, and keeps nodes from creating the directory. */
  readonly lastUse: DirectoryUse | null;
}

export interface DirectoryUse {
  /** Where the service's containers had the directory, written as in `Task.written_mount_targets`. */
  readonly targets: readonly string[];
  /** The service's image volumes, without the `OWNER.SLOT` that begins their names. Any files that those cover were hidden already. */
  readonly imageVolumes: readonly string[];
}

export interface ReplicaDirectory {
  readonly path: string;
  /** The name, so that it holds for a service that is created again. */
  readonly service: string;
  readonly slot: number;
  readonly nodeId: string;
  readonly hostname: string;
}

/** The record of a local volume on one node. It outlives tasks, services and the node. Written only by manager/volumes. */
export interface VolumeCopy {
  /** `NODE/RUNTIME/NAME` */
  readonly id: string;
  readonly meta: Meta | null;
  readonly runtime: string;
  readonly name: string;
  readonly nodeId: string;
  /** Kept, because the node may be removed. */
  readonly hostname: string;
  readonly state: VolumeCopyState;
  readonly claims: readonly VolumeClaim[];
  /** The replicas that have claimed it ahead of their first start on it, as `SERVICE.SLOT`. Any other claim means earlier use. */
  readonly unstartedReplicas: readonly string[];
  /** The image volumes that its replicas had at their last start on it. Any files of it that those cover were hidden already. */
  readonly imageVolumesBeside: readonly string[];
  /** For a volume `NAME.skep-replaced-TIME` of a team. Null = not known, because a manager with 0.6.0 could not store it. */
  readonly formerUsers: FormerUsers | null;
  /** The stack, or otherwise the service, that used it first. */
  readonly owner: string;
  /** Lineage id, shared by all copies and backups derived from the same data. An empty new volume gets a new one. */
  readonly dataId: string;
  /** When a task last started or ended on it; 0 = never, as far as is known. */
  readonly lastUsedAtMs: number;
  /** From the latest report of its node. A copy that a task is about to create is not present yet. */
  readonly isPresent: boolean;
  readonly isEmpty: boolean;
  /** Whether its data is on a file server, in memory or with a plugin. */
  readonly isRemote: boolean;
  /** When it was found deleted although a service needed it; 0 = never, or a user has accepted the loss. */
  readonly lostAtMs: number;
  /** Whether an operation keeps new tasks away from it. */
  readonly isLocked: boolean;
  /** From the latest report of its node; empty = not known. It changes if the volume is deleted and created again, and stays if its machine joins as another node. */
  readonly instanceId: string;
  /** The team that owns it. It overrides the volume's labels, which cannot be changed. Empty = none; `-` = none any more. */
  readonly teamId: string;
  /** From the latest report of its node: whether a label shares it with all teams, and whether it refers to a directory or device there. */
  readonly isShared: boolean;
  readonly isBound: boolean;
  /** For a volume that only an image declares: the path at which it does. It outlasts the node, for a recovery. */
  readonly imagePath: string;
  /** The record is from this version of a state that may have gone back in time, and has not been compared with the disks yet; 0 = it has. */
  readonly restoredVersion: number;
  /** Whether such a comparison has ever included the copy. Until then, one without claims may have been made after that state. */
  readonly isConfirmed: boolean;
  /** From the latest report of its node: the highest of `NodeVolume.generations`. It falls only if the disk goes back in time. */
  readonly generation: number;
  /** The record or the disk is known to have gone back. If the copy is missing, its replicas wait whatever the policy says. */
  readonly hasGoneBack: boolean;
}

/** Whose data a volume had when a move or restore set that data aside. */
export interface FormerUsers {
  /** Empty if it was no service's. */
  readonly services: readonly string[];
}

/** A mount that somebody below admin has added. It must not lead to a directory or device of the node. */
export interface MountGuard {
  /** See model/data/volume-access.ts. */
  readonly key: string;
  /** The volume must also be the team's, or shared with it. */
  readonly isByMember: boolean;
}

/** Which volumes the tasks of a service may mount. It is outside the spec, so that no client can set or drop it. */
export interface VolumeAccess {
  readonly guards: readonly MountGuard[];
  /** The owner of the volumes that the tasks create. */
  readonly team: string;
  readonly teamId: string;
  /** Only in a task as its node gets it: VolumeCopy.team_id, by the volume's name. */
  readonly owners: { readonly [key: string]: string };
}

export interface Network {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: NetworkSpec | null;
  readonly driverState: Driver | null;
  readonly ipam: IpamOptions | null;
  readonly pendingDelete: boolean;
  /** Its tasks, services and nodes also get addresses in the IPv6 subnet. */
  readonly ipv6: boolean;
}

export interface JoinTokens {
  readonly worker: string;
  readonly manager: string;
}

/** A join token created by a user, in addition to the cluster's own two (JoinTokens). It becomes invalid when the root whose digest it contains is replaced. */
export interface JoinToken {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: JoinTokenSpec | null;
  /** SHA-256 of the token, which itself is not stored. */
  readonly digest: Uint8Array;
  /** Number of nodes that it has admitted. Written only by the CA server. */
  readonly uses: number;
}

export interface ReceiverSpec {
  readonly annotations: Annotations | null;
  /** It gets a request every minute instead of findings. */
  readonly heartbeat: boolean;
  /** discord, gotify or teams. Empty = Skep's own JSON. */
  readonly format: string;
  /** PEM. Empty = the CAs of the machine. */
  readonly caCert: string;
  /** Replaces Receiver.url if the label `skep.team` is set. A secret. */
  readonly teamUrl: string;
}

/** A finding of the doctor, as it is sent to a receiver. */
export interface ReportedFinding {
  readonly code: string;
  readonly level: string;
  readonly subjectKind: string;
  readonly subjectId: string;
  readonly subjectName: string;
  readonly cause: string;
  readonly evidence: string;
  readonly next: string;
  readonly resolved: boolean;
  /** For which team it was selected. Empty for a receiver of the whole swarm. */
  readonly team: string;
}

/** The result of the latest requests to a receiver. */
export interface Delivery {
  /** Empty = accepted. Never contains a part of the URL or of the reply's body. */
  readonly error: string;
  /** Failures in a row, counted only until the receiver is failing. */
  readonly failures: number;
  /** When the requests began to succeed, or to fail. */
  readonly sinceMs: number;
  /** Notices that were refused and given up since the last successful test. */
  readonly lost: number;
}

/** Where notifications go. */
export interface Receiver {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: ReceiverSpec | null;
  /** A secret: the control API returns it empty. */
  readonly url: string;
  /** Host and port of the URL. */
  readonly host: string;
  /** The findings that were queued as new, and not yet as resolved. Written only by the leader's notifier. */
  readonly open: readonly ReportedFinding[];
  /** The findings that the receiver has not accepted yet, oldest first. Written only by the leader's notifier. */
  readonly queue: readonly ReportedFinding[];
  /** Null = nothing was sent yet. */
  readonly delivery: Delivery | null;
}

export interface RootRotation {
  readonly caCert: string;
  readonly caKey: string;
  readonly crossSignedCaCert: string;
}

export interface RootCa {
  /** PEM. The key is empty with an external CA. */
  readonly caKey: string;
  readonly caCert: string;
  readonly caCertHash: string;
  readonly joinTokens: JoinTokens | null;
  readonly rootRotation: RootRotation | null;
  readonly lastForcedRotation: number;
}

export interface EncryptionKey {
  readonly subsystem: string;
  readonly algorithm: string;
  readonly key: Uint8Array;
  /** When the key was created, in milliseconds since the epoch, but always later than the previous key. */
  readonly lamportTime: number;
}

/** The TLS port on which every manager serves the API and the dashboard. */
export interface AccessPort {
  /** New with each change. */
  readonly id: string;
  readonly port: number;
  /** DNS names and IP addresses besides the managers' own. */
  readonly names: readonly string[];
  /** The user's own chain and key, PEM. Empty = each manager issues a certificate with the cluster's CA. */
  readonly certificate: string;
  readonly key: string;
}

export interface BlacklistedCertificate {
  readonly expiryMs: number;
}

/** Exactly one exists. Its id is the organisation in every certificate, its name is `default`. */
export interface Cluster {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: ClusterSpec | null;
  readonly rootCa: RootCa | null;
  /** The keys for ESP that a leader of 0.6.0 writes. Later leaders only delete them. */
  readonly networkBootstrapKeys: readonly EncryptionKey[];
  /** The lamport_time of the newest key. */
  readonly encryptionKeyLamportClock: number;
  readonly blacklistedCertificates: { readonly [key: string]: BlacklistedCertificate };
  /** The key-encryption key of locked managers; empty when autolock is off. */
  readonly unlockKey: Uint8Array;
  readonly fips: boolean;
  readonly defaultAddressPool: readonly string[];
  readonly subnetSize: number;
  readonly vxlanUdpPort: number;
  /** Null = closed. It is not in the spec, which Docker's clients rewrite. */
  readonly accessPort: AccessPort | null;
  /** When the times of the swarm's backup schedule were last changed. Written with the spec. With spec.volume_backup, 0 = when the swarm was created. For the default schedule, 0 = no leader has started it yet. */
  readonly backupScheduleSetAtMs: number;
  /** When spec.volume_backup last changed so that sets may expire sooner. Written with the spec. */
  readonly backupRuleChangedAtMs: number;
  /** The passphrase of sets on nodes that must not read them. Empty until the first such set. */
  readonly backupKey: string;
  /** How far the swarm has moved to WireGuard; it only increases. A new swarm begins with REQUIRED, and an upgraded one with OFF. `spec.plain_overlays` overrules it. */
  readonly overlayEncryption: OverlayEncryption;
  /** The damaged backups of removed services. Written by manager/backups/found-damage.ts, and at a service's removal. */
  readonly damagedBackups: readonly DamagedCopy[];
}

export interface Secret {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: SecretSpec | null;
  readonly internal: boolean;
  /** It was stored ahead of a deployment's transaction, which clears this. If none does, the leader removes it. */
  readonly isStaged: boolean;
}

export interface Config {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: ConfigSpec | null;
  /** See Secret.is_staged. */
  readonly isStaged: boolean;
}

export interface VolumePublishStatus {
  readonly nodeId: string;
  readonly state: VolumePublishStatusState;
  readonly publishContext: { readonly [key: string]: string };
  /** Why the last call to the driver failed; empty when it succeeded. */
  readonly message: string;
  /** The driver's name for the node, kept for when the node no longer exists. */
  readonly csiNodeId: string;
}

export interface VolumeInfo {
  readonly capacityBytes: number;
  readonly volumeContext: { readonly [key: string]: string };
  readonly volumeId: string;
  readonly accessibleTopology: readonly Topology[];
}

export interface Volume {
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: VolumeSpec | null;
  readonly publishStatus: readonly VolumePublishStatus[];
  readonly volumeInfo: VolumeInfo | null;
  readonly pendingDelete: boolean;
  /** The driver was asked to create the volume, and has not answered yet. */
  readonly maybeMade: boolean;
  /** Why the driver could not create or delete it in the last attempt; empty after success. */
  readonly message: string;
}

export interface Extension {
  readonly id: string;
  readonly meta: Meta | null;
  readonly annotations: Annotations | null;
  readonly description: string;
}

export interface Resource {
  readonly id: string;
  readonly meta: Meta | null;
  readonly annotations: Annotations | null;
  /** Name of the extension that defines the resource. */
  readonly kind: string;
  readonly payload: Uint8Array;
}

export interface NodeSpec {
  readonly annotations: Annotations | null;
  readonly desiredRole: NodeRole;
  readonly membership: NodeMembership;
  readonly availability: NodeAvailability;
}

export interface Mount {
  readonly type: MountType;
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
  readonly consistency: string;
  readonly bind: MountBindOptions | null;
  readonly volume: MountVolumeOptions | null;
  readonly tmpfs: MountTmpfsOptions | null;
}

export interface MountBindOptions {
  /** rprivate, private, rshared, shared, rslave or slave; empty = rprivate. */
  readonly propagation: string;
  readonly nonRecursive: boolean;
  readonly createMountpoint: boolean;
  readonly readOnlyNonRecursive: boolean;
  readonly readOnlyForceRecursive: boolean;
}

export interface MountVolumeOptions {
  readonly noCopy: boolean;
  readonly labels: { readonly [key: string]: string };
  readonly driver: Driver | null;
  readonly subpath: string;
}

export interface MountTmpfsOption {
  readonly words: readonly string[];
}

export interface MountTmpfsOptions {
  readonly sizeBytes: number;
  readonly mode: number;
  readonly options: readonly MountTmpfsOption[];
}

export interface FileTarget {
  readonly name: string;
  readonly uid: string;
  readonly gid: string;
  readonly mode: number;
}

/** Given to the runtime, not mounted (a credential spec). */
export interface RuntimeTarget {}

export interface SecretReference {
  readonly secretId: string;
  readonly secretName: string;
  readonly file: FileTarget | null;
}

export type ConfigReference = {
  readonly configId: string;
  readonly configName: string;
} & ({ readonly target: "file"; readonly file: FileTarget } | { readonly target: "runtime"; readonly runtime: RuntimeTarget } | { readonly target?: undefined });

export interface Privileges {
  readonly credentialSpec: PrivilegesCredentialSpec | null;
  readonly selinuxContext: PrivilegesSeLinuxContext | null;
  readonly seccomp: PrivilegesSeccomp | null;
  readonly apparmor: PrivilegesAppArmor | null;
  readonly noNewPrivileges: boolean;
}

export type PrivilegesCredentialSpec = {

} & ({ readonly source: "file"; readonly file: string } | { readonly source: "registry"; readonly registry: string } | { readonly source: "config"; readonly config: string } | { readonly source?: undefined });

export interface PrivilegesSeLinuxContext {
  readonly disable: boolean;
  readonly user: string;
  readonly role: string;
  readonly type: string;
  readonly level: string;
}

export interface PrivilegesSeccomp {
  /** default, unconfined or custom. */
  readonly mode: string;
  readonly profile: Uint8Array;
}

export interface PrivilegesAppArmor {
  /** default or disabled. */
  readonly mode: string;
}

export interface HealthConfig {
  readonly test: readonly string[];
  readonly intervalNs: number;
  readonly timeoutNs: number;
  readonly retries: number;
  readonly startPeriodNs: number;
  readonly startIntervalNs: number;
}

export interface DnsConfig {
  readonly nameservers: readonly string[];
  readonly search: readonly string[];
  readonly options: readonly string[];
}

export interface Ulimit {
  readonly name: string;
  readonly soft: number;
  readonly hard: number;
}

export interface ContainerSpec {
  readonly image: string;
  readonly labels: { readonly [key: string]: string };
  /** Docker's entrypoint. */
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly hostname: string;
  readonly env: readonly string[];
  readonly dir: string;
  readonly user: string;
  readonly groups: readonly string[];
  readonly privileges: Privileges | null;
  readonly init: OptionalBool | null;
  readonly tty: boolean;
  readonly openStdin: boolean;
  readonly readOnly: boolean;
  readonly stopSignal: string;
  readonly mounts: readonly Mount[];
  readonly stopGracePeriodNs: OptionalInt64 | null;
  /** base64url JSON, as in X-Registry-Auth. Never sent to clients. */
  readonly registryAuth: string;
  readonly secrets: readonly SecretReference[];
  readonly configs: readonly ConfigReference[];
  /** "IP name…" lines of /etc/hosts. */
  readonly hosts: readonly string[];
  readonly dnsConfig: DnsConfig | null;
  readonly healthcheck: HealthConfig | null;
  /** default, process or hyperv; empty = default. */
  readonly isolation: string;
  readonly sysctls: { readonly [key: string]: string };
  readonly capabilityAdd: readonly string[];
  readonly capabilityDrop: readonly string[];
  readonly ulimits: readonly Ulimit[];
  readonly oomScoreAdj: number;
  /** Devices of the node for the task: a path below /dev, `host:task`, `host:task:rwm`, or the full name of a CDI device. Only nodes that report these devices can run the task. */
  readonly devices: readonly string[];
  /** All capabilities and all devices of the node, without seccomp, AppArmor and read-only /sys. */
  readonly privileged: boolean;
  /** A bind mount of the node's engine socket leads to the engine itself, not to the swarm's API in front of it. */
  readonly ownEngineSocket: boolean;
  /** Namespaces that the container shares with its node: cgroup, ipc, pid, user, uts. */
  readonly hostNamespaces: readonly string[];
  /** Devices that the container may open, as `c 189:* rwm`. */
  readonly deviceCgroupRules: readonly string[];
  /** The container starts only when a client has attached to it. For `swarm run`. */
  readonly awaitsAttach: boolean;
  /** Run in order after the container has started. A failure stops the container. */
  readonly postStart: readonly Hook[];
  /** Run in order before the container gets its stop signal, within its grace period. */
  readonly preStop: readonly Hook[];
  /** VARIABLE=TARGET: the variable gets the content of the entry of `secrets` with that target. */
  readonly secretEnv: readonly string[];
  /** For a sidecar: when it stops, relative to the main container. */
  readonly sidecarStop: ContainerSpecSidecarStop;
  /** For a sidecar: whether its task needs it to start and to be ready. Absent = true. */
  readonly sidecarEssential: OptionalBool | null;
  /** Targets of `secrets` that the container may write to. Its node keeps what was written. */
  readonly writableSecrets: readonly string[];
  /** A tmpfs whose target is listed becomes a read-only directory, with the listed directories below it. */
  readonly readOnlyDirectories: readonly FileTarget[];
}

/** A command that runs inside a container. */
export interface Hook {
  readonly command: readonly string[];
  /** KEY=value, added to the container's environment. */
  readonly env: readonly string[];
  /** Empty = those of the container. */
  readonly user: string;
  readonly dir: string;
  readonly privileged: boolean;
}

/** A sidecar or an init step. */
export interface ExtraContainer {
  /** Unique in the task. */
  readonly name: string;
  /** For an init step, only what differs from the main container (model/containers.ts). Registry credentials are those of the main container. */
  readonly container: ContainerSpec | null;
  /** For a sidecar. An init step has those of the main container. */
  readonly resources: ResourceRequirements | null;
  /** For a sidecar. Null = that of the task. */
  readonly logDriver: Driver | null;
  /** The init step runs in each task, instead of once for the service. */
  readonly perReplica: boolean;
  /** The init step does not inherit volumes. */
  readonly noVolumes: boolean;
}

/** A plain process supervised by the worker, without a container engine. */
export interface ProcessSpec {
  /** Program and arguments; at least one. Looked up in PATH of `env` when it has no slash. */
  readonly command: readonly string[];
  /** KEY=value; templates as in containers. The worker's own environment is not inherited, except for PATH when it is not set here. */
  readonly env: readonly string[];
  readonly dir: string;
  /** user[:group], names or numbers; only where the worker runs as root. */
  readonly user: string;
  readonly stopSignal: string;
  readonly stopGracePeriodNs: OptionalInt64 | null;
  readonly healthcheck: HealthConfig | null;
  readonly secrets: readonly SecretReference[];
  readonly configs: readonly ConfigReference[];
  readonly ulimits: readonly Ulimit[];
  /** Absolute path of a directory or a tar file on the node. It becomes the root file system, under a writable layer for each task; empty = the node's own files. */
  readonly rootFs: string;
  readonly hostname: string;
  readonly labels: { readonly [key: string]: string };
  readonly mounts: readonly Mount[];
  /** The following fields need a worker that runs as root, and mean the same as for containers. */
  readonly groups: readonly string[];
  readonly readOnly: boolean;
  readonly sysctls: { readonly [key: string]: string };
  readonly capabilityAdd: readonly string[];
  readonly capabilityDrop: readonly string[];
  readonly devices: readonly string[];
  readonly noNewPrivileges: boolean;
  /** "IP name…" lines of /etc/hosts. */
  readonly hosts: readonly string[];
  readonly dnsConfig: DnsConfig | null;
}

/** Represents a container that `docker run` has attached to a network. */
export interface AttachmentSpec {
  readonly containerId: string;
}

export interface GenericRuntimeSpec {
  readonly kind: string;
  readonly typeUrl: string;
  readonly payload: Uint8Array;
}

export interface RestartPolicy {
  readonly condition: RestartPolicyCondition;
  readonly delayNs: OptionalInt64 | null;
  readonly maxAttempts: number;
  readonly windowNs: OptionalInt64 | null;
}

export interface PlacementPreference {
  /** node.labels.x or engine.labels.x */
  readonly spreadDescriptor: string;
}

/** A preference to run near or apart from services with a label. */
export interface Affinity {
  /** key or key=value, compared with service labels. */
  readonly serviceLabel: string;
  readonly apart: boolean;
}

export interface Placement {
  readonly constraints: readonly string[];
  readonly preferences: readonly PlacementPreference[];
  readonly platforms: readonly Platform[];
  readonly maxReplicas: number;
  readonly strategy: PlacementStrategy;
  readonly affinities: readonly Affinity[];
  /** Name of the external scheduler that places the tasks; empty = the built-in one. */
  readonly scheduler: string;
  /** A replica returns to the node where its slot ran before, which has its volumes. */
  readonly stickyVolumes: boolean;
  /** All nodes see the same files in the directories that the task mounts, directly or through a volume. */
  readonly sharedDirectories: boolean;
  /** The user does not want the service to wait for its data. */
  readonly startsEmpty: boolean;
}

export interface NetworkAttachmentConfig {
  /** Network id (clients may send a name; the control API resolves it). */
  readonly target: string;
  readonly aliases: readonly string[];
  readonly addresses: readonly string[];
  readonly driverOpts: { readonly [key: string]: string };
  /** Name of a predefined network of every node's runtime: "host", "bridge". Empty for the cluster's own networks. Written by the control API with the target. The task of a restore drill has "none". */
  readonly nodeNetwork: string;
  /** The task only answers the proxy on this network. Added by the control API for `https`, and never shown to clients. */
  readonly forSites: boolean;
}

export type TaskSpec = {
  readonly resources: ResourceRequirements | null;
  readonly restart: RestartPolicy | null;
  readonly placement: Placement | null;
  readonly logDriver: Driver | null;
  readonly networks: readonly NetworkAttachmentConfig[];
  /** Changing it replaces every task. */
  readonly forceUpdate: number;
  readonly resourceReferences: readonly string[];
  /** Containers in the network namespace of the main one, in the order of their start. */
  readonly sidecars: readonly ExtraContainer[];
  /** Containers that run to completion, one after the other, before the main one starts. */
  readonly preStart: readonly ExtraContainer[];
  /** While it fails, the task gets no new connections. */
  readonly readiness: Probe | null;
  /** When it fails, the task is stopped. */
  readonly liveness: Probe | null;
  /** The targets of writable bind mounts that hold data, whatever their paths suggest. */
  readonly dataTargets: readonly string[];
} & ({ readonly runtime: "container"; readonly container: ContainerSpec } | { readonly runtime: "process"; readonly process: ProcessSpec } | { readonly runtime: "attachment"; readonly attachment: AttachmentSpec } | { readonly runtime: "generic"; readonly generic: GenericRuntimeSpec } | { readonly runtime?: undefined });

/** A check of a task's port by its node. 0 = the default. */
export interface Probe {
  /** `http:PORT/PATH` or `tcp:PORT`. */
  readonly target: string;
  readonly intervalNs: number;
  readonly timeoutNs: number;
  readonly retries: number;
  readonly startPeriodNs: number;
  /** `Name: value`, for an HTTP probe. One replaces the default header with its name. */
  readonly headers: readonly string[];
  /** Added by the control API for `https`, and never shown to clients. */
  readonly forSites: boolean;
}

export interface ReplicatedMode {
  readonly replicas: number;
}

export interface GlobalMode {}

export interface ReplicatedJobMode {
  readonly maxConcurrent: number;
  readonly totalCompletions: number;
}

export interface GlobalJobMode {}

export interface UpdateConfig {
  /** 0 = all at once. */
  readonly parallelism: number;
  readonly delayNs: number;
  readonly failureAction: UpdateConfigFailureAction;
  /** Absent = 5 s. */
  readonly monitorNs: OptionalInt64 | null;
  readonly maxFailureRatio: number;
  readonly order: UpdateConfigOrder;
  /** How long a new task may take to reach the running state before it counts as failed. Absent = 10 min. */
  readonly progressDeadlineNs: OptionalInt64 | null;
}

/** Compares the value that a monitoring system gives for a release with a limit. */
export interface MetricGate {
  /** http or https, without credentials. The leader reads it. */
  readonly url: string;
  readonly comparison: MetricGateComparison;
  readonly limit: number;
}

/** The steps, gates and deadline of an update. Rollbacks ignore them. */
export interface Release {
  /** After the last one, the remaining tasks are replaced. Empty = all in one go. */
  readonly steps: readonly ReleaseStep[];
  /** Runs in a new task and has to succeed before the release goes on. Split into words as a shell does; empty = none. */
  readonly gateCommand: string;
  readonly gateMetric: MetricGate | null;
  /** How long the whole release may take; 0 = unlimited. */
  readonly deadlineNs: number;
}

export interface ReleaseWait {}

export type ReleaseStep = {

} & ({ readonly action: "perCent"; readonly perCent: number } | { readonly action: "pauseNs"; readonly pauseNs: number } | { readonly action: "wait"; readonly wait: ReleaseWait } | { readonly action?: undefined });

export interface EndpointSpec {
  readonly mode: EndpointSpecMode;
  readonly ports: readonly PortConfig[];
}

/** How clients are routed to the tasks of a service. */
export interface ClientPolicy {
  readonly externalPolicy: ClientPolicyExternalPolicy;
  /** Header that connections to published ports begin with. */
  readonly proxyProtocol: ClientPolicyProxyProtocol;
  readonly sessionAffinity: ClientPolicySessionAffinity;
}

/** Runs a job on a schedule. */
export interface Schedule {
  readonly cron: string;
  readonly timeZone: string;
  readonly concurrency: ScheduleConcurrency;
  /** How late a missed run may still start. */
  readonly startingDeadlineNs: number;
}

export interface ServiceDependency {
  readonly serviceName: string;
  readonly condition: ServiceDependencyCondition;
}

/** A metric of a monitoring system that a service is scaled by. */
export interface ScaleMetric {
  /** Read by GET from the leading manager, as in MetricGate. */
  readonly url: string;
  /** The service needs one task for each multiple of this number in the metric's value. */
  readonly perTask: number;
}

/** Scales a replicated service by the load of its tasks. */
export interface Autoscale {
  readonly replicasMin: number;
  readonly replicasMax: number;
  /** Target average usage of a task's CPU limit, or of one CPU without a limit. 0 = any. */
  readonly cpuPerCent: number;
  /** Target average usage of a task's memory limit. 0 = any. */
  readonly memoryPerCent: number;
  /** Explain the steps without making them. */
  readonly dryRun: boolean;
  /** How long fewer tasks must have been enough before scaling down; 0 = five minutes. */
  readonly coolDownNs: number;
  /** Null = none. */
  readonly metric: ScaleMetric | null;
  /** New connections per second that each task should get on average; 0 = any. */
  readonly connectionsPerTask: number;
}

/** How long a node may be unreachable. */
export interface Grace {
  readonly durationNs: number;
  /** Instead of a duration. */
  readonly forever: boolean;
}

export type ServiceSpec = {
  readonly annotations: Annotations | null;
  readonly task: TaskSpec | null;
  readonly update: UpdateConfig | null;
  readonly rollback: UpdateConfig | null;
  readonly endpoint: EndpointSpec | null;
  readonly schedule: Schedule | null;
  readonly dependsOn: readonly ServiceDependency[];
  /** The task's networks were given outside the task specification, as by old clients, which expect them there in answers. */
  readonly networksBesideTask: boolean;
  /** Null = a plain rolling update. */
  readonly release: Release | null;
  /** Null = the defaults of its fields. */
  readonly clientPolicy: ClientPolicy | null;
  /** Null = only users scale the service. */
  readonly autoscale: Autoscale | null;
  /** How long a node may be silent before the service's tasks on it are replaced. Null = the cluster's setting. */
  readonly replaceAfter: Grace | null;
  /** Null = its local volumes are not backed up on a schedule. */
  readonly volumeBackup: VolumeBackup | null;
  /** Waiting tasks with a higher one are placed first. */
  readonly priority: number;
  /** Whether its tasks may be stopped to make room for those with a higher priority. */
  readonly preemptible: boolean;
  /** Skep stops no task voluntarily if fewer than this many would be available afterwards. 0 = no limit. */
  readonly minAvailable: number;
  /** The doctor does not list its volumes as having no backup. */
  readonly needsNoBackup: boolean;
  /** Null = the swarm's proxy does not serve it. */
  readonly https: Https | null;
  /** A user has stopped it, and it has no tasks that run. Never set in a previous spec or a revision. */
  readonly stopped: boolean;
  /** The grace period of the tasks that this stop ends; 0 kills them. Null = the one in the task's spec. */
  readonly stopTimeoutNs: OptionalInt64 | null;
  /** IP addresses on its overlays that lead to it, like its virtual addresses. Changing them replaces no task. */
  readonly fixedAddresses: readonly string[];
} & ({ readonly mode: "replicated"; readonly replicated: ReplicatedMode } | { readonly mode: "global"; readonly global: GlobalMode } | { readonly mode: "replicatedJob"; readonly replicatedJob: ReplicatedJobMode } | { readonly mode: "globalJob"; readonly globalJob: GlobalJobMode } | { readonly mode?: undefined });

export interface Site {
  /** A DNS name in lower case. Its first label may be `*`. */
  readonly name: string;
  /** Empty, or a prefix such as `/api`. */
  readonly path: string;
  /** Where the tasks speak HTTP. */
  readonly port: number;
}

export interface Https {
  /** What the service speaks at the ports of its sites. */
  readonly protocol: HttpsProtocol;
  readonly affinity: HttpsAffinity;
  readonly sites: readonly Site[];
  /** Whether `www.NAME` redirects to each name that is served without a path. */
  readonly redirectsWww: boolean;
  /** Whether a trusted proxy in front ends TLS, so that the swarm needs no certificate. */
  readonly leavesTls: boolean;
  /** The name of a secret with a chain and its key, or its target in the service. Empty = the swarm gets certificates. */
  readonly certificate: string;
  /** The name of a secret with the users who may visit the sites. Empty = no password is asked for. */
  readonly password: string;
  /** The address ranges of those who may visit them. None = all. */
  readonly allow: readonly string[];
  readonly compresses: boolean;
  /** Whether the proxies log the requests. */
  readonly logs: boolean;
  /** Control writes the next three. The ids of those secrets; that of the certificate only if the tasks do not have it. */
  readonly passwordId: string;
  readonly certificateId: string;
  /** Nothing reads it. It keeps a wildcard from being stored while a manager would take it for a plain name. */
  readonly hasWildcards: boolean;
}

export interface VolumeBackup {
  /** As in Schedule. */
  readonly cron: string;
  readonly timeZone: string;
  /** Backups to keep of each volume; 0 = the default. */
  readonly keep: number;
  /** A shell command to run in the task first. */
  readonly command: string;
  /** Whether the task is stopped meanwhile. */
  readonly stop: boolean;
  /** How long the command may take; 0 = the default. */
  readonly timeoutNs: number;
  /** Whether the task is frozen meanwhile, and for how long at most; 0 = the default. */
  readonly pause: boolean;
  readonly pauseLimitNs: number;
  /** A shell command that tests a restored set. Empty = there are no drills. */
  readonly check: string;
  /** Beside `keep`, the last scheduled set of this many days, weeks and months stays, as in restic. */
  readonly keepDaily: number;
  readonly keepWeekly: number;
  readonly keepMonthly: number;
}

export interface NetworkSpec {
  readonly annotations: Annotations | null;
  readonly driver: Driver | null;
  readonly ipv6Enabled: boolean;
  readonly internal: boolean;
  readonly ipam: IpamOptions | null;
  readonly attachable: boolean;
  readonly ingress: boolean;
  readonly configFrom: string;
}

export interface OrchestrationConfig {
  /** Negative = keep all. */
  readonly taskHistoryRetentionLimit: number;
}

export interface RaftConfig {
  readonly snapshotInterval: number;
  readonly keepOldSnapshots: number;
  readonly logEntriesForSlowFollowers: number;
  readonly heartbeatTick: number;
  readonly electionTick: number;
}

export interface DispatcherConfig {
  readonly heartbeatPeriodNs: number;
}

export interface ExternalCa {
  /** Only cfssl is supported. */
  readonly protocol: string;
  readonly url: string;
  readonly options: { readonly [key: string]: string };
  readonly caCert: string;
}

export interface CaConfig {
  readonly nodeCertExpiryNs: number;
  readonly externalCas: readonly ExternalCa[];
  readonly signingCaCert: string;
  readonly signingCaKey: string;
  readonly forceRotate: number;
}

export interface TaskDefaults {
  readonly logDriver: Driver | null;
  /** Used when a service's own strategy is DEFAULT. */
  readonly strategy: PlacementStrategy;
}

/** Moves running tasks automatically to the nodes on which the scheduler would place them now. */
export interface RebalanceConfig {
  /** Maximum number of tasks moved per interval; 0 = off. */
  readonly movesMax: number;
  /** 0 = 10 min. */
  readonly intervalNs: number;
  /** How long a node must have been ready before tasks are moved to it. Absent = 5 min. */
  readonly warmUpNs: OptionalInt64 | null;
}

export interface EncryptionConfig {
  readonly autoLockManagers: boolean;
}

/** How long nodes may be unreachable before their tasks are replaced. Null = the default (model/graces.ts). */
export interface NodeGraces {
  /** For one of several replicas that keep no data. */
  readonly stateless: Grace | null;
  /** For all other tasks. */
  readonly stateful: Grace | null;
  /** After swarmd has announced its restart. */
  readonly restart: Grace | null;
  /** After a shutdown of the machine, for tasks with data on it. */
  readonly reboot: Grace | null;
}

export interface ClusterSpec {
  readonly annotations: Annotations | null;
  readonly orchestration: OrchestrationConfig | null;
  readonly raft: RaftConfig | null;
  readonly dispatcher: DispatcherConfig | null;
  readonly ca: CaConfig | null;
  readonly taskDefaults: TaskDefaults | null;
  readonly encryption: EncryptionConfig | null;
  readonly rebalance: RebalanceConfig | null;
  readonly graces: NodeGraces | null;
  readonly volumePolicy: VolumePolicy;
  /** Accounts of the nodes that operators' processes may have: ACCOUNT, or TEAM:ACCOUNT. */
  readonly processAccounts: readonly string[];
  /** How old an off-site copy must be before it expires; null = the default. */
  readonly offsiteMinAgeNs: OptionalInt64 | null;
  /** For the services that have no setting of their own. Only its times, its retention and its pause limit are set. Null = the default schedule, unless `makes_no_backups` is set. */
  readonly volumeBackup: VolumeBackup | null;
  /** Switches off the default backups of volumes and of the state. */
  readonly makesNoBackups: boolean;
  /** The volume policy `start-empty`: a replica starts on another node, without its data, unless its volumes are sticky. It is no value of `volume_policy`, because only new fields are held back until all managers can store them. */
  readonly startsEmpty: boolean;
  /** Switches WireGuard off, except for overlays with the option `encrypted`. */
  readonly plainOverlays: boolean;
  /** What notifications call the swarm. The name in `annotations` is always "default", as in swarm mode. */
  readonly displayName: string;
  /** Null or without clients = the nodes serve no metrics, except at their own `--metrics-addr`. */
  readonly metrics: MetricsConfig | null;
}

export interface SecretSpec {
  readonly annotations: Annotations | null;
  readonly data: Uint8Array;
  readonly templating: Driver | null;
  readonly driver: Driver | null;
}

export interface ConfigSpec {
  readonly annotations: Annotations | null;
  readonly data: Uint8Array;
  readonly templating: Driver | null;
}

export type VolumeAccessMode = {
  readonly scope: VolumeAccessModeScope;
  readonly sharing: VolumeAccessModeSharing;
} & ({ readonly accessType: "block"; readonly block: VolumeAccessModeBlock } | { readonly accessType: "mount"; readonly mount: VolumeAccessModeMountAccess } | { readonly accessType?: undefined });

export interface VolumeAccessModeBlock {}

export interface VolumeAccessModeMountAccess {
  readonly fsType: string;
  readonly mountFlags: readonly string[];
}

export interface Topology {
  readonly segments: { readonly [key: string]: string };
}

export interface TopologyRequirement {
  readonly requisite: readonly Topology[];
  readonly preferred: readonly Topology[];
}

export interface VolumeSecret {
  readonly key: string;
  readonly secret: string;
}

export interface CapacityRange {
  readonly requiredBytes: number;
  readonly limitBytes: number;
}

export interface VolumeSpec {
  readonly annotations: Annotations | null;
  readonly group: string;
  readonly driver: Driver | null;
  readonly accessMode: VolumeAccessMode | null;
  readonly secrets: readonly VolumeSecret[];
  readonly accessibilityRequirements: TopologyRequirement | null;
  readonly capacityRange: CapacityRange | null;
  readonly availability: NodeAvailability;
}

/** What a join token grants, and to which nodes. Never changes. */
export interface JoinTokenSpec {
  /** The name is that of the token, and may be empty. The labels are given to its nodes. */
  readonly annotations: Annotations | null;
  readonly role: NodeRole;
  /** A node may request a stricter one. */
  readonly availability: NodeAvailability;
  /** 0 = never. */
  readonly expiresAtMs: number;
  /** Maximum number of nodes that it admits; 0 = unlimited. */
  readonly usesMax: number;
  /** Address ranges (CIDR) that its nodes must come from; empty = any. */
  readonly from: readonly string[];
}

/** The Prometheus endpoint of every node. */
export interface MetricsConfig {
  /** The address ranges that may read it, in CIDR notation. */
  readonly clients: readonly string[];
  /** 0 = the default. */
  readonly port: number;
}

export interface OffsiteSpec {
  /** As restic names it, without credentials. */
  readonly repository: string;
  /** The next two are secrets. No call returns them. */
  readonly password: string;
  /** Variables for restic's backends, such as AWS_ACCESS_KEY_ID. */
  readonly env: { readonly [key: string]: string };
}

export interface OffsiteStatus {
  /** When the latest run began that has copied everything. */
  readonly copiedAtMs: number;
  /** Why the latest run has failed; empty if it has not. */
  readonly error: string;
  /** When the repository was last pruned and checked, and which manager could not open it then. */
  readonly checkedAtMs: number;
  readonly warning: string;
  /** Of the kept images, those that the repository had after the latest run. */
  readonly imageIds: readonly string[];
  /** Whether the repository has refused to delete, and when that was last tried; 0 = never. */
  readonly isAppendOnly: boolean;
  readonly deletionTriedAtMs: number;
  /** For each part of the data, when a check last read it. See manager/backups/offsite/rotation.ts. */
  readonly readAtMs: readonly number[];
  /** Null unless damage was found, and no check of all data has passed since. */
  readonly damage: OffsiteDamage | null;
  /** When that last happened. */
  readonly repairedAtMs: number;
  /** The volumes whose latest copy has gone through the leader as an archive, each with the reason. */
  readonly fullCopies: readonly string[];
  /** How many snapshots the latest run has seen. */
  readonly snapshotCount: number;
  /** The services with a latest set that the latest run has found neither on a node nor in the repository, or that a user has deleted there since. */
  readonly lackingServiceIds: readonly string[];
}

export interface OffsiteDamage {
  readonly foundAtMs: number;
  /** In restic's words. */
  readonly cause: string;
  /** The damaged files that new snapshots may rely on. */
  readonly packs: readonly string[];
  /** Whether each snapshot has been read since, and the highest serial that was. */
  readonly isSurveyed: boolean;
  readonly readSerial: number;
  /** The snapshots that cannot be read: what users call each, by its ID. */
  readonly unreadable: { readonly [key: string]: string };
}

/** What a restored swarm inherits from one of its ancestors, which may have written more since. */
export interface OffsiteInheritance {
  /** The ancestor, as its snapshots name it. */
  readonly host: string;
  /** Its snapshots up to this serial. Those that no serial orders are named. */
  readonly serial: number;
  readonly names: readonly string[];
}

/** A swarm has at most one. Written by manager/volumes, and by a restore of the swarm's state. */
export interface Offsite {
  readonly id: string;
  readonly meta: Meta | null;
  /** Null after it was removed. */
  readonly spec: OffsiteSpec | null;
  readonly setAtMs: number;
  readonly status: OffsiteStatus | null;
  /** Each time that the swarm's state was restored. See contract/offsite/snapshots.ts. */
  readonly restoredAtMs: readonly number[];
  /** The swarm is being brought back from the repository. Nothing is copied until it is set again. */
  readonly isRestoring: boolean;
  /** Settled when the restored swarm first lists the repository. */
  readonly inherited: readonly OffsiteInheritance[];
}

export interface SetOffsiteWork {
  /** Null = no more copies are made. */
  readonly spec: OffsiteSpec | null;
}

export interface CopyOffsiteWork {}

/** Gives nodes the kept images that only the repository has. */
export interface RestoreImagesWork {}

/** Only managers get this, because the repository's password opens the swarm's state. Never logged. */
export interface OffsiteTreeWork {
  readonly spec: OffsiteSpec | null;
  /** The label of the new snapshot. */
  readonly host: string;
  readonly tags: readonly string[];
  /** An earlier tree of the same volume; empty = all files are read. */
  readonly parentId: string;
  /** A snapshot that the leader has just written. Without it, the address means another repository on this node. */
  readonly witnessId: string;
}

/** Ties an ACME account to a customer of the authority (RFC 8555 §7.3.4). */
export interface AccountBinding {
  readonly id: string;
  /** Base64. No call returns it. */
  readonly key: string;
}

/** The key of the ACME account that was used with a binding, or with an empty id without one. */
export interface FormerAccount {
  readonly bindingId: string;
  /** PEM. No call returns it. */
  readonly key: string;
}

export interface ProxySpec {
  /** The contact of the ACME account; may be empty. */
  readonly email: string;
  /** The URL of an ACME server. Empty = the swarm signs the certificates with a CA of its own. */
  readonly acmeDirectory: string;
  /** PEM: the CAs of that server's HTTPS certificate. Empty = those of the leader's machine. */
  readonly acmeRoots: string;
  /** In a request, null keeps the binding while the directory stays, and an empty id removes it. */
  readonly binding: AccountBinding | null;
  /** Whether the leader asks the authority without calling the name first. */
  readonly skipsDnsCheck: boolean;
  /** The published ports. 0 = 80 and 443; in a request, 0 keeps the present one. */
  readonly httpPort: number;
  readonly httpsPort: number;
  /** The address ranges of the proxies in front, whose word on a client's address and scheme counts. */
  readonly trustedProxies: readonly string[];
  /** Whether those may begin a connection with the PROXY protocol. */
  readonly acceptsProxyProtocol: boolean;
}

/** A swarm has at most one. It outlasts `swarm proxy disable`, so that its keys do. Written by control, except for `status`. */
export interface Proxy {
  readonly id: string;
  readonly meta: Meta | null;
  /** Null while it is disabled, and then the next two are empty. */
  readonly spec: ProxySpec | null;
  readonly serviceId: string;
  readonly networkId: string;
  /** Orders that failed before this time are tried again at once. */
  readonly setAtMs: number;
  /** The key of the ACME account, in PEM. No call returns it. */
  readonly accountKey: string;
  /** An account is bound only when it is created, so each binding has its own key. This is the binding of `account_key`. */
  readonly accountBindingId: string;
  /** Many bindings work only once, so going back to one needs its key. The oldest first. */
  readonly formerAccounts: readonly FormerAccount[];
  /** The swarm's own CA for sites, in PEM. No call returns its key. */
  readonly caCertificate: string;
  readonly caKey: string;
  /** Written by manager/sites. */
  readonly status: ProxyStatus | null;
  readonly maintenance: readonly SiteMaintenance[];
}

/** A site that shows the maintenance page. */
export interface SiteMaintenance {
  readonly name: string;
  readonly path: string;
  /** It holds while this service has the site, or another of the same owner. */
  readonly serviceId: string;
  readonly owner: string;
  readonly sinceMs: number;
}

export interface ProxyStatus {
  /** By name: a digest of the routes and the certificate that all reachable proxies last had. */
  readonly served: { readonly [key: string]: string };
  /** Why a proxy does not have them all; empty if none has refused. */
  readonly error: string;
  /** The version that a proxy runs, if that is too old to hold requests with a body. */
  readonly outdatedCaddy: string;
}

/** An order at an ACME server that has not ended. It is stored before each step that depends on it. */
export interface CertificateOrder {
  readonly directory: string;
  /** The key of the new certificate, in PEM. No call returns it. */
  readonly key: string;
  /** Empty until the server has accepted the order. */
  readonly url: string;
  /** `SiteCertificate.renewals_asked` when the key was made. */
  readonly renewal: number;
}

/** What is wrong with a site. */
export interface SiteProblem {
  /** The code of its finding. */
  readonly code: string;
  readonly text: string;
  /** Set if all that is wrong is that these addresses of the name do not answer, while others do. */
  readonly silentAddresses: readonly string[];
}

/** What the leader found when it last called a site as a visitor. It is written when it changes, not for each call. */
export interface SiteVisit {
  readonly path: string;
  /** It says nothing about another route. */
  readonly routeDigest: string;
  /** The version of the service's spec, and the state of its update. */
  readonly release: string;
  /** Null if all was well. */
  readonly problem: SiteProblem | null;
  /** Whether that keeps all visitors from an answer. */
  readonly isBroken: boolean;
  /** The manager that has last got an answer at an address of the name from DNS. Another may stand behind another router. */
  readonly reachedBy: string;
  /** The name at which a redirect has ended in the proxy's error page, and the state of that name's services then. */
  readonly deadEnd: string;
  readonly deadEndState: string;
}

/** A protected site that a service has given up. Another service gets it only with a protection. */
export interface FormerSite {
  readonly path: string;
  /** Empty if 0.6.0 has removed the service. */
  readonly serviceId: string;
  /** Only the service's name, stack and team, and its password and ranges. */
  readonly spec: ServiceSpec | null;
  /** The paths below it that a service has given up since, the latest last. They have their own entries if they were still protected. */
  readonly laterPaths: readonly string[];
}

/** Written by manager/sites, except for `renewals_asked` and `former_sites`. It stays after its site is removed, until it expires and has no former sites. */
export interface SiteCertificate {
  /** The DNS name. */
  readonly id: string;
  readonly meta: Meta | null;
  /** PEM; empty until the first one is issued. No call returns the key. */
  readonly chain: string;
  readonly key: string;
  /** As `ProxySpec.acme_directory` was then. */
  readonly issuer: string;
  readonly expiresAtMs: number;
  readonly renewAtMs: number;
  /** When the last few certificates were issued, the oldest first. Empty if that is not known. */
  readonly issuedAtMs: readonly number[];
  /** Counts the requests of users for a new certificate. Written by control. */
  readonly renewalsAsked: number;
  /** That count when the last attempt began that has failed or was held back, and when the certificate's key was made. */
  readonly renewalsFailed: number;
  readonly renewalsDone: number;
  readonly order: CertificateOrder | null;
  /** Attempts that have failed in a row, with the time and the cause of the last one. */
  readonly failures: number;
  readonly failedAtMs: number;
  readonly error: string;
  readonly retryAtMs: number;
  /** What the leader found when it last called the name; null if all was well. */
  readonly reach: SiteProblem | null;
  /** One for each path of the name that has had a site check. */
  readonly visits: readonly SiteVisit[];
  /** The protected paths of the name that no service has now. Written by manager/store/left-behind.ts. */
  readonly formerSites: readonly FormerSite[];
}

/** Where the settings of a service came from. The settings themselves are in its spec. */
export interface StackService {
  readonly name: string;
  /** The labels for sites and backups that the files have. Its others were set beside the files. */
  readonly written: readonly string[];
  /** The fields that Skep has chosen because the files do not set them, such as `UpdateConfig.Order`. */
  readonly inferred: readonly string[];
  /** Its names before it was renamed, the first one first. */
  readonly formerNames: readonly string[];
}

/** A volume that the stack writes to, or has written to. */
export interface StackVolume {
  /** The name that follows from the files. */
  readonly name: string;
  /** The volume with the data, and the directory in it. They differ from `name` after the data was kept through a rename. */
  readonly volume: string;
  readonly subpath: string;
  /** The project's directory that it stands for, on the machine that deployed it; empty for a named volume. */
  readonly path: string;
}

/** Something that a deployment has left behind or ended, for the doctor. */
export interface StackNotice {
  /** `data`, `backups`, `site` or `service`. */
  readonly kind: string;
  /** The volume or path, the site, or the schedule. */
  readonly subject: string;
  readonly service: string;
  /** Whether a person, or a flag, has agreed to it. */
  readonly isConfirmed: boolean;
  /** Set by the leader if it is 0. */
  readonly timeMs: number;
}

/** A folder from which the stack was deployed, and has its name. */
export interface StackFolder {
  readonly path: string;
  /** It stays the same when the folder is renamed, and differs for a copy. */
  readonly identity: string;
}

/** What a deployment records. */
export interface StackSpec {
  /** Set by the leader: the stack's name, and the labels that decide who may access all of its services; and its mode. */
  readonly annotations: Annotations | null;
  readonly isCompose: boolean;
  /** JSON with its own format numbers, which only clients read: the stored Compose files, and what a rollback returns to. */
  readonly files: string;
  readonly previous: string;
  readonly services: readonly StackService[];
  readonly volumes: readonly StackVolume[];
  readonly notices: readonly StackNotice[];
  readonly folders: readonly StackFolder[];
  /** Digests of the notes that held at the last deployment, which the next one does not repeat. */
  readonly told: readonly string[];
}

/** A deployment or rollback that has changed a service or the files. */
export interface StackRelease {
  readonly number: number;
  readonly timeMs: number;
  readonly person: string;
  /** The images of all its services, sorted. */
  readonly images: readonly string[];
  /** A `ReleaseState` of the API, and why it has failed. Empty until it is final, or another release follows (manager/stacks/releases.ts). */
  readonly state: string;
  readonly reason: string;
  /** Its stored Compose files, each as `PATH@DIGEST`. */
  readonly files: readonly string[];
  /** For a rollback, the number of the release that it returns to. */
  readonly returnsTo: number;
}

/** Written by control. manager/stacks/forget-stacks.ts removes it once nothing is left of the stack. */
export interface Stack {
  /** Its name. */
  readonly id: string;
  readonly meta: Meta | null;
  readonly spec: StackSpec | null;
  /** The latest ones, the newest last. */
  readonly releases: readonly StackRelease[];
  /** The last specs of removed services that had data, sites or backups, the newest last. No client can write them. */
  readonly removed: readonly ServiceSpec[];
  /** Null until `spec.previous` is first written. */
  readonly previousWriter: StackWriter | null;
  /** The last version of each service in `removed`, by its name. Of two that had the same site, the later has the higher one. */
  readonly removedVersions: { readonly [key: string]: number };
  /** Whether the protected sites in `removed` were noted in `SiteCertificate.former_sites`, which 0.6.0 does not do. */
  readonly areSitesRecorded: boolean;
}

/** Any operator can write what a rollback returns to, so it matters who did. */
export interface StackWriter {
  readonly timeMs: number;
  /** Empty if the text was converted from a config. */
  readonly person: string;
  readonly configId: string;
  readonly configName: string;
}

/** A handover item: a site or an ingress port that still leads to the service which a deployment has taken it from. */
export type Passage = {
  readonly receiverId: string;
  readonly beganAtMs: number;
  /** When new connections stopped going to the source service; 0 while they still do. */
  readonly switchedAtMs: number;
} & ({ readonly entrance: "site"; readonly site: Site } | { readonly entrance: "port"; readonly port: PortConfig } | { readonly entrance?: undefined });

/** Keeps the old tasks of a service, and their way in, until the target services of its sites and ports are ready. Control begins it with a deployment, and manager/handovers.ts takes it from there. */
export interface Handover {
  /** The ID of the source service, which may have been removed. */
  readonly id: string;
  readonly meta: Meta | null;
  /** The source service's name, stack and team. */
  readonly annotations: Annotations | null;
  /** The source service's address on the proxy's network. Null if it hands over no site. */
  readonly virtualIp: VirtualIp | null;
  readonly clientPolicy: ClientPolicy | null;
  readonly passages: readonly Passage[];
  /** The options of the source service's sites, always with the id of its certificate. Null if it hands over no site. */
  readonly https: Https | null;
}

/** One object of any kind. */
export type StoreObject = {

} & ({ readonly object: "node"; readonly node: Node } | { readonly object: "service"; readonly service: Service } | { readonly object: "task"; readonly task: Task } | { readonly object: "network"; readonly network: Network } | { readonly object: "cluster"; readonly cluster: Cluster } | { readonly object: "secret"; readonly secret: Secret } | { readonly object: "config"; readonly config: Config } | { readonly object: "volume"; readonly volume: Volume } | { readonly object: "extension"; readonly extension: Extension } | { readonly object: "resource"; readonly resource: Resource } | { readonly object: "joinToken"; readonly joinToken: JoinToken } | { readonly object: "volumeCopy"; readonly volumeCopy: VolumeCopy } | { readonly object: "receiver"; readonly receiver: Receiver } | { readonly object: "keptImage"; readonly keptImage: KeptImage } | { readonly object: "team"; readonly team: Team } | { readonly object: "roleBinding"; readonly roleBinding: RoleBinding } | { readonly object: "accessToken"; readonly accessToken: AccessToken } | { readonly object: "identityProvider"; readonly identityProvider: IdentityProvider } | { readonly object: "directory"; readonly directory: Directory } | { readonly object: "dataOperation"; readonly dataOperation: DataOperation } | { readonly object: "offsite"; readonly offsite: Offsite } | { readonly object: "proxy"; readonly proxy: Proxy } | { readonly object: "siteCertificate"; readonly siteCertificate: SiteCertificate } | { readonly object: "stack"; readonly stack: Stack } | { readonly object: "handover"; readonly handover: Handover } | { readonly object?: undefined });

/** One change. CREATE contains the whole new object (its meta is filled when it is applied); UPDATE contains the whole object, or only the fields that differ from the stored one; REMOVE contains only the kind and the id. */
export interface StoreChange {
  readonly kind: ChangeKind;
  /** Version the object must have when the change is applied; 0 = do not check. */
  readonly expectedVersion: number;
  readonly object: StoreObject | null;
  readonly removeTable: string;
  readonly removeId: string;
  /** For an UPDATE: the numbers of the fields in `object`, including its id. All other fields keep their values from the expected version. Empty = `object` is complete. */
  readonly fields: readonly number[];
}

/** A transaction: applied or rejected as a whole, with the same result on every manager. */
export interface StoreTransaction {
  readonly changes: readonly StoreChange[];
  /** The proposer's leadership term. A transaction with an older term than the newest applied one is rejected. 0 = not bound to a term. */
  readonly leaderTerm: number;
  /** The proposer's wall clock, used for created_at and updated_at. */
  readonly timeMs: number;
  /** Null = unknown, as from versions of swarmd that do not record changes. */
  readonly askedBy: Asker | null;
  /** The team that the caller acts for, which may not add to the stack of another owner. Empty = not checked. */
  readonly team: string;
}

/** A chunk of a snapshot's stream. */
export interface StoreSnapshotChunk {
  /** Only in the first chunk. */
  readonly index: number;
  readonly leaderTerm: number;
  readonly objects: readonly StoreObject[];
  /** Only in the last chunk: the number of objects in all chunks. */
  readonly total: number;
  readonly last: boolean;
  /** Only in the last chunk: hash of the last line in the record of changes at that time; empty = unknown. */
  readonly changeHash: string;
}

/** An image in the engine of one node. */
export interface NodeImage {
  /** `sha256:…` */
  readonly id: string;
  readonly tags: readonly string[];
  /** `name@sha256:…` in registries. */
  readonly digests: readonly string[];
  readonly sizeBytes: number;
  readonly createdAtMs: number;
  readonly taggedAtMs: number;
  readonly os: string;
  readonly architecture: string;
  /** Digests of the uncompressed layers, the lowest first. Only in the answer for one reference. */
  readonly layers: readonly string[];
  /** Added by the leader. */
  readonly nodeId: string;
  /** With containerd's image store: the digest of the image's configuration, which is its id in the classic store. A node reports its engine's id as `id`. The leader moves that to `engine_id`, and sets `id` to this digest. */
  readonly configId: string;
  readonly engineId: string;
}

export interface VolumeName {
  /** `docker` or `process`: each runtime has its own volumes. Empty in a user's request = the runtime with that volume. */
  readonly runtime: string;
  readonly name: string;
}

/** A replica whose data is in a volume. */
export interface VolumeUser {
  readonly serviceName: string;
  readonly slot: number;
  /** Empty if it has no task there now. */
  readonly taskId: string;
  /** As in VolumeClaim. */
  readonly hasLeft: boolean;
}

/** A volume on one node. */
export interface NodeVolume {
  readonly volume: VolumeName | null;
  /** Disk usage; -1 = not measured. */
  readonly sizeBytes: number;
  readonly labels: { readonly [key: string]: string };
  /** Whether it is a directory on the node's disk, and not a file system or a volume of a plugin. */
  readonly isLocal: boolean;
  /** Whether a running or starting container mounts it. The container may be outside the swarm. */
  readonly isMounted: boolean;
  /** As in VolumeCopy. */
  readonly isEmpty: boolean;
  readonly isRemote: boolean;
  readonly instanceId: string;
  /** Whether it refers to a directory of the node, which may be on a network file system. */
  readonly bindsDirectory: boolean;
  /** The version that the task had in the store when a replica last started on it, by `service.slot`; under `.0`, the version at which it was last filled. */
  readonly generations: { readonly [key: string]: number };
  /** The latest change of a file in it; 0 = not measured. */
  readonly changedAtMs: number;
  /** Added by the leader. */
  readonly nodeId: string;
  readonly users: readonly VolumeUser[];
  /** Null for an anonymous volume. */
  readonly record: VolumeCopy | null;
  /** Whether it has data that an existing service needs. */
  readonly isProtected: boolean;
  /** Whether it is known only from the record, because its node has not listed it. */
  readonly isUnlisted: boolean;
  readonly trouble: VolumeTrouble;
  readonly pruneClass: PruneClass;
  /** For a copy on a node that is down: the node as which its machine has joined again, with this volume. */
  readonly rejoinedNodeId: string;
  /** Whether an operation of the leader is working on it, or on the volume whose new data it receives. */
  readonly isBusy: boolean;
  /** From the node: whether a stopped container outside the swarm mounts it. */
  readonly hasStoppedContainer: boolean;
  /** For an anonymous volume: the task whose container mounts it, and where. Empty if it belongs to no task. */
  readonly taskId: string;
  readonly target: string;
}

export interface ListImagesWork {
  /** A name or id; empty = all images. */
  readonly reference: string;
}

export interface ListVolumesWork {
  /** Empty = all volumes. */
  readonly name: string;
  readonly withSizes: boolean;
  /** In a user's request; empty = all nodes. */
  readonly node: string;
  /** In a user's request: answers from the records, without asking the nodes. */
  readonly recorded: boolean;
  /** In a user's request: only the recorded copies of the volumes that have a VolumeTrouble, with recent sizes. */
  readonly troubled: boolean;
  /** In a user's request: if records cannot be read, answers with what is known, and says so in `skipped_nodes`. */
  readonly partial: boolean;
}

/** Sends an image as `docker save` writes it. */
export interface SaveImageWork {
  readonly image: NodeImage | null;
  /** Number of lowest layers to omit. */
  readonly knownLayers: number;
}

/** The node answers with `known_layers`, receives the archive and answers with the image. If it already has the image, it sends only the last answer. */
export interface LoadImageWork {
  readonly image: NodeImage | null;
  /** The image's name with its tag. */
  readonly name: string;
  /** Whether a user has pushed it: the name is moved to the image, and the node keeps it unless `is_built`. */
  readonly isPushed: boolean;
  /** Whether it comes from a build, on this node or by `stack deploy --build`: the node tags it as a copy, and removes it when the swarm no longer needs it. */
  readonly isBuilt: boolean;
  /** Set for a team's upload: only these images may supply known layers, and the archive must contain every other layer. Null = any image of the node may. */
  readonly layerSources: LayerSources | null;
}

export interface LayerSources {
  /** As the node's engine names them. */
  readonly imageIds: readonly string[];
}

/** One step of a transfer. New data is collected in a separate volume, and replaces the real one in a single step. */
export interface VolumeWork {
  readonly step: VolumeWorkStep;
  readonly volume: VolumeName | null;
  readonly labels: { readonly [key: string]: string };
  readonly neededBytes: number;
  /** Whether data in the volume may be replaced. */
  readonly overwrite: boolean;
  /** SEND and EXPORT fail while a container mounts the volume. */
  readonly requireUnmounted: boolean;
  /** PREPARE: the new data starts as a copy of the volume's current data, so that only differences are sent. */
  readonly seed: boolean;
  /** COMMIT: the old data is an earlier state of the new data, and is deleted once the new data is in place. */
  readonly dropReplaced: boolean;
  /** COMMIT: the version of the store, for the volume's generation. */
  readonly generation: number;
  /** EXPORT: the volume is read as this FreezeWork has fixed it, or the step fails. */
  readonly freezeId: string;
  /** SEND_TREE: only files that were last changed before this are recognised by their inodes. */
  readonly mark: string;
  /** SEND_TREE: the node may copy the wanted files aside first. It reports the step `released` when it needs the volume no longer. */
  readonly mayStage: boolean;
  /** For MERGE. */
  readonly existing: ExistingFiles;
  /** PUT_BACK: a volume `NAME.skep-replaced-TIME` of this one. */
  readonly source: string;
}

/** The file of a scheduled backup on one node. Without its index entry, only the id and size are known. */
export interface StoredBackup {
  /** `SERVICE.SLOT/VOLUME/TIME.tar`, with `.enc` if it is encrypted. */
  readonly id: string;
  readonly sizeBytes: number;
  /** The copy that was backed up. The lineage is empty if the copy had no record then. */
  readonly runtime: string;
  readonly dataId: string;
  readonly sourceNodeId: string;
  readonly sourceHostname: string;
  readonly isEmpty: boolean;
  /** Checksum of the file, in hexadecimal. */
  readonly sha256: string;
  /** The node that has the file. Added by the leader. */
  readonly nodeId: string;
  readonly hostname: string;
  /** The team that owned the copy then. */
  readonly teamId: string;
  /** All volumes of its set: they were saved at one moment, and have the same time in their ids. Empty = it belongs to no set. */
  readonly setVolumes: readonly string[];
  /** For an off-site copy: the ID of its snapshot. Its node is `off-site` then. */
  readonly snapshotId: string;
  /** Whether a user had stopped its service then. */
  readonly wasStopped: boolean;
  /** Whether it is a tree that shares unchanged files with earlier sets. It is read as an archive, and has no `sha256`. */
  readonly isIncremental: boolean;
  /** For a tree: the size of the files that it does not share with the set before it. */
  readonly addedBytes: number;
  /** Whether the default schedule has made it. */
  readonly isUnasked: boolean;
  /** For an archive: why it is not incremental, if that was recorded. */
  readonly fullReason: string;
  /** The damage that its node has found in a tree, or in the index entry of an archive. */
  readonly damage: string;
  /** For an off-site copy: whether it is known to be unreadable, and whether an ancestor of this swarm wrote it. */
  readonly isDamaged: boolean;
  readonly isInherited: boolean;
  /** Who asked for it: "team" for the member of a team, else "user". Empty = the schedule. */
  readonly requestedBy: string;
  /** Why it has not expired; empty if it is about to. Added by the leader to listings. */
  readonly keptFor: string;
  /** For an off-site copy: whether its snapshot has the files of a tree, instead of an archive. */
  readonly isTreeCopy: boolean;
  /** The stack that has or had its service. Added by the leader to listings. */
  readonly stack: string;
  /** As in VolumeCopy, whose record may be gone when the backup is restored. */
  readonly imagePath: string;
  /** Whether this node has the archive encrypted with `Cluster.backup_key`. Other nodes may have the same ID in plain text. */
  readonly isSealed: boolean;
  /** Whether no task could write to the volume while it was read. Release 0.6.0 did not record that. */
  readonly wasAtRest: boolean;
  /** The constraints of the services that used its volumes then. They say who may read it once those services are gone. */
  readonly constraints: readonly string[];
  /** False for a set of release 0.6.0, or of a service with an external scheduler. */
  readonly knowsConstraints: boolean;
}

/** One request about the backups that a node keeps. */
export interface BackupFileWork {
  readonly step: BackupFileWorkStep;
  readonly backup: StoredBackup | null;
  readonly offsite: OffsiteTreeWork | null;
  /** Random, and the same from BEGIN_TREE to FINISH_TREE. */
  readonly treeId: string;
  /** FINISH_DRAFT and the steps that make a tree: the result takes the place of the node's damaged `backup`, and is not stored if that is gone. Needs capability version 2. */
  readonly replaces: boolean;
  /** RECEIVE_TREE: whether no other pass follows. */
  readonly isLast: boolean;
  /** Relative to the volume's root. Each character is one byte. */
  readonly path: string;
  /** LIST: the name of a service; empty = all. */
  readonly service: string;
}

/** What one pass of an incremental backup has done. */
export interface TreePass {
  /** The size of the files that were fetched or compared. Of a volume without stamps, only the large ones count. */
  readonly wantedBytes: number;
  /** Files that have changed or vanished between the sender's scan and their transfer. */
  readonly changed: number;
  readonly vanished: number;
  /** Before the last pass: the messages of rsync, if it could not copy everything. */
  readonly failure: string;
}

/** Like `export_work`, but sends the archive as it is stored: with its manifest, and encrypted if there is a key. */
export interface PackArchiveWork {
  readonly exportWork: VolumeWork | null;
  /** The lineage of the data, for the manifest. */
  readonly dataId: string;
  /** The salt of this one file, and the key that the leader has derived from it and its passphrase. Never logged. */
  readonly salt: Uint8Array;
  readonly key: Uint8Array;
}

/** Like `import_work`, but receives an archive as it is stored, unencrypted, and fails with `invalid` if that is damaged. */
export interface UnpackArchiveWork {
  readonly importWork: VolumeWork | null;
  readonly requireManifest: boolean;
}

/** A request from the leader to one node. */
export type NodeWork = {

} & ({ readonly kind: "listImages"; readonly listImages: ListImagesWork } | { readonly kind: "saveImage"; readonly saveImage: SaveImageWork } | { readonly kind: "loadImage"; readonly loadImage: LoadImageWork } | { readonly kind: "listVolumes"; readonly listVolumes: ListVolumesWork } | { readonly kind: "volume"; readonly volume: VolumeWork } | { readonly kind: "backupFile"; readonly backupFile: BackupFileWork } | { readonly kind: "freeze"; readonly freeze: FreezeWork } | { readonly kind: "openOffsite"; readonly openOffsite: OffsiteSpec } | { readonly kind: "packArchive"; readonly packArchive: PackArchiveWork } | { readonly kind: "unpackArchive"; readonly unpackArchive: UnpackArchiveWork } | { readonly kind: "buildImage"; readonly buildImage: BuildImageWork } | { readonly kind?: undefined });

/** Work whose data goes straight to another node and comes from it. The receiver answers with `listening_port` when it needs data, and the leader then asks the sender. The grant and the connection end with the session. */
export interface DirectWork {
  readonly work: NodeWork | null;
  /** Random, and the same for both nodes. It admits one connection. Never logged. */
  readonly grantId: string;
  /** The node whose certificate the other end must have. */
  readonly peerId: string;
  /** For the sender: the receiver's `host:port`. */
  readonly address: string;
}

export interface PushImageWork {
  /** Name and tag. */
  readonly name: string;
  /** Empty = every node that can run it. */
  readonly nodes: readonly string[];
  /** The image on the user's machine, whose archive the client sends after `known_layers`. Null = a node has it. */
  readonly upload: NodeImage | null;
  /** Whether one node is enough: the others fetch the image when they need it. */
  readonly toOneNode: boolean;
}

/** Runs `docker build` on a node. Its output comes as `stdout`. */
export interface BuildImageWork {
  /** Name and tag. */
  readonly name: string;
  /** Flags of `docker build`, each with its value. */
  readonly options: readonly string[];
  /** The values of `--build-arg NAME`. */
  readonly variables: { readonly [key: string]: string };
  /** The context, such as a Git repository. Empty = the input, as a tar archive. */
  readonly url: string;
}

export interface MoveWork {
  readonly service: string;
  /** 0 = its only replica. */
  readonly slot: number;
  /** Empty = the suitable node with the fewest tasks. */
  readonly node: string;
  readonly overwrite: boolean;
  /** Whether to continue even if data other than bind mounts cannot be copied. */
  readonly leaveData: boolean;
  /** Whether replicas stop even if their services fall below `min_available`. */
  readonly force: boolean;
  /** The node on which the caller has seen the replica. Empty = no condition. */
  readonly from: string;
}

/** Asks what a move of one replica, or of all data on a node, would copy and leave. Nothing is changed. */
export interface PlanMovesWork {
  /** As in MoveWork; empty = everything on `node`. */
  readonly service: string;
  readonly slot: number;
  /** The replica's target node, or otherwise the node to be emptied. */
  readonly node: string;
  /** For a node: report what a drain leaves behind if nothing is moved first. The node is not contacted. */
  readonly withoutData: boolean;
}

/** Replicas that share volumes, and so move together. */
export interface PlannedMove {
  readonly replicas: readonly VolumeUser[];
  readonly volumes: readonly string[];
  /** Whether one of them has data that is not copied. */
  readonly leavesData: boolean;
}

/** Data that stays on its node. */
export interface LeftData {
  /** One of the kinds listed in docs/api.md. */
  readonly kind: string;
  /** The name of a volume, the source of a bind mount, or the target of an anonymous volume. */
  readonly name: string;
  /** The service that owns the data; empty = none. The slot is 0 in a global service. */
  readonly serviceName: string;
  readonly slot: number;
  /** With the kind `blocked`: why the replica cannot be moved. */
  readonly reason: string;
}

export interface MovesPlan {
  readonly moves: readonly PlannedMove[];
  readonly left: readonly LeftData[];
  /** Only for a drain: the directories whose current data is on the node, even if no service mounts them now. */
  readonly directories: readonly string[];
  /** Only for a drain: the other directories that no service mounts now, of which several nodes may each have had their own. */
  readonly separateDirectories: readonly string[];
}

/** A backup, restore or removal of a volume. */
export interface UserVolumeWork {
  readonly volume: VolumeName | null;
  /** Empty = the only node that has it. */
  readonly node: string;
  /** Stops the tasks that use it meanwhile. */
  readonly stop: boolean;
  /** Backup: a shell command to run in such a task first. */
  readonly command: string;
  /** Restore: whether data may be replaced, and the size of the archive if it is known. */
  readonly overwrite: boolean;
  readonly sizeBytes: number;
  /** Removal: even if an existing service needs the data, or if only a record is left. With `stop`: as in MoveWork. */
  readonly force: boolean;
  /** Removal: unless KEPT, only if the copy still has this class, or is outdated. */
  readonly pruneClass: PruneClass;
  /** A member's backup: the tasks in which the member may run the command. */
  readonly commandTaskIds: readonly string[];
}

/** Makes one copy of a volume the current one. */
export interface ChooseVolumeWork {
  readonly volume: VolumeName | null;
  readonly node: string;
  /** The replica that should use it. Empty = its previous users, or otherwise those of the only other copy in use. */
  readonly service: string;
  readonly slot: number;
  /** Whether the volume may be missing on the node: the replicas then start without data. */
  readonly empty: boolean;
  /** As in MoveWork. */
  readonly force: boolean;
}

export interface ListBackupsWork {
  /** Empty = backups of all volumes. */
  readonly volume: string;
}

export interface StoredBackupWork {
  /** As in StoredBackup. For a removal, it can also be the ID of a set. */
  readonly id: string;
  /** Empty = any node that has the file, or for a removal all of them. */
  readonly node: string;
}

/** Restores the volumes of a down or removed node from their latest backups, and starts their replicas on them. */
export interface RecoverWork {
  readonly node: string;
  /** The target node; empty = any suitable node. */
  readonly to: string;
  /** Whether replicas start although only some of their volumes have backups. */
  readonly partial: boolean;
  /** For encrypted backups; empty = the leader's passphrase. */
  readonly passphrase: string;
}

/** Backs up the volumes of a service now, as its schedule would. */
export interface BackUpServiceWork {
  readonly service: string;
  /** As in MoveWork. */
  readonly force: boolean;
}

/** Restores a set of scheduled backups over the volumes of a service. */
export interface RestoreServiceWork {
  readonly service: string;
  readonly which: RestoreOperation | null;
  /** As in MoveWork and RecoverWork. */
  readonly force: boolean;
  readonly passphrase: string;
}

/** Restores the volumes of a service or a stack, or undoes their last restore. */
export interface RestoreDataWork {
  /** Empty if `which` names a stack. */
  readonly service: string;
  readonly which: RestoreOperation | null;
  /** As in MoveWork and RecoverWork. */
  readonly force: boolean;
  readonly passphrase: string;
  /** The ID of the only plan that may be carried out; empty = any. */
  readonly planned: string;
  /** For a stack: the ID of one of its sets. The other replicas get the sets that are closest to it in time. */
  readonly set: string;
}

/** What a RestoreDataWork would do. */
export interface RestorePlan {
  readonly id: string;
  /** When it was made, by the leader's clock. */
  readonly madeAtMs: number;
  readonly volumes: readonly RestoredVolume[];
  /** The replicas that would stop, as `service.slot`. */
  readonly stopped: readonly string[];
  /** As in RestoreOperation. */
  readonly uncovered: readonly string[];
  readonly warnings: readonly string[];
  /** For an undo: when the operation that it undoes was asked for. */
  readonly undoneAtMs: number;
  /** False while a manager cannot store what an undo needs, or if a lost node has the previous data. */
  readonly isUndoable: boolean;
}

/** Backs up the volumes of all services of a stack, including removed ones. */
export interface BackUpStackWork {
  readonly stack: string;
  /** As in MoveWork. */
  readonly force: boolean;
}

/** Lists, sends or restores a file or folder of a set. */
export interface SetFilesWork {
  readonly service: string;
  /** The replica, as in the IDs of backups; empty = the only one with a volume at `path`. */
  readonly place: string;
  /** As in RestoreOperation. */
  readonly latestMs: number;
  readonly isExact: boolean;
  /** As the container sees it, or `VOLUME:/PATH`. */
  readonly path: string;
  /** As in RecoverWork. */
  readonly passphrase: string;
  /** For reading: the files themselves, instead of their list. */
  readonly asArchive: boolean;
  readonly existing: ExistingFiles;
}

/** Tests the latest sets of a service with its check. */
export interface DrillServiceWork {
  readonly service: string;
}

/** A request from a user to the leader. */
export type SwarmWork = {

} & ({ readonly kind: "listImages"; readonly listImages: ListImagesWork } | { readonly kind: "pushImage"; readonly pushImage: PushImageWork } | { readonly kind: "listVolumes"; readonly listVolumes: ListVolumesWork } | { readonly kind: "move"; readonly move: MoveWork } | { readonly kind: "backup"; readonly backup: UserVolumeWork } | { readonly kind: "restore"; readonly restore: UserVolumeWork } | { readonly kind: "removeVolume"; readonly removeVolume: UserVolumeWork } | { readonly kind: "chooseVolume"; readonly chooseVolume: ChooseVolumeWork } | { readonly kind: "listBackups"; readonly listBackups: ListBackupsWork } | { readonly kind: "readBackup"; readonly readBackup: StoredBackupWork } | { readonly kind: "removeBackup"; readonly removeBackup: StoredBackupWork } | { readonly kind: "recover"; readonly recover: RecoverWork } | { readonly kind: "planMoves"; readonly planMoves: PlanMovesWork } | { readonly kind: "backUpService"; readonly backUpService: BackUpServiceWork } | { readonly kind: "restoreService"; readonly restoreService: RestoreServiceWork } | { readonly kind: "setOffsite"; readonly setOffsite: SetOffsiteWork } | { readonly kind: "copyOffsite"; readonly copyOffsite: CopyOffsiteWork } | { readonly kind: "drillService"; readonly drillService: DrillServiceWork } | { readonly kind: "readFiles"; readonly readFiles: SetFilesWork } | { readonly kind: "restoreFiles"; readonly restoreFiles: SetFilesWork } | { readonly kind: "fillVolume"; readonly fillVolume: UserVolumeWork } | { readonly kind: "buildImage"; readonly buildImage: BuildImageWork } | { readonly kind: "restoreImages"; readonly restoreImages: RestoreImagesWork } | { readonly kind: "planRestore"; readonly planRestore: RestoreDataWork } | { readonly kind: "restoreData"; readonly restoreData: RestoreDataWork } | { readonly kind: "backUpStack"; readonly backUpStack: BackUpStackWork } | { readonly kind?: undefined });

/** A node that has not answered. */
export interface SkippedNode {
  readonly nodeId: string;
  readonly reason: string;
}

export interface Inventory {
  readonly images: readonly NodeImage[];
  readonly volumes: readonly NodeVolume[];
  readonly skippedNodes: readonly SkippedNode[];
  readonly backups: readonly StoredBackup[];
  /** In a node's list of backups: whether its swarmd has a `--backup-dir`. */
  readonly hasBackupDir: boolean;
  /** The runtimes whose volumes a node has listed. */
  readonly volumeRuntimes: readonly string[];
  /** True in the leader's lists. A manager that forwards a list of volumes may ignore its records otherwise. */
  readonly hasRecords: boolean;
  /** The answer to PlanMovesWork. */
  readonly plan: MovesPlan | null;
  readonly treePass: TreePass | null;
  readonly restorePlan: RestorePlan | null;
}

/** What a long operation is doing. */
export interface WorkProgress {
  /** One of the steps listed in docs/api.md. */
  readonly step: string;
  /** The image, volume or replica, and the node's host name. */
  readonly subject: string;
  readonly node: string;
  /** Bytes sent in this step so far, and the estimated total; 0 = unknown. */
  readonly doneBytes: number;
  readonly totalBytes: number;
  /** Human-readable text of the steps `warning` and `relayed`. */
  readonly message: string;
  /** With the step `recovered`: the id of the backup, and its age. */
  readonly backup: string;
  readonly ageMs: number;
}

export interface ObtainImageRequest {
  /** A task of the caller. */
  readonly taskId: string;
  /** Whether nodes are searched for the image. Otherwise it is sent only if the leader knows a node that has it. */
  readonly search: boolean;
  /** One of the task's images; empty = that of its main container. */
  readonly image: string;
}

export interface ObtainImageResponse {
  /** The image that the node has now; empty if no node could provide it. */
  readonly id: string;
}

export interface ReleaseBackupsRequest {}

export interface ReleaseBackupsResponse {}

export interface NeededVolumesRequest {
  /** Empty = all volumes of the caller's engine. */
  readonly name: string;
}

/** A volume that is not removed without an explicit flag. */
export interface NeededVolume {
  readonly name: string;
  /** The replicas (`service.slot`) or services that need its data. Empty if only a move, backup or restore uses it. */
  readonly neededBy: readonly string[];
}

export interface UnneededImagesRequest {
  /** With their ids and tags. */
  readonly images: readonly NodeImage[];
}

export interface UnneededImagesResponse {
  /** Those that no service, revision or task refers to. */
  readonly ids: readonly string[];
}

export interface NeededVolumesResponse {
  readonly volumes: readonly NeededVolume[];
}

/** Fixes volumes at one moment, for EXPORT steps with this id. It needs the node feature `backup-pause`. The node answers with the progress `pause` if the tasks stay paused, or `resume` if it has cloned the volumes and they run again. It resumes them and removes the clones when the input ends or the session breaks. */
export interface FreezeWork {
  readonly id: string;
  /** The tasks of this service that mount one of the volumes are paused, with all their containers. */
  readonly serviceId: string;
  readonly runtime: string;
  readonly volumes: readonly string[];
  /** After this time the node resumes the tasks, whatever is still being read. */
  readonly limitNs: number;
  /** Whether the tasks stay in the load balancers, so that their clients wait. */
  readonly keepsTraffic: boolean;
  /** Further services whose tasks are paused like those of `service_id`. It needs the node feature `shared-pause`. */
  readonly otherServiceIds: readonly string[];
  /** Without reflinks, the node may copy the volumes aside, and pause the tasks only while it copies their last changes. It then first answers with the progress `prepared`, and pauses when it gets any data. A node of 0.6.0 ignores this. */
  readonly mayCopy: boolean;
}

export interface SessionRequest {
  readonly description: NodeDescription | null;
  /** Empty for a new session; otherwise only the description is updated. */
  readonly sessionId: string;
  /** Null if only the description is updated. */
  readonly claim: SessionClaim | null;
}

/** Lets the leader distinguish a reconnecting node from a second machine with the same identity. */
export interface SessionClaim {
  /** The last session of this agent; empty after its start. */
  readonly lastSessionId: string;
  /** The machine was refused as a clone before. It reconnects only so that it is reported. */
  readonly isClone: boolean;
}

export interface ManagerPeer {
  readonly nodeId: string;
  /** Control address. */
  readonly addr: string;
  readonly weight: number;
}

export interface SessionMessage {
  readonly sessionId: string;
  /** The node's object as the managers see it. */
  readonly node: Node | null;
  readonly managers: readonly ManagerPeer[];
  /** PEM of the roots to trust. */
  readonly rootCa: string;
  /** The leader's Raft term. */
  readonly term: number;
  /** The paths that the node is to report on in its description. */
  readonly bindSources: readonly string[];
  /** Why the node cannot encrypt, although the swarm requires that; otherwise empty. */
  readonly lacksEncryption: string;
  readonly metrics: MetricsConfig | null;
}

/** A task's resource usage, for autoscaling. */
export interface LoadSample {
  readonly taskId: string;
  readonly atMs: number;
  /** CPU time since the task started. */
  readonly cpuNs: number;
  readonly memoryBytes: number;
}

/** How many connections a node has routed to the tasks of a service, through published ports and virtual addresses. */
export interface ServiceConnections {
  readonly serviceId: string;
  /** May reset to 0. */
  readonly count: number;
}

/** The connections of the services that are counted (`OverlayService.counted`). */
export interface ConnectionCounts {
  /** Omits services without connections. */
  readonly services: readonly ServiceConnections[];
  /** Services that the node cannot count. */
  readonly unknownServiceIds: readonly string[];
}

/** How a node's clock differs from the leader's. */
export interface ClockOffset {
  readonly aheadMs: number;
  /** Margin of error in either direction: half of the round trip. */
  readonly errorMs: number;
}

export interface SwarmTime {
  /** The leader's clock. */
  readonly leaderMs: number;
  /** How far the clocks of most nodes are ahead of it. */
  readonly majorityAheadMs: number;
  /** Number of nodes that agree on this time, and of all nodes whose clocks are known. */
  readonly agreeing: number;
  readonly clocks: number;
}

export interface HeartbeatRequest {
  readonly sessionId: string;
  /** Resource usage of the tasks named in the last response. */
  readonly samples: readonly LoadSample[];
  /** Null unless the last response asked for them. */
  readonly connections: ConnectionCounts | null;
  /** Services whose clients wait on the node until a task serves. */
  readonly awaitedServiceIds: readonly string[];
  /** Changes with the node's volumes (`volumesDigest`); empty = they have not been listed. */
  readonly volumesDigest: string;
  /** The same for their generations (`generationsDigest`). */
  readonly generationsDigest: string;
  /** Measured at the previous heartbeat; null at the first. */
  readonly clockOffset: ClockOffset | null;
}

export interface HeartbeatResponse {
  /** When to send the next heartbeat. */
  readonly periodNs: number;
  /** Tasks to measure before the next heartbeat, for autoscaling and the charts. */
  readonly measuredTaskIds: readonly string[];
  /** Whether to report connections too. */
  readonly countsConnections: boolean;
  /** The time that all nodes need to connect to one manager. They spread their idle connections over it, and pace their retries by it. */
  readonly standbySpreadMs: number;
  readonly time: SwarmTime | null;
  /** The addresses of other machines that claim to be this node. */
  readonly cloneAddrs: readonly string[];
}

export interface TaskStatusUpdate {
  readonly taskId: string;
  readonly status: TaskStatus | null;
}

export interface UpdateTaskStatusRequest {
  readonly sessionId: string;
  readonly updates: readonly TaskStatusUpdate[];
}

export interface UpdateTaskStatusResponse {
  /** For this long the node reports only states that the managers may be waiting for, to reduce the leader's load. */
  readonly holdProgressMs: number;
}

export interface AssignmentsRequest {
  readonly sessionId: string;
  /** `resumeDigest` of the tasks that the node has from its last session; empty = it needs all. */
  readonly resumeDigest: string;
}

/** UPDATE: the node must stage and publish the volume. REMOVE: it must undo that, and report when it is done; all fields are filled, because the node may no longer have them. */
export interface VolumeAssignment {
  readonly id: string;
  /** The driver's id of the volume. */
  readonly volumeId: string;
  readonly driver: Driver | null;
  readonly volumeContext: { readonly [key: string]: string };
  readonly publishContext: { readonly [key: string]: string };
  readonly secrets: readonly VolumeSecret[];
  readonly accessMode: VolumeAccessMode | null;
}

export type Assignment = {

} & ({ readonly item: "task"; readonly task: Task } | { readonly item: "secret"; readonly secret: Secret } | { readonly item: "config"; readonly config: Config } | { readonly item: "volume"; readonly volume: VolumeAssignment } | { readonly item?: undefined });

export interface AssignmentChange {
  readonly action: AssignmentChangeAction;
  /** For REMOVE only the id in the item is used. */
  readonly assignment: Assignment | null;
}

export interface AssignmentsMessage {
  readonly type: AssignmentsMessageType;
  /** Sequence numbers before and after this message. A receiver with another number reopens the stream. */
  readonly appliesTo: number;
  readonly resultsIn: number;
  readonly changes: readonly AssignmentChange[];
  /** Hash over the ids and versions of all tasks assigned after this message. */
  readonly hash: string;
  /** As in UpdateTaskStatusResponse. */
  readonly holdProgressMs: number;
}

export interface UpdateVolumeStatusRequest {
  readonly sessionId: string;
  readonly updates: readonly UpdateVolumeStatusRequestUpdate[];
}

export interface UpdateVolumeStatusRequestUpdate {
  readonly id: string;
  readonly unpublished: boolean;
}

export interface UpdateVolumeStatusResponse {}

export interface EngineStoppedRequest {
  /** The containers whose processes swarmd saw when it stopped. No container runs on the machine now. */
  readonly containerIds: readonly string[];
}

export interface EngineStoppedResponse {}

export interface LogSelector {
  readonly serviceIds: readonly string[];
  readonly nodeIds: readonly string[];
  readonly taskIds: readonly string[];
}

/** How far a task's log has been read. */
export interface LogPosition {
  readonly taskId: string;
  /** Time of the last line, whole milliseconds since the epoch. Lines of that same time are sent again. */
  readonly sinceMs: number;
  /** As in LogContext. */
  readonly container: string;
}

export interface LogOptions {
  /** Empty = both. */
  readonly streams: readonly LogStream[];
  readonly follow: boolean;
  /** Last n lines of each task; none of tasks that were replaced in the slot of a service. Absent = all. */
  readonly tail: OptionalInt64 | null;
  /** Whole milliseconds since the epoch, because nanoseconds do not fit in a double; 0 = from the start. */
  readonly sinceMs: number;
  /** For these tasks, everything from the position on, regardless of tail and since_ms. */
  readonly positions: readonly LogPosition[];
  /** Only these containers of each task, named as in LogContext; none = all. */
  readonly containers: readonly string[];
}

export interface LogContext {
  readonly serviceId: string;
  readonly nodeId: string;
  readonly taskId: string;
  /** A sidecar or init step; empty = the main container. */
  readonly container: string;
}

export interface LogMessage {
  readonly context: LogContext | null;
  /** RFC 3339 with nanoseconds, as recorded by the runtime. */
  readonly timestamp: string;
  readonly stream: LogStream;
  /** One line without its newline. */
  readonly data: Uint8Array;
  readonly attrs: { readonly [key: string]: string };
}

export interface SubscribeLogsRequest {
  readonly selector: LogSelector | null;
  readonly options: LogOptions | null;
  /** Adds what the proxies have logged for the sites of the selected services. */
  readonly withRequests: boolean;
}

export interface SubscribeLogsMessage {
  readonly messages: readonly LogMessage[];
  /** For the user, when something could not be read. */
  readonly warning: string;
}

export interface ListenSubscriptionsRequest {
  readonly sessionId: string;
}

export interface SubscriptionMessage {
  readonly id: string;
  readonly selector: LogSelector | null;
  readonly options: LogOptions | null;
  readonly close: boolean;
}

export interface PublishLogsMessage {
  readonly subscriptionId: string;
  /** A message without a context has the context and attributes of the previous one; a message without a timestamp has its time. These fields are longer than most lines. */
  readonly messages: readonly LogMessage[];
  /** The node has sent everything. */
  readonly close: boolean;
  readonly warning: string;
}

export interface PublishLogsResponse {}

export interface DiskReport {
  readonly freeBytes: number;
  /** With less free space, a manager refuses changes. */
  readonly neededBytes: number;
  /** Time until a small write is durable; 0 when the write failed. */
  readonly syncNs: number;
  /** Why the write failed. */
  readonly err: string;
}

export interface ReportRequest {
  /** Leaves out what needs a probe of the disk or of a port. */
  readonly onlyState: boolean;
  /** A reachability check: the leader misses these nodes. The response then has only `heard_node_ids` and `node_count`. */
  readonly absentNodeIds: readonly string[];
}

/** A checksum of a manager's state. It holds from that version until that of the next newer digest. */
export interface StateDigest {
  readonly sinceVersion: number;
  readonly digest: number;
}

/** One manager's view of itself. */
export interface ReportResponse {
  readonly nodeId: string;
  readonly version: string;
  /** Its clock when it received the request, and when it sent the answer. */
  readonly askedAtMs: number;
  readonly answeredAtMs: number;
  /** Raft: its current term, its last durable entry, and its commit index. */
  readonly term: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly commit: number;
  /** Where its log begins; 0 from release 0.6.0. */
  readonly firstIndex: number;
  /** Node id of the leader; empty when it knows none. */
  readonly leaderId: string;
  /** The disk of its state directory. */
  readonly disk: DiskReport | null;
  /** Time of the newest change that it knows to be committed. */
  readonly changedAtMs: number;
  /** Null = it knows of no access port. */
  readonly accessPort: AccessPortReport | null;
  /** The version that it has applied, and the latest digests up to it, newest first. */
  readonly applied: number;
  readonly digests: readonly StateDigest[];
  /** The managers whose Raft port it cannot connect to. */
  readonly unreachableNodeIds: readonly string[];
  /** Whether it takes no part in Raft, because it has lost entries or has other ones than the leader. */
  readonly hasLostEntries: boolean;
  /** The ready nodes that have no connection to its control port. */
  readonly unconnectedNodeIds: readonly string[];
  /** Which of the absent nodes have just answered it, and how many nodes reach it in all. */
  readonly heardNodeIds: readonly string[];
  readonly nodeCount: number;
  /** Whether it has found out that a majority has another state. */
  readonly isOutvoted: boolean;
  /** What keeps failing in its process. */
  readonly faults: readonly LoopFault[];
  /** Null = it makes no scheduled backups of the state. */
  readonly stateBackup: StateBackupReport | null;
}

export interface StateBackupReport {
  /** The file of the newest backup, and when it was made; empty and 0 without one. */
  readonly path: string;
  readonly madeAtMs: number;
  /** When the next one is or was due; 0 while they are switched off. */
  readonly dueAtMs: number;
  /** Why the latest attempt has failed; empty if it has not. */
  readonly error: string;
}

export interface LoopFault {
  /** The name of a loop, or of a kind of request. */
  readonly loop: string;
  /** The one object that it fails for; empty for none. */
  readonly kind: string;
  readonly id: string;
  readonly sinceMs: number;
  readonly times: number;
  /** The last one. */
  readonly error: string;
}

export interface AccessPortReport {
  /** The id of the setting that the manager has applied. */
  readonly settingId: string;
  /** Advertised `host:port`. */
  readonly addr: string;
  /** Why the port does not work; empty when it does. */
  readonly failure: string;
}

export interface BeginAnewRequest {}

export interface BeginAnewResponse {}

/** An IPv4 subnet of an overlay. */
export interface OverlaySubnet {
  readonly subnet: string;
  /** An address that no task, service or node has. */
  readonly gateway: string;
  /** The subnet's own VXLAN network identifier. Nodes use it only to name interfaces. */
  readonly vni: number;
}

export interface OverlayNetwork {
  readonly id: string;
  readonly name: string;
  /** Its VXLAN network identifier. */
  readonly vni: number;
  /** CIDR strings: the subnets of the addresses of its tasks, nodes and services. */
  readonly subnets: readonly string[];
  /** Tasks on it cannot reach anything outside. */
  readonly internal: boolean;
  /** Containers that are not tasks may join it. */
  readonly attachable: boolean;
  /** The network for published ports. */
  readonly ingress: boolean;
  readonly options: { readonly [key: string]: string };
  /** UDP port of unencrypted VXLAN traffic between nodes. WireGuard has the next one. */
  readonly vxlanPort: number;
  /** The swarm's state. The option `encrypted` overrules it. */
  readonly encryption: OverlayEncryption;
  /** The IPv4 subnets among `subnets`; empty if there is only one. */
  readonly ipv4Subnets: readonly OverlaySubnet[];
  readonly labels: { readonly [key: string]: string };
}

/** A node on the overlay. On the ingress network: every node of the cluster. */
export interface OverlayNode {
  readonly nodeId: string;
  /** CIDR; empty for a node that does not support overlays. */
  readonly address: string;
  /** IP address of the node for the other nodes. */
  readonly underlay: string;
  /** The managers have lost the node, so its silence is not a fault of the overlay. */
  readonly down: boolean;
  /** MTU of the node's underlay interface, in bytes; 0 = unknown. */
  readonly mtu: number;
  /** As in `NodeNetworking`. */
  readonly wireguardKey: string;
  /** Its IPv6 address, as CIDR; empty if it has none. */
  readonly ipv6: string;
  /** Its machine no longer has the address `underlay`. */
  readonly addressLost: boolean;
}

/** A task with an address on the overlay, from its assignment to a node until it has ended. */
export interface OverlayTask {
  readonly taskId: string;
  readonly nodeId: string;
  /** Empty for a container that does not belong to a service. */
  readonly serviceId: string;
  /** IP address on the overlay. */
  readonly address: string;
  /** Its own names. The first is `web.1.<task id>`, or the name of a container that joined the network. Its aliases, its host name and the short id of its container follow. */
  readonly names: readonly string[];
  /** The task is healthy and should run, so its service's address and names route to it. A stopping task no longer serves, but keeps its address until it has ended. */
  readonly serves: boolean;
  /** On a node without overlays: the node's own ports (published_port) that forward to the task's published ports (target_port). */
  readonly nodePorts: readonly PortConfig[];
  /** Version of the service's specification that it was created from. */
  readonly specVersion: number;
  /** It is on no other network, so its answers always have this address as their source. */
  readonly onlyHere: boolean;
  /** Its IPv6 address; empty if it has none, or its node does not carry IPv6. */
  readonly ipv6: string;
  /** A container that joined the network and does not run: it keeps its address, but its names do not resolve. */
  readonly stopped: boolean;
  /** The task is stopping: a host name that it shares with other tasks resolves to those tasks. */
  readonly leaving: boolean;
  /** The short id of a container that joined the network, which is among `names`; empty until it is known. */
  readonly containerId: string;
  /** It may open no connection on this network. */
  readonly onlyAnswers: boolean;
}

/** The share of new connections for tasks with a specification that is being released. */
export interface OverlayRelease {
  readonly perCent: number;
  /** Tasks with a greater version have the new specification. */
  readonly lastGoodVersion: number;
}

export interface OverlayService {
  readonly serviceId: string;
  readonly name: string;
  /** Its other names on this overlay. */
  readonly aliases: readonly string[];
  /** Virtual IP address; empty with endpoint mode dnsrr. */
  readonly virtualIp: string;
  /** Ports that every node publishes; only on the ingress network. */
  readonly ports: readonly PortConfig[];
  /** Null = connections are distributed evenly. */
  readonly release: OverlayRelease | null;
  readonly clientPolicy: ClientPolicy | null;
  /** Its virtual IPv6 address; empty if it has none. */
  readonly virtualIpv6: string;
  /** Nodes count the connections that they route to the service. */
  readonly counted: boolean;
  /** Clients of its published TCP ports wait while no task serves. */
  readonly holdsClients: boolean;
  /** Further virtual addresses of both IP versions, to which no name resolves. */
  readonly otherVirtualIps: readonly string[];
}

/** One item that was added to an overlay, changed or removed. For removed items only the id is filled. */
export type OverlayChange = {
  readonly removed: boolean;
  /** `results_in` of the update that sent the item last. */
  readonly version: number;
} & ({ readonly item: "network"; readonly network: OverlayNetwork } | { readonly item: "node"; readonly node: OverlayNode } | { readonly item: "task"; readonly task: OverlayTask } | { readonly item: "service"; readonly service: OverlayService } | { readonly item?: undefined });

export interface OverlayUpdate {
  readonly networkId: string;
  /** Items that are not in `changes` no longer exist. */
  readonly complete: boolean;
  /** Sequence numbers before and after this update. A receiver with another number requests the complete overlay. */
  readonly appliesTo: number;
  readonly resultsIn: number;
  readonly changes: readonly OverlayChange[];
  /** Hash over all items of the overlay that the receiver then has. For an overlay sent in parts, after the last part. */
  readonly hash: string;
}

/** Changes to a node's overlays. The next message is sent when this one is acknowledged, with all changes since. */
export interface NetworkMapMessage {
  /** Identifies the message in its acknowledgement. */
  readonly number: number;
  /** Set in the first message of a stream that starts over: overlays that are not in it are not used on the node. */
  readonly complete: boolean;
  readonly updates: readonly OverlayUpdate[];
  /** Ids of networks that the node no longer uses. */
  readonly removed: readonly string[];
  /** The next message continues this one. They are applied together, and only the last is acknowledged. */
  readonly more: boolean;
}

/** The first request names the session; later ones only acknowledge. */
export interface FollowNetworksRequest {
  readonly sessionId: string;
  /** Number of the last message that the node has applied. */
  readonly acknowledged: number;
}

export interface SettleRequest {
  readonly sessionId: string;
  readonly taskId: string;
  /** The version of the task that the other nodes must know. */
  readonly version: number;
}

export interface SettleResponse {
  /** Ids of nodes that had not confirmed it before the timeout. */
  readonly behind: readonly string[];
}

export interface AttachRequest {
  /** Id or name of an attachable network. */
  readonly network: string;
  /** Names of the container on the network. */
  readonly names: readonly string[];
  /** Requested IP address; empty = any. */
  readonly address: string;
  /** If another container of the node has `address`, the two may share it. Only one of them can run at a time. */
  readonly mayShare: boolean;
}

export interface AttachResponse {
  /** The task that represents the container. */
  readonly taskId: string;
  readonly networkId: string;
  readonly networkName: string;
  /** CIDR. */
  readonly address: string;
  /** Its IPv6 address, as CIDR; empty if it has none. */
  readonly ipv6: string;
  /** The task belongs to another container with the same address. It ends when no container has the address. */
  readonly shared: boolean;
}

export interface DetachRequest {
  readonly taskId: string;
}

export interface DetachResponse {}

/** A human-readable fault of a node's networks. */
export interface NetworkFinding {
  readonly level: FindingLevel;
  readonly cause: string;
  /** The observation that shows the fault. */
  readonly evidence: string;
  /** The next command to run on the node; empty when there is nothing to do. */
  readonly next: string;
  /** The reason and subject of the node condition that it becomes if it persists; empty if it becomes none. */
  readonly reason: string;
  readonly subject: string;
}

/** The result of probing another node over an overlay. */
export interface PeerProbe {
  readonly nodeId: string;
  readonly network: string;
  /** Its address on the overlay. */
  readonly address: string;
  readonly sent: number;
  readonly lost: number;
  /** Median time until an answer; 0 when there was none. */
  readonly latencyUs: number;
  /** The largest IP packet that arrives there (0 if unknown), and the largest that tasks send, in bytes. */
  readonly mtu: number;
  readonly mtuExpected: number;
}

/** The state of a node's networks. */
export interface NetworkReport {
  readonly findings: readonly NetworkFinding[];
  /** The checks that passed. */
  readonly passed: readonly string[];
  /** A bounded selection of the other nodes. */
  readonly peers: readonly PeerProbe[];
}

export interface StreamError {
  readonly code: string;
  readonly message: string;
  readonly details: { readonly [key: string]: string };
}

export interface StreamFrame {
  readonly kind: StreamFrameKind;
  /** Chosen by the node. */
  readonly call: number;
  readonly data: Uint8Array;
  /** As `/skep.v1.Dispatcher/Heartbeat`. */
  readonly method: string;
  readonly error: StreamError | null;
  readonly bytes: number;
}

export interface StreamMessage {
  readonly frames: readonly StreamFrame[];
  /** The sender has heard nothing for a while. Any message is an answer. */
  readonly wantsAnswer: boolean;
  /** From the manager: after how much silence it asks a registered node for an answer. */
  readonly silenceMs: number;
}

export interface WatchLeadershipRequest {}

export interface Leadership {
  /** The Raft term in which this manager takes registrations; 0 = it does not lead. */
  readonly term: number;
}

export interface RaftEntry {
  readonly term: number;
  readonly index: number;
  readonly type: RaftEntryType;
  readonly data: Uint8Array;
}

export interface RaftConfState {
  readonly voters: readonly number[];
  readonly votersOutgoing: readonly number[];
  readonly learners: readonly number[];
  readonly learnersNext: readonly number[];
  readonly autoLeave: boolean;
}

export interface RaftSnapshotMeta {
  readonly index: number;
  readonly term: number;
  readonly confState: RaftConfState | null;
}

/** One message of the Raft protocol; the fields are those of raft/core/message.ts. */
export interface RaftMessage {
  readonly type: RaftMessageType;
  readonly from: number;
  readonly to: number;
  readonly term: number;
  readonly logTerm: number;
  readonly index: number;
  readonly entries: readonly RaftEntry[];
  readonly commit: number;
  readonly vote: number;
  readonly reject: boolean;
  readonly rejectHint: number;
  readonly context: number;
  readonly forced: boolean;
  readonly snapshot: RaftSnapshotMeta | null;
}

/** A member in configuration changes and snapshots. */
export interface RaftMemberRecord {
  readonly id: number;
  readonly nodeId: string;
  /** Address of its Raft port, `host:port`. */
  readonly addr: string;
  /** Address of its control API, `host:port`. */
  readonly controlAddr: string;
}

/** A snapshot with everything that a member needs to start from it. */
export interface RaftSnapshotDescription {
  readonly meta: RaftSnapshotMeta | null;
  readonly members: readonly RaftMemberRecord[];
  /** Ids of removed members; they are never reused. */
  readonly removed: readonly number[];
  /** Length and SHA-256 of the unencrypted content. */
  readonly size: number;
  readonly sha256: Uint8Array;
}

/** First message of every stream: identifies the sender, its current run and the receiver. A mismatch ends the stream. */
export interface RaftHello {
  readonly version: number;
  readonly clusterId: string;
  readonly from: number;
  readonly to: number;
  /** How often the sender was started; never decreases. */
  readonly boot: number;
  /** The sender's addresses: the receiver's log may not have them yet. */
  readonly addr: string;
  readonly controlAddr: string;
  /** The sender's last durable entry. If it is below the last one that it has acknowledged, it has lost entries. */
  readonly lastIndex: number;
  /** The highest term, committed index and count of starts that the sender has seen the receiver have. */
  readonly seenTerm: number;
  readonly seenIndex: number;
  readonly seenBoot: number;
}

/** All messages of one turn for one peer. */
export interface RaftFrame {
  readonly messages: readonly RaftMessage[];
}

export type RaftExchangeRequest = {

} & ({ readonly kind: "hello"; readonly hello: RaftHello } | { readonly kind: "frame"; readonly frame: RaftFrame } | { readonly kind?: undefined });

export interface RaftExchangeResponse {}

export interface RaftSnapshotOffer {
  readonly hello: RaftHello | null;
  /** The core's message, handled once the content is complete. */
  readonly message: RaftMessage | null;
  readonly description: RaftSnapshotDescription | null;
}

export interface RaftSnapshotChunk {
  readonly offset: number;
  readonly data: Uint8Array;
  /** CRC-32 of data. */
  readonly crc32: number;
}

export type RaftInstallSnapshotRequest = {

} & ({ readonly kind: "offer"; readonly offer: RaftSnapshotOffer } | { readonly kind: "chunk"; readonly chunk: RaftSnapshotChunk } | { readonly kind?: undefined });

export type RaftInstallSnapshotResponse = {

} & ({ readonly kind: "resume"; readonly resume: number } | { readonly kind: "complete"; readonly complete: boolean } | { readonly kind?: undefined });

export interface OffersRequest {
  /** The scheduler's name in the services' placement; chosen by the caller. */
  readonly scheduler: string;
}

/** A pending task. */
export interface PendingTask {
  readonly id: string;
  readonly serviceId: string;
  readonly serviceName: string;
  readonly serviceLabels: { readonly [key: string]: string };
  readonly slot: number;
  /** For tasks of global services: the only node that can run the task. */
  readonly nodeId: string;
  readonly reservations: Resources | null;
  readonly placement: Placement | null;
  readonly ports: readonly PortConfig[];
  /** The required runtime: "docker", "process", or empty for any. */
  readonly runtime: string;
}

export interface ServiceShare {
  readonly serviceId: string;
  /** Tasks that run or should run. */
  readonly tasks: number;
}

/** A node and its free resources. */
export interface NodeOffer {
  readonly id: string;
  readonly hostname: string;
  readonly role: NodeRole;
  readonly addr: string;
  /** The node is up and accepts new tasks. */
  readonly available: boolean;
  readonly labels: { readonly [key: string]: string };
  readonly engineLabels: { readonly [key: string]: string };
  readonly platform: Platform | null;
  readonly runtimes: readonly string[];
  readonly total: Resources | null;
  /** Not reserved by any task. Negative if the node has lost resources since. Named resources are reported like discrete ones, by the number of free units. */
  readonly free: Resources | null;
  readonly services: readonly ServiceShare[];
}

export interface OffersMessage {
  readonly type: OffersMessageType;
  /** New and changed tasks. */
  readonly tasks: readonly PendingTask[];
  /** Tasks that were placed, have ended or were removed. */
  readonly goneTaskIds: readonly string[];
  readonly nodes: readonly NodeOffer[];
  readonly goneNodeIds: readonly string[];
  /** More of the current state follows immediately. */
  readonly more: boolean;
}

export interface TaskPlacement {
  readonly taskId: string;
  readonly nodeId: string;
}

export interface PlaceRequest {
  readonly scheduler: string;
  readonly placements: readonly TaskPlacement[];
}

export interface PlacementResult {
  readonly taskId: string;
  readonly outcome: PlacementResultOutcome;
  /** What the node lacks, by filter. */
  readonly lacks: readonly Lack[];
}

export interface PlaceResponse {
  /** One for each placement, in the same order. */
  readonly results: readonly PlacementResult[];
}

export interface TerminalWindow {
  readonly rows: number;
  readonly columns: number;
}

export interface ExecAsk {
  readonly command: readonly string[];
  /** KEY=value, added to the task's environment. Never logged. */
  readonly env: readonly string[];
  /** Empty = the task's user. */
  readonly user: string;
  /** Empty = the task's directory. */
  readonly dir: string;
  readonly stdin: boolean;
  /** Absent = no terminal. */
  readonly terminal: TerminalWindow | null;
  /** For a command of an operator. Set by the leader. */
  readonly confinement: Confinement | null;
}

export interface TopAsk {}

/** Sends a signal to the main process of a task. The answer is `started`. */
export interface SignalAsk {
  /** Such as SIGHUP. */
  readonly name: string;
}

export interface StatsAsk {
  /** Milliseconds between samples; 0 = only one sample. */
  readonly periodMs: number;
  /** Adds a sample for each sidecar. */
  readonly sidecars: boolean;
}

export interface DialAsk {
  /** TCP port, as seen by the task itself. */
  readonly port: number;
}

/** Examines the node's networks. */
export interface NetworksAsk {
  /** Repairs what the node can repair. */
  readonly fix: boolean;
}

/** Runs a command in a new task created from a service's spec. */
export interface RunAsk {
  readonly service: string;
  readonly exec: ExecAsk | null;
  /** The command takes the place of the container's entrypoint, instead of being appended to it. */
  readonly replacesEntrypoint: boolean;
  /** The slot whose local volumes it mounts, on the node with their current copies; 0 = it gets no volumes. */
  readonly volumesOfSlot: number;
}

/** Runs the command of a spec in a new task, with the data of the service that has its name. That need not exist. */
export interface RunSpecAsk {
  readonly spec: ServiceSpec | null;
  /** The service with that name when the caller's rights were checked; empty if there was none. */
  readonly serviceId: string;
  /** Its command and user repeat those of the spec, for the audit log. */
  readonly exec: ExecAsk | null;
  readonly publishesPorts: boolean;
  readonly usesAliases: boolean;
  /** The command goes on without the client, whose output is the name of the one-off service. */
  readonly detaches: boolean;
  /** With `detaches`: that service is removed also if the command fails. */
  readonly removesFailed: boolean;
}

/** Copies files out of a task or into it. */
export interface ArchiveAsk {
  /** stat, read or write. */
  readonly action: string;
  readonly path: string;
  readonly copiesOwner: boolean;
  /** The sender is no admin, so the node passes on only plain files. */
  readonly isPlain: boolean;
}

/** A request for one or more tasks on the same node, or for the node itself. */
export type AccessRequest = {
  /** One task; several for stats; none for the node itself. */
  readonly taskIds: readonly string[];
  /** Only for requests that concern no task. */
  readonly nodeId: string;
  /** The client's description of itself, for the audit log. It is not verified. */
  readonly client: string;
  /** For exec, archive and top: a sidecar or init step; empty = the main container. */
  readonly container: string;
  /** For node_work and direct: the node sends `active` every few seconds while the work advances. A node of 0.6.0 does not. */
  readonly reportsActivity: boolean;
} & ({ readonly kind: "exec"; readonly exec: ExecAsk } | { readonly kind: "top"; readonly top: TopAsk } | { readonly kind: "stats"; readonly stats: StatsAsk } | { readonly kind: "dial"; readonly dial: DialAsk } | { readonly kind: "networks"; readonly networks: NetworksAsk } | { readonly kind: "archive"; readonly archive: ArchiveAsk } | { readonly kind: "work"; readonly work: SwarmWork } | { readonly kind: "run"; readonly run: RunAsk } | { readonly kind: "runSpec"; readonly runSpec: RunSpecAsk } | { readonly kind: "nodeWork"; readonly nodeWork: NodeWork } | { readonly kind: "attach"; readonly attach: ExecAsk } | { readonly kind: "direct"; readonly direct: DirectWork } | { readonly kind: "signal"; readonly signal: SignalAsk } | { readonly kind?: undefined });

/** Messages to the node. The first one is the request (`ask`). */
export type AccessInput = {

} & ({ readonly kind: "ask"; readonly ask: AccessRequest } | { readonly kind: "data"; readonly data: Uint8Array } | { readonly kind: "end"; readonly end: boolean } | { readonly kind: "resize"; readonly resize: TerminalWindow } | { readonly kind: "signal"; readonly signal: string } | { readonly kind?: undefined });

export interface TaskProcesses {
  readonly titles: readonly string[];
  readonly rows: readonly TaskProcessesRow[];
}

export interface TaskProcessesRow {
  readonly cells: readonly string[];
}

export interface TaskSample {
  readonly taskId: string;
  /** Time of the sample, milliseconds since the epoch. */
  readonly atMs: number;
  /** CPU time since the task's start. */
  readonly cpuNs: number;
  readonly memoryBytes: number;
  readonly memoryLimitBytes: number;
  /** In this and the following fields, -1 = unknown. */
  readonly pids: number;
  readonly networkReceivedBytes: number;
  readonly networkSentBytes: number;
  readonly blockReadBytes: number;
  readonly blockWrittenBytes: number;
  /** Why there are no values; empty when there are. */
  readonly error: string;
  /** A sidecar; empty = the main container. */
  readonly container: string;
}

export interface TaskSamples {
  readonly samples: readonly TaskSample[];
}

/** Messages from the node. */
export type AccessOutput = {

} & ({ readonly kind: "started"; readonly started: boolean } | { readonly kind: "stdout"; readonly stdout: Uint8Array } | { readonly kind: "stderr"; readonly stderr: Uint8Array } | { readonly kind: "end"; readonly end: boolean } | { readonly kind: "exit"; readonly exit: number } | { readonly kind: "processes"; readonly processes: TaskProcesses } | { readonly kind: "samples"; readonly samples: TaskSamples } | { readonly kind: "networks"; readonly networks: NetworkReport } | { readonly kind: "inventory"; readonly inventory: Inventory } | { readonly kind: "progress"; readonly progress: WorkProgress } | { readonly kind: "knownLayers"; readonly knownLayers: number } | { readonly kind: "listeningPort"; readonly listeningPort: number } | { readonly kind: "notConnected"; readonly notConnected: string } | { readonly kind: "sentBytes"; readonly sentBytes: number } | { readonly kind: "active"; readonly active: boolean } | { readonly kind?: undefined });

export interface ListenAccessRequest {
  readonly sessionId: string;
}

/** A request for a node, which answers with a call to ServeReach. */
export interface AccessNotice {
  readonly id: string;
  readonly ask: AccessRequest | null;
}

export interface ServeAccessRequest {
  /** In the first message, the id of the notice that this call answers. Empty in later ones. */
  readonly id: string;
  readonly output: AccessOutput | null;
  /** The request failed, immediately or later. This is the last message. */
  readonly errorCode: string;
  readonly errorMessage: string;
  /** The request is complete. This is the last message. */
  readonly done: boolean;
}

export interface CsiGetPluginInfoRequest {}

export interface CsiGetPluginInfoResponse {
  /** The plugin's own name, in domain notation; not its name in the swarm. */
  readonly name: string;
  readonly vendorVersion: string;
}

export interface CsiGetPluginCapabilitiesRequest {}

export type CsiPluginCapability = {

} & ({ readonly type: "service"; readonly service: CsiPluginCapabilityService } | { readonly type?: undefined });

export interface CsiPluginCapabilityService {
  readonly type: CsiPluginCapabilityServiceType;
}

export interface CsiGetPluginCapabilitiesResponse {
  readonly capabilities: readonly CsiPluginCapability[];
}

export interface CsiProbeRequest {}

/** Equivalent to google.protobuf.BoolValue. */
export interface CsiReadiness {
  readonly value: boolean;
}

export interface CsiProbeResponse {
  /** Absent = ready. */
  readonly ready: CsiReadiness | null;
}

export interface CsiCapacityRange {
  readonly requiredBytes: number;
  readonly limitBytes: number;
}

export interface CsiTopology {
  readonly segments: { readonly [key: string]: string };
}

export interface CsiTopologyRequirement {
  readonly requisite: readonly CsiTopology[];
  readonly preferred: readonly CsiTopology[];
}

export type CsiVolumeCapability = {
  readonly accessMode: CsiVolumeCapabilityAccessMode | null;
} & ({ readonly accessType: "block"; readonly block: CsiVolumeCapabilityBlockVolume } | { readonly accessType: "mount"; readonly mount: CsiVolumeCapabilityMountVolume } | { readonly accessType?: undefined });

export interface CsiVolumeCapabilityBlockVolume {}

export interface CsiVolumeCapabilityMountVolume {
  readonly fsType: string;
  readonly mountFlags: readonly string[];
}

export interface CsiVolumeCapabilityAccessMode {
  readonly mode: CsiVolumeCapabilityAccessModeMode;
}

export interface CsiVolume {
  /** 0 = unknown. */
  readonly capacityBytes: number;
  readonly volumeId: string;
  readonly volumeContext: { readonly [key: string]: string };
  /** Empty = every node. */
  readonly accessibleTopology: readonly CsiTopology[];
}

export interface CsiCreateVolumeRequest {
  /** Requests with the same name refer to the same volume. */
  readonly name: string;
  readonly capacityRange: CsiCapacityRange | null;
  readonly volumeCapabilities: readonly CsiVolumeCapability[];
  readonly parameters: { readonly [key: string]: string };
  readonly secrets: { readonly [key: string]: string };
  /** Only for plugins with VOLUME_ACCESSIBILITY_CONSTRAINTS. */
  readonly accessibilityRequirements: CsiTopologyRequirement | null;
}

export interface CsiCreateVolumeResponse {
  readonly volume: CsiVolume | null;
}

export interface CsiDeleteVolumeRequest {
  readonly volumeId: string;
  readonly secrets: { readonly [key: string]: string };
}

export interface CsiDeleteVolumeResponse {}

export interface CsiControllerPublishVolumeRequest {
  readonly volumeId: string;
  readonly nodeId: string;
  readonly volumeCapability: CsiVolumeCapability | null;
  /** Only for plugins with PUBLISH_READONLY. */
  readonly readonly: boolean;
  readonly secrets: { readonly [key: string]: string };
  readonly volumeContext: { readonly [key: string]: string };
}

export interface CsiControllerPublishVolumeResponse {
  readonly publishContext: { readonly [key: string]: string };
}

export interface CsiControllerUnpublishVolumeRequest {
  readonly volumeId: string;
  readonly nodeId: string;
  readonly secrets: { readonly [key: string]: string };
}

export interface CsiControllerUnpublishVolumeResponse {}

export interface CsiValidateVolumeCapabilitiesRequest {
  readonly volumeId: string;
  readonly volumeContext: { readonly [key: string]: string };
  readonly volumeCapabilities: readonly CsiVolumeCapability[];
  readonly parameters: { readonly [key: string]: string };
  readonly secrets: { readonly [key: string]: string };
}

export interface CsiValidateVolumeCapabilitiesResponse {
  /** Absent = the volume does not support these capabilities. */
  readonly confirmed: CsiValidateVolumeCapabilitiesResponseConfirmed | null;
  readonly message: string;
}

export interface CsiValidateVolumeCapabilitiesResponseConfirmed {
  readonly volumeContext: { readonly [key: string]: string };
  readonly volumeCapabilities: readonly CsiVolumeCapability[];
  readonly parameters: { readonly [key: string]: string };
}

export interface CsiControllerGetCapabilitiesRequest {}

export type CsiControllerServiceCapability = {

} & ({ readonly type: "rpc"; readonly rpc: CsiControllerServiceCapabilityRpc } | { readonly type?: undefined });

export interface CsiControllerServiceCapabilityRpc {
  readonly type: CsiControllerServiceCapabilityRpcType;
}

export interface CsiControllerGetCapabilitiesResponse {
  readonly capabilities: readonly CsiControllerServiceCapability[];
}

export interface CsiNodeStageVolumeRequest {
  readonly volumeId: string;
  readonly publishContext: { readonly [key: string]: string };
  readonly stagingTargetPath: string;
  readonly volumeCapability: CsiVolumeCapability | null;
  readonly secrets: { readonly [key: string]: string };
  readonly volumeContext: { readonly [key: string]: string };
}

export interface CsiNodeStageVolumeResponse {}

export interface CsiNodeUnstageVolumeRequest {
  readonly volumeId: string;
  readonly stagingTargetPath: string;
}

export interface CsiNodeUnstageVolumeResponse {}

export interface CsiNodePublishVolumeRequest {
  readonly volumeId: string;
  readonly publishContext: { readonly [key: string]: string };
  /** Empty for plugins without STAGE_UNSTAGE_VOLUME. */
  readonly stagingTargetPath: string;
  /** Created by the plugin; its parent directory exists. */
  readonly targetPath: string;
  readonly volumeCapability: CsiVolumeCapability | null;
  readonly readonly: boolean;
  readonly secrets: { readonly [key: string]: string };
  readonly volumeContext: { readonly [key: string]: string };
}

export interface CsiNodePublishVolumeResponse {}

export interface CsiNodeUnpublishVolumeRequest {
  readonly volumeId: string;
  /** Deleted by the plugin. */
  readonly targetPath: string;
}

export interface CsiNodeUnpublishVolumeResponse {}

export interface CsiNodeGetCapabilitiesRequest {}

export type CsiNodeServiceCapability = {

} & ({ readonly type: "rpc"; readonly rpc: CsiNodeServiceCapabilityRpc } | { readonly type?: undefined });

export interface CsiNodeServiceCapabilityRpc {
  readonly type: CsiNodeServiceCapabilityRpcType;
}

export interface CsiNodeGetCapabilitiesResponse {
  readonly capabilities: readonly CsiNodeServiceCapability[];
}

export interface CsiNodeGetInfoRequest {}

export interface CsiNodeGetInfoResponse {
  /** The node's id for ControllerPublishVolume. */
  readonly nodeId: string;
  /** 0 = no limit. */
  readonly maxVolumesPerNode: number;
  readonly accessibleTopology: CsiTopology | null;
}

/** Every message by its name. */
export interface Messages {
  ResourceAmount: ResourceAmount;
  TeamSpec: TeamSpec;
  Team: Team;
  RoleGrant: RoleGrant;
  RoleBindingSpec: RoleBindingSpec;
  RoleBinding: RoleBinding;
  AccessTokenSpec: AccessTokenSpec;
  TokenCreator: TokenCreator;
  AccessToken: AccessToken;
  Version: Version;
  Meta: Meta;
  Annotations: Annotations;
  OptionalBool: OptionalBool;
  OptionalInt64: OptionalInt64;
  Platform: Platform;
  GenericResource: GenericResource;
  GenericResourceNamed: GenericResourceNamed;
  GenericResourceDiscrete: GenericResourceDiscrete;
  Resources: Resources;
  ResourceRequirements: ResourceRequirements;
  Confinement: Confinement;
  Driver: Driver;
  PortConfig: PortConfig;
  ContainerStatus: ContainerStatus;
  ExtraContainerStatus: ExtraContainerStatus;
  TaskStatus: TaskStatus;
  EngineDescription: EngineDescription;
  EngineDescriptionPlugin: EngineDescriptionPlugin;
  NodeTlsInfo: NodeTlsInfo;
  CsiNodeInfo: CsiNodeInfo;
  UsedSubnet: UsedSubnet;
  NodeNetworking: NodeNetworking;
  HostFirewall: HostFirewall;
  FirewallRule: FirewallRule;
  LostAddress: LostAddress;
  SilentPeer: SilentPeer;
  PortTrouble: PortTrouble;
  NodeCondition: NodeCondition;
  BindSource: BindSource;
  BindReport: BindReport;
  NodeDescription: NodeDescription;
  Absence: Absence;
  NodeStatus: NodeStatus;
  ManagerStatus: ManagerStatus;
  Certificate: Certificate;
  IpamConfig: IpamConfig;
  IpamOptions: IpamOptions;
  NetworkAttachment: NetworkAttachment;
  VirtualIp: VirtualIp;
  VolumeAttachment: VolumeAttachment;
  Asker: Asker;
  GetRootCaCertificateRequest: GetRootCaCertificateRequest;
  GetRootCaCertificateResponse: GetRootCaCertificateResponse;
  IssueNodeCertificateRequest: IssueNodeCertificateRequest;
  IssueNodeCertificateResponse: IssueNodeCertificateResponse;
  NodeCertificateStatusRequest: NodeCertificateStatusRequest;
  NodeCertificateStatusResponse: NodeCertificateStatusResponse;
  GetUnlockKeyRequest: GetUnlockKeyRequest;
  GetUnlockKeyResponse: GetUnlockKeyResponse;
  JoinRaftRequest: JoinRaftRequest;
  RaftPeer: RaftPeer;
  JoinRaftResponse: JoinRaftResponse;
  LeaveRaftRequest: LeaveRaftRequest;
  LeaveRaftResponse: LeaveRaftResponse;
  RecordedChange: RecordedChange;
  ChangeProof: ChangeProof;
  ListChangesRequest: ListChangesRequest;
  ListChangesResponse: ListChangesResponse;
  ListFilter: ListFilter;
  Page: Page;
  GetNodeRequest: GetNodeRequest;
  GetNodeResponse: GetNodeResponse;
  ListNodesRequest: ListNodesRequest;
  ListNodesResponse: ListNodesResponse;
  UpdateNodeRequest: UpdateNodeRequest;
  UpdateNodeResponse: UpdateNodeResponse;
  RemoveNodeRequest: RemoveNodeRequest;
  RemoveNodeResponse: RemoveNodeResponse;
  EvictNodesRequest: EvictNodesRequest;
  EvictNodesResponse: EvictNodesResponse;
  GetServiceRequest: GetServiceRequest;
  BackupCoverage: BackupCoverage;
  LoweredCounts: LoweredCounts;
  GetServiceResponse: GetServiceResponse;
  ListServicesRequest: ListServicesRequest;
  ListServicesResponse: ListServicesResponse;
  CreateServiceRequest: CreateServiceRequest;
  CreateServiceResponse: CreateServiceResponse;
  UpdateServiceRequest: UpdateServiceRequest;
  UpdateServiceResponse: UpdateServiceResponse;
  SteerUpdateRequest: SteerUpdateRequest;
  SteerUpdateResponse: SteerUpdateResponse;
  RemoveServiceRequest: RemoveServiceRequest;
  RemoveServiceResponse: RemoveServiceResponse;
  ListStacksRequest: ListStacksRequest;
  ListStacksResponse: ListStacksResponse;
  ReadStackRequest: ReadStackRequest;
  ReadStackResponse: ReadStackResponse;
  StackObjectWrite: StackObjectWrite;
  StackRefusal: StackRefusal;
  StackWrite: StackWrite;
  StackWriteRemoval: StackWriteRemoval;
  RecordIntentRequest: RecordIntentRequest;
  IntentTarget: IntentTarget;
  RecordIntentResponse: RecordIntentResponse;
  UpdateStackRequest: UpdateStackRequest;
  UpdateStackResponse: UpdateStackResponse;
  GetTaskRequest: GetTaskRequest;
  GetTaskResponse: GetTaskResponse;
  ExplainTaskRequest: ExplainTaskRequest;
  Lack: Lack;
  NodeVerdict: NodeVerdict;
  ExplainTaskResponse: ExplainTaskResponse;
  ReplicaWait: ReplicaWait;
  NodeShare: NodeShare;
  PlanServiceRequest: PlanServiceRequest;
  PlanServiceResponse: PlanServiceResponse;
  ExplainScaleRequest: ExplainScaleRequest;
  ExplainScaleResponse: ExplainScaleResponse;
  ReportUsageRequest: ReportUsageRequest;
  UsagePoint: UsagePoint;
  Deployment: Deployment;
  LatestUsage: LatestUsage;
  ReportUsageResponse: ReportUsageResponse;
  CopyUsageRequest: CopyUsageRequest;
  UsageSeries: UsageSeries;
  CopyUsageResponse: CopyUsageResponse;
  RebalanceRequest: RebalanceRequest;
  TaskMoveState: TaskMoveState;
  RebalanceResponse: RebalanceResponse;
  ListMovesRequest: ListMovesRequest;
  ListMovesResponse: ListMovesResponse;
  WhatIfRequest: WhatIfRequest;
  ServiceFate: ServiceFate;
  ReplicaFate: ReplicaFate;
  PlanNodeRequest: PlanNodeRequest;
  WhatIfResponse: WhatIfResponse;
  ListTasksRequest: ListTasksRequest;
  ListTasksResponse: ListTasksResponse;
  RemoveTaskRequest: RemoveTaskRequest;
  RemoveTaskResponse: RemoveTaskResponse;
  GetNetworkRequest: GetNetworkRequest;
  SubnetUsage: SubnetUsage;
  NetworkPeer: NetworkPeer;
  GetNetworkResponse: GetNetworkResponse;
  ListNetworksRequest: ListNetworksRequest;
  ListNetworksResponse: ListNetworksResponse;
  GetAddressUsageRequest: GetAddressUsageRequest;
  NetworkUsage: NetworkUsage;
  GetAddressUsageResponse: GetAddressUsageResponse;
  CreateNetworkRequest: CreateNetworkRequest;
  CreateNetworkResponse: CreateNetworkResponse;
  SetLabelRequest: SetLabelRequest;
  SetLabelRequestTarget: SetLabelRequestTarget;
  SetLabelResponse: SetLabelResponse;
  UpdateNetworkRequest: UpdateNetworkRequest;
  UpdateNetworkResponse: UpdateNetworkResponse;
  RunningContainers: RunningContainers;
  RemoveNetworkRequest: RemoveNetworkRequest;
  RemoveNetworkResponse: RemoveNetworkResponse;
  GetSecretRequest: GetSecretRequest;
  GetSecretResponse: GetSecretResponse;
  ListSecretsRequest: ListSecretsRequest;
  ListSecretsResponse: ListSecretsResponse;
  CreateSecretRequest: CreateSecretRequest;
  CreateSecretResponse: CreateSecretResponse;
  UpdateSecretRequest: UpdateSecretRequest;
  UpdateSecretResponse: UpdateSecretResponse;
  RemoveSecretRequest: RemoveSecretRequest;
  RemoveSecretResponse: RemoveSecretResponse;
  GetConfigRequest: GetConfigRequest;
  GetConfigResponse: GetConfigResponse;
  ListConfigsRequest: ListConfigsRequest;
  ListConfigsResponse: ListConfigsResponse;
  CreateConfigRequest: CreateConfigRequest;
  CreateConfigResponse: CreateConfigResponse;
  UpdateConfigRequest: UpdateConfigRequest;
  UpdateConfigResponse: UpdateConfigResponse;
  RemoveConfigRequest: RemoveConfigRequest;
  RemoveConfigResponse: RemoveConfigResponse;
  GetVolumeRequest: GetVolumeRequest;
  GetVolumeResponse: GetVolumeResponse;
  ListVolumesRequest: ListVolumesRequest;
  ListVolumesResponse: ListVolumesResponse;
  CreateVolumeRequest: CreateVolumeRequest;
  CreateVolumeResponse: CreateVolumeResponse;
  UpdateVolumeRequest: UpdateVolumeRequest;
  UpdateVolumeResponse: UpdateVolumeResponse;
  RemoveVolumeRequest: RemoveVolumeRequest;
  RemoveVolumeResponse: RemoveVolumeResponse;
  GetExtensionRequest: GetExtensionRequest;
  GetExtensionResponse: GetExtensionResponse;
  ListExtensionsRequest: ListExtensionsRequest;
  ListExtensionsResponse: ListExtensionsResponse;
  CreateExtensionRequest: CreateExtensionRequest;
  CreateExtensionResponse: CreateExtensionResponse;
  RemoveExtensionRequest: RemoveExtensionRequest;
  RemoveExtensionResponse: RemoveExtensionResponse;
  GetResourceRequest: GetResourceRequest;
  GetResourceResponse: GetResourceResponse;
  ListResourcesRequest: ListResourcesRequest;
  ListResourcesResponse: ListResourcesResponse;
  CreateResourceRequest: CreateResourceRequest;
  CreateResourceResponse: CreateResourceResponse;
  UpdateResourceRequest: UpdateResourceRequest;
  UpdateResourceResponse: UpdateResourceResponse;
  RemoveResourceRequest: RemoveResourceRequest;
  RemoveResourceResponse: RemoveResourceResponse;
  ServiceTaskCounts: ServiceTaskCounts;
  DependencyStatus: DependencyStatus;
  ListServiceStatusesRequest: ListServiceStatusesRequest;
  ListServiceStatusesResponse: ListServiceStatusesResponse;
  ListRolloutsRequest: ListRolloutsRequest;
  ListRolloutsResponse: ListRolloutsResponse;
  Rollout: Rollout;
  RolloutTrouble: RolloutTrouble;
  RolloutSlot: RolloutSlot;
  GetClusterRequest: GetClusterRequest;
  GetClusterResponse: GetClusterResponse;
  KeyRotation: KeyRotation;
  UpdateClusterRequest: UpdateClusterRequest;
  UpdateClusterResponse: UpdateClusterResponse;
  CreateJoinTokenRequest: CreateJoinTokenRequest;
  CreateJoinTokenResponse: CreateJoinTokenResponse;
  ListJoinTokensRequest: ListJoinTokensRequest;
  ListJoinTokensResponse: ListJoinTokensResponse;
  RemoveJoinTokenRequest: RemoveJoinTokenRequest;
  RemoveJoinTokenResponse: RemoveJoinTokenResponse;
  SetIdentityProviderRequest: SetIdentityProviderRequest;
  SetIdentityProviderResponse: SetIdentityProviderResponse;
  GetIdentityProviderRequest: GetIdentityProviderRequest;
  GetIdentityProviderResponse: GetIdentityProviderResponse;
  CreateTeamRequest: CreateTeamRequest;
  CreateTeamResponse: CreateTeamResponse;
  ListTeamsRequest: ListTeamsRequest;
  ListTeamsResponse: ListTeamsResponse;
  TeamUsage: TeamUsage;
  SetQuotaRequest: SetQuotaRequest;
  SetQuotaResponse: SetQuotaResponse;
  QuotaForecast: QuotaForecast;
  RemoveTeamRequest: RemoveTeamRequest;
  RemoveTeamResponse: RemoveTeamResponse;
  SetRoleBindingRequest: SetRoleBindingRequest;
  SetRoleBindingResponse: SetRoleBindingResponse;
  ListRoleBindingsRequest: ListRoleBindingsRequest;
  ListRoleBindingsResponse: ListRoleBindingsResponse;
  CreateAccessTokenRequest: CreateAccessTokenRequest;
  CreateAccessTokenResponse: CreateAccessTokenResponse;
  ListAccessTokensRequest: ListAccessTokensRequest;
  ListAccessTokensResponse: ListAccessTokensResponse;
  RemoveAccessTokenRequest: RemoveAccessTokenRequest;
  RemoveAccessTokenResponse: RemoveAccessTokenResponse;
  TouchSessionRequest: TouchSessionRequest;
  TouchSessionResponse: TouchSessionResponse;
  RemoveSubjectRequest: RemoveSubjectRequest;
  RemoveSubjectResponse: RemoveSubjectResponse;
  SetAccessPortRequest: SetAccessPortRequest;
  SetAccessPortResponse: SetAccessPortResponse;
  GetAccessPortRequest: GetAccessPortRequest;
  GetAccessPortResponse: GetAccessPortResponse;
  GetTokenHolderRequest: GetTokenHolderRequest;
  GetTokenHolderResponse: GetTokenHolderResponse;
  CreateReceiverRequest: CreateReceiverRequest;
  CreateReceiverResponse: CreateReceiverResponse;
  ListKeptImagesRequest: ListKeptImagesRequest;
  ListVolumeCopiesRequest: ListVolumeCopiesRequest;
  ListVolumeCopiesResponse: ListVolumeCopiesResponse;
  GetOffsiteRequest: GetOffsiteRequest;
  GetOffsiteResponse: GetOffsiteResponse;
  SetProxyRequest: SetProxyRequest;
  SetProxyResponse: SetProxyResponse;
  GetProxyRequest: GetProxyRequest;
  SiteState: SiteState;
  SiteProtection: SiteProtection;
  SetMaintenanceRequest: SetMaintenanceRequest;
  SetMaintenanceResponse: SetMaintenanceResponse;
  PortClash: PortClash;
  GetProxyResponse: GetProxyResponse;
  CheckProxyAccountRequest: CheckProxyAccountRequest;
  CheckProxyAccountResponse: CheckProxyAccountResponse;
  RenewSitesRequest: RenewSitesRequest;
  RenewSitesResponse: RenewSitesResponse;
  ListRenewalsRequest: ListRenewalsRequest;
  SiteRenewal: SiteRenewal;
  ListRenewalsResponse: ListRenewalsResponse;
  GrantDomainsRequest: GrantDomainsRequest;
  GrantDomainsResponse: GrantDomainsResponse;
  ListDataOperationsRequest: ListDataOperationsRequest;
  ListDataOperationsResponse: ListDataOperationsResponse;
  ListKeptImagesResponse: ListKeptImagesResponse;
  ListReceiversRequest: ListReceiversRequest;
  ListReceiversResponse: ListReceiversResponse;
  RemoveReceiverRequest: RemoveReceiverRequest;
  RemoveReceiverResponse: RemoveReceiverResponse;
  TestReceiverRequest: TestReceiverRequest;
  TestReceiverResponse: TestReceiverResponse;
  SetNotifyAddressRequest: SetNotifyAddressRequest;
  SetNotifyAddressResponse: SetNotifyAddressResponse;
  ReadUnlockKeyRequest: ReadUnlockKeyRequest;
  ReadUnlockKeyResponse: ReadUnlockKeyResponse;
  WatchRequest: WatchRequest;
  WatchRequestEntry: WatchRequestEntry;
  WatchEvent: WatchEvent;
  WatchMessage: WatchMessage;
  ForecastLeaveRequest: ForecastLeaveRequest;
  IdentityProviderSpec: IdentityProviderSpec;
  IdentityProvider: IdentityProvider;
  Node: Node;
  Endpoint: Endpoint;
  ReleaseProgress: ReleaseProgress;
  GateReport: GateReport;
  UpdateStatus: UpdateStatus;
  JobStatus: JobStatus;
  ServiceRevision: ServiceRevision;
  ScaleStep: ScaleStep;
  LoadScale: LoadScale;
  Service: Service;
  ServiceIntent: ServiceIntent;
  PreStartStatus: PreStartStatus;
  SlotHold: SlotHold;
  BackupStatus: BackupStatus;
  ClockStep: ClockStep;
  BackupKeepers: BackupKeepers;
  BackupDamage: BackupDamage;
  DamagedCopy: DamagedCopy;
  KeptCounts: KeptCounts;
  DrillStatus: DrillStatus;
  DrillFailure: DrillFailure;
  DataOperation: DataOperation;
  BackupOperation: BackupOperation;
  RestoreOperation: RestoreOperation;
  RestoredVolume: RestoredVolume;
  VolumeBeforeRestore: VolumeBeforeRestore;
  RecoveryOperation: RecoveryOperation;
  Imported: Imported;
  TaskOrigin: TaskOrigin;
  LeftVolumes: LeftVolumes;
  TaskMove: TaskMove;
  MoveRefusal: MoveRefusal;
  Task: Task;
  Preemption: Preemption;
  VolumeClaim: VolumeClaim;
  KeptImage: KeptImage;
  Directory: Directory;
  DirectoryUse: DirectoryUse;
  ReplicaDirectory: ReplicaDirectory;
  VolumeCopy: VolumeCopy;
  FormerUsers: FormerUsers;
  MountGuard: MountGuard;
  VolumeAccess: VolumeAccess;
  Network: Network;
  JoinTokens: JoinTokens;
  JoinToken: JoinToken;
  ReceiverSpec: ReceiverSpec;
  ReportedFinding: ReportedFinding;
  Delivery: Delivery;
  Receiver: Receiver;
  RootRotation: RootRotation;
  RootCa: RootCa;
  EncryptionKey: EncryptionKey;
  AccessPort: AccessPort;
  BlacklistedCertificate: BlacklistedCertificate;
  Cluster: Cluster;
  Secret: Secret;
  Config: Config;
  VolumePublishStatus: VolumePublishStatus;
  VolumeInfo: VolumeInfo;
  Volume: Volume;
  Extension: Extension;
  Resource: Resource;
  NodeSpec: NodeSpec;
  Mount: Mount;
  MountBindOptions: MountBindOptions;
  MountVolumeOptions: MountVolumeOptions;
  MountTmpfsOption: MountTmpfsOption;
  MountTmpfsOptions: MountTmpfsOptions;
  FileTarget: FileTarget;
  RuntimeTarget: RuntimeTarget;
  SecretReference: SecretReference;
  ConfigReference: ConfigReference;
  Privileges: Privileges;
  PrivilegesCredentialSpec: PrivilegesCredentialSpec;
  PrivilegesSeLinuxContext: PrivilegesSeLinuxContext;
  PrivilegesSeccomp: PrivilegesSeccomp;
  PrivilegesAppArmor: PrivilegesAppArmor;
  HealthConfig: HealthConfig;
  DnsConfig: DnsConfig;
  Ulimit: Ulimit;
  ContainerSpec: ContainerSpec;
  Hook: Hook;
  ExtraContainer: ExtraContainer;
  ProcessSpec: ProcessSpec;
  AttachmentSpec: AttachmentSpec;
  GenericRuntimeSpec: GenericRuntimeSpec;
  RestartPolicy: RestartPolicy;
  PlacementPreference: PlacementPreference;
  Affinity: Affinity;
  Placement: Placement;
  NetworkAttachmentConfig: NetworkAttachmentConfig;
  TaskSpec: TaskSpec;
  Probe: Probe;
  ReplicatedMode: ReplicatedMode;
  GlobalMode: GlobalMode;
  ReplicatedJobMode: ReplicatedJobMode;
  GlobalJobMode: GlobalJobMode;
  UpdateConfig: UpdateConfig;
  MetricGate: MetricGate;
  Release: Release;
  ReleaseWait: ReleaseWait;
  ReleaseStep: ReleaseStep;
  EndpointSpec: EndpointSpec;
  ClientPolicy: ClientPolicy;
  Schedule: Schedule;
  ServiceDependency: ServiceDependency;
  ScaleMetric: ScaleMetric;
  Autoscale: Autoscale;
  Grace: Grace;
  ServiceSpec: ServiceSpec;
  Site: Site;
  Https: Https;
  VolumeBackup: VolumeBackup;
  NetworkSpec: NetworkSpec;
  OrchestrationConfig: OrchestrationConfig;
  RaftConfig: RaftConfig;
  DispatcherConfig: DispatcherConfig;
  ExternalCa: ExternalCa;
  CaConfig: CaConfig;
  TaskDefaults: TaskDefaults;
  RebalanceConfig: RebalanceConfig;
  EncryptionConfig: EncryptionConfig;
  NodeGraces: NodeGraces;
  ClusterSpec: ClusterSpec;
  SecretSpec: SecretSpec;
  ConfigSpec: ConfigSpec;
  VolumeAccessMode: VolumeAccessMode;
  VolumeAccessModeBlock: VolumeAccessModeBlock;
  VolumeAccessModeMountAccess: VolumeAccessModeMountAccess;
  Topology: Topology;
  TopologyRequirement: TopologyRequirement;
  VolumeSecret: VolumeSecret;
  CapacityRange: CapacityRange;
  VolumeSpec: VolumeSpec;
  JoinTokenSpec: JoinTokenSpec;
  MetricsConfig: MetricsConfig;
  OffsiteSpec: OffsiteSpec;
  OffsiteStatus: OffsiteStatus;
  OffsiteDamage: OffsiteDamage;
  OffsiteInheritance: OffsiteInheritance;
  Offsite: Offsite;
  SetOffsiteWork: SetOffsiteWork;
  CopyOffsiteWork: CopyOffsiteWork;
  RestoreImagesWork: RestoreImagesWork;
  OffsiteTreeWork: OffsiteTreeWork;
  AccountBinding: AccountBinding;
  FormerAccount: FormerAccount;
  ProxySpec: ProxySpec;
  Proxy: Proxy;
  SiteMaintenance: SiteMaintenance;
  ProxyStatus: ProxyStatus;
  CertificateOrder: CertificateOrder;
  SiteProblem: SiteProblem;
  SiteVisit: SiteVisit;
  FormerSite: FormerSite;
  SiteCertificate: SiteCertificate;
  StackService: StackService;
  StackVolume: StackVolume;
  StackNotice: StackNotice;
  StackFolder: StackFolder;
  StackSpec: StackSpec;
  StackRelease: StackRelease;
  Stack: Stack;
  StackWriter: StackWriter;
  Passage: Passage;
  Handover: Handover;
  StoreObject: StoreObject;
  StoreChange: StoreChange;
  StoreTransaction: StoreTransaction;
  StoreSnapshotChunk: StoreSnapshotChunk;
  NodeImage: NodeImage;
  VolumeName: VolumeName;
  VolumeUser: VolumeUser;
  NodeVolume: NodeVolume;
  ListImagesWork: ListImagesWork;
  ListVolumesWork: ListVolumesWork;
  SaveImageWork: SaveImageWork;
  LoadImageWork: LoadImageWork;
  LayerSources: LayerSources;
  VolumeWork: VolumeWork;
  StoredBackup: StoredBackup;
  BackupFileWork: BackupFileWork;
  TreePass: TreePass;
  PackArchiveWork: PackArchiveWork;
  UnpackArchiveWork: UnpackArchiveWork;
  NodeWork: NodeWork;
  DirectWork: DirectWork;
  PushImageWork: PushImageWork;
  BuildImageWork: BuildImageWork;
  MoveWork: MoveWork;
  PlanMovesWork: PlanMovesWork;
  PlannedMove: PlannedMove;
  LeftData: LeftData;
  MovesPlan: MovesPlan;
  UserVolumeWork: UserVolumeWork;
  ChooseVolumeWork: ChooseVolumeWork;
  ListBackupsWork: ListBackupsWork;
  StoredBackupWork: StoredBackupWork;
  RecoverWork: RecoverWork;
  BackUpServiceWork: BackUpServiceWork;
  RestoreServiceWork: RestoreServiceWork;
  RestoreDataWork: RestoreDataWork;
  RestorePlan: RestorePlan;
  BackUpStackWork: BackUpStackWork;
  SetFilesWork: SetFilesWork;
  DrillServiceWork: DrillServiceWork;
  SwarmWork: SwarmWork;
  SkippedNode: SkippedNode;
  Inventory: Inventory;
  WorkProgress: WorkProgress;
  ObtainImageRequest: ObtainImageRequest;
  ObtainImageResponse: ObtainImageResponse;
  ReleaseBackupsRequest: ReleaseBackupsRequest;
  ReleaseBackupsResponse: ReleaseBackupsResponse;
  NeededVolumesRequest: NeededVolumesRequest;
  NeededVolume: NeededVolume;
  UnneededImagesRequest: UnneededImagesRequest;
  UnneededImagesResponse: UnneededImagesResponse;
  NeededVolumesResponse: NeededVolumesResponse;
  FreezeWork: FreezeWork;
  SessionRequest: SessionRequest;
  SessionClaim: SessionClaim;
  ManagerPeer: ManagerPeer;
  SessionMessage: SessionMessage;
  LoadSample: LoadSample;
  ServiceConnections: ServiceConnections;
  ConnectionCounts: ConnectionCounts;
  ClockOffset: ClockOffset;
  SwarmTime: SwarmTime;
  HeartbeatRequest: HeartbeatRequest;
  HeartbeatResponse: HeartbeatResponse;
  TaskStatusUpdate: TaskStatusUpdate;
  UpdateTaskStatusRequest: UpdateTaskStatusRequest;
  UpdateTaskStatusResponse: UpdateTaskStatusResponse;
  AssignmentsRequest: AssignmentsRequest;
  VolumeAssignment: VolumeAssignment;
  Assignment: Assignment;
  AssignmentChange: AssignmentChange;
  AssignmentsMessage: AssignmentsMessage;
  UpdateVolumeStatusRequest: UpdateVolumeStatusRequest;
  UpdateVolumeStatusRequestUpdate: UpdateVolumeStatusRequestUpdate;
  UpdateVolumeStatusResponse: UpdateVolumeStatusResponse;
  EngineStoppedRequest: EngineStoppedRequest;
  EngineStoppedResponse: EngineStoppedResponse;
  LogSelector: LogSelector;
  LogPosition: LogPosition;
  LogOptions: LogOptions;
  LogContext: LogContext;
  LogMessage: LogMessage;
  SubscribeLogsRequest: SubscribeLogsRequest;
  SubscribeLogsMessage: SubscribeLogsMessage;
  ListenSubscriptionsRequest: ListenSubscriptionsRequest;
  SubscriptionMessage: SubscriptionMessage;
  PublishLogsMessage: PublishLogsMessage;
  PublishLogsResponse: PublishLogsResponse;
  DiskReport: DiskReport;
  ReportRequest: ReportRequest;
  StateDigest: StateDigest;
  ReportResponse: ReportResponse;
  StateBackupReport: StateBackupReport;
  LoopFault: LoopFault;
  AccessPortReport: AccessPortReport;
  BeginAnewRequest: BeginAnewRequest;
  BeginAnewResponse: BeginAnewResponse;
  OverlaySubnet: OverlaySubnet;
  OverlayNetwork: OverlayNetwork;
  OverlayNode: OverlayNode;
  OverlayTask: OverlayTask;
  OverlayRelease: OverlayRelease;
  OverlayService: OverlayService;
  OverlayChange: OverlayChange;
  OverlayUpdate: OverlayUpdate;
  NetworkMapMessage: NetworkMapMessage;
  FollowNetworksRequest: FollowNetworksRequest;
  SettleRequest: SettleRequest;
  SettleResponse: SettleResponse;
  AttachRequest: AttachRequest;
  AttachResponse: AttachResponse;
  DetachRequest: DetachRequest;
  DetachResponse: DetachResponse;
  NetworkFinding: NetworkFinding;
  PeerProbe: PeerProbe;
  NetworkReport: NetworkReport;
  StreamError: StreamError;
  StreamFrame: StreamFrame;
  StreamMessage: StreamMessage;
  WatchLeadershipRequest: WatchLeadershipRequest;
  Leadership: Leadership;
  RaftEntry: RaftEntry;
  RaftConfState: RaftConfState;
  RaftSnapshotMeta: RaftSnapshotMeta;
  RaftMessage: RaftMessage;
  RaftMemberRecord: RaftMemberRecord;
  RaftSnapshotDescription: RaftSnapshotDescription;
  RaftHello: RaftHello;
  RaftFrame: RaftFrame;
  RaftExchangeRequest: RaftExchangeRequest;
  RaftExchangeResponse: RaftExchangeResponse;
  RaftSnapshotOffer: RaftSnapshotOffer;
  RaftSnapshotChunk: RaftSnapshotChunk;
  RaftInstallSnapshotRequest: RaftInstallSnapshotRequest;
  RaftInstallSnapshotResponse: RaftInstallSnapshotResponse;
  OffersRequest: OffersRequest;
  PendingTask: PendingTask;
  ServiceShare: ServiceShare;
  NodeOffer: NodeOffer;
  OffersMessage: OffersMessage;
  TaskPlacement: TaskPlacement;
  PlaceRequest: PlaceRequest;
  PlacementResult: PlacementResult;
  PlaceResponse: PlaceResponse;
  TerminalWindow: TerminalWindow;
  ExecAsk: ExecAsk;
  TopAsk: TopAsk;
  SignalAsk: SignalAsk;
  StatsAsk: StatsAsk;
  DialAsk: DialAsk;
  NetworksAsk: NetworksAsk;
  RunAsk: RunAsk;
  RunSpecAsk: RunSpecAsk;
  ArchiveAsk: ArchiveAsk;
  AccessRequest: AccessRequest;
  AccessInput: AccessInput;
  TaskProcesses: TaskProcesses;
  TaskProcessesRow: TaskProcessesRow;
  TaskSample: TaskSample;
  TaskSamples: TaskSamples;
  AccessOutput: AccessOutput;
  ListenAccessRequest: ListenAccessRequest;
  AccessNotice: AccessNotice;
  ServeAccessRequest: ServeAccessRequest;
  CsiGetPluginInfoRequest: CsiGetPluginInfoRequest;
  CsiGetPluginInfoResponse: CsiGetPluginInfoResponse;
  CsiGetPluginCapabilitiesRequest: CsiGetPluginCapabilitiesRequest;
  CsiPluginCapability: CsiPluginCapability;
  CsiPluginCapabilityService: CsiPluginCapabilityService;
  CsiGetPluginCapabilitiesResponse: CsiGetPluginCapabilitiesResponse;
  CsiProbeRequest: CsiProbeRequest;
  CsiReadiness: CsiReadiness;
  CsiProbeResponse: CsiProbeResponse;
  CsiCapacityRange: CsiCapacityRange;
  CsiTopology: CsiTopology;
  CsiTopologyRequirement: CsiTopologyRequirement;
  CsiVolumeCapability: CsiVolumeCapability;
  CsiVolumeCapabilityBlockVolume: CsiVolumeCapabilityBlockVolume;
  CsiVolumeCapabilityMountVolume: CsiVolumeCapabilityMountVolume;
  CsiVolumeCapabilityAccessMode: CsiVolumeCapabilityAccessMode;
  CsiVolume: CsiVolume;
  CsiCreateVolumeRequest: CsiCreateVolumeRequest;
  CsiCreateVolumeResponse: CsiCreateVolumeResponse;
  CsiDeleteVolumeRequest: CsiDeleteVolumeRequest;
  CsiDeleteVolumeResponse: CsiDeleteVolumeResponse;
  CsiControllerPublishVolumeRequest: CsiControllerPublishVolumeRequest;
  CsiControllerPublishVolumeResponse: CsiControllerPublishVolumeResponse;
  CsiControllerUnpublishVolumeRequest: CsiControllerUnpublishVolumeRequest;
  CsiControllerUnpublishVolumeResponse: CsiControllerUnpublishVolumeResponse;
  CsiValidateVolumeCapabilitiesRequest: CsiValidateVolumeCapabilitiesRequest;
  CsiValidateVolumeCapabilitiesResponse: CsiValidateVolumeCapabilitiesResponse;
  CsiValidateVolumeCapabilitiesResponseConfirmed: CsiValidateVolumeCapabilitiesResponseConfirmed;
  CsiControllerGetCapabilitiesRequest: CsiControllerGetCapabilitiesRequest;
  CsiControllerServiceCapability: CsiControllerServiceCapability;
  CsiControllerServiceCapabilityRpc: CsiControllerServiceCapabilityRpc;
  CsiControllerGetCapabilitiesResponse: CsiControllerGetCapabilitiesResponse;
  CsiNodeStageVolumeRequest: CsiNodeStageVolumeRequest;
  CsiNodeStageVolumeResponse: CsiNodeStageVolumeResponse;
  CsiNodeUnstageVolumeRequest: CsiNodeUnstageVolumeRequest;
  CsiNodeUnstageVolumeResponse: CsiNodeUnstageVolumeResponse;
  CsiNodePublishVolumeRequest: CsiNodePublishVolumeRequest;
  CsiNodePublishVolumeResponse: CsiNodePublishVolumeResponse;
  CsiNodeUnpublishVolumeRequest: CsiNodeUnpublishVolumeRequest;
  CsiNodeUnpublishVolumeResponse: CsiNodeUnpublishVolumeResponse;
  CsiNodeGetCapabilitiesRequest: CsiNodeGetCapabilitiesRequest;
  CsiNodeServiceCapability: CsiNodeServiceCapability;
  CsiNodeServiceCapabilityRpc: CsiNodeServiceCapabilityRpc;
  CsiNodeGetCapabilitiesResponse: CsiNodeGetCapabilitiesResponse;
  CsiNodeGetInfoRequest: CsiNodeGetInfoRequest;
  CsiNodeGetInfoResponse: CsiNodeGetInfoResponse;
}

/** Called by nodes, including those without a certificate. */
export interface NodeCaApi {
  /** Anyone. */
  getRootCaCertificate(request: GetRootCaCertificateRequest, call: Call): Promise<GetRootCaCertificateResponse>;
  /** Anyone with a join token, a node with a valid certificate, or one that holds the key of an expired one. */
  issueNodeCertificate(request: IssueNodeCertificateRequest, call: Call): Promise<IssueNodeCertificateResponse>;
  /** Anyone; blocks until the request is answered or the deadline passes. */
  nodeCertificateStatus(request: NodeCertificateStatusRequest, call: Call): Promise<NodeCertificateStatusResponse>;
  /** Managers. */
  getUnlockKey(request: GetUnlockKeyRequest, call: Call): Promise<GetUnlockKeyResponse>;
}

export const NodeCaService: RpcService<NodeCaApi> = {
  methods: {
    getRootCaCertificate: method("skep.v1.NodeCa/GetRootCaCertificate", "GetRootCaCertificateRequest", "GetRootCaCertificateResponse", false, false),
    issueNodeCertificate: method("skep.v1.NodeCa/IssueNodeCertificate", "IssueNodeCertificateRequest", "IssueNodeCertificateResponse", false, false),
    nodeCertificateStatus: method("skep.v1.NodeCa/NodeCertificateStatus", "NodeCertificateStatusRequest", "NodeCertificateStatusResponse", false, false),
    getUnlockKey: method("skep.v1.NodeCa/GetUnlockKey", "GetUnlockKeyRequest", "GetUnlockKeyResponse", false, false),
  },
};

/** Calls of managers about themselves; answered by the leader. */
export interface MembershipApi {
  /** Managers. */
  joinRaft(request: JoinRaftRequest, call: Call): Promise<JoinRaftResponse>;
  /** Managers. */
  leaveRaft(request: LeaveRaftRequest, call: Call): Promise<LeaveRaftResponse>;
}

export const MembershipService: RpcService<MembershipApi> = {
  methods: {
    joinRaft: method("skep.v1.Membership/JoinRaft", "JoinRaftRequest", "JoinRaftResponse", false, false),
    leaveRaft: method("skep.v1.Membership/LeaveRaft", "LeaveRaftRequest", "LeaveRaftResponse", false, false),
  },
};

export interface ControlApi {
  getNode(request: GetNodeRequest, call: Call): Promise<GetNodeResponse>;
  listNodes(request: ListNodesRequest, call: Call): Promise<ListNodesResponse>;
  updateNode(request: UpdateNodeRequest, call: Call): Promise<UpdateNodeResponse>;
  removeNode(request: RemoveNodeRequest, call: Call): Promise<RemoveNodeResponse>;
  evictNodes(request: EvictNodesRequest, call: Call): Promise<EvictNodesResponse>;
  getService(request: GetServiceRequest, call: Call): Promise<GetServiceResponse>;
  listServices(request: ListServicesRequest, call: Call): Promise<ListServicesResponse>;
  createService(request: CreateServiceRequest, call: Call): Promise<CreateServiceResponse>;
  updateService(request: UpdateServiceRequest, call: Call): Promise<UpdateServiceResponse>;
  /** Continues, pauses or aborts the update or rollback that is under way. */
  steerUpdate(request: SteerUpdateRequest, call: Call): Promise<SteerUpdateResponse>;
  removeService(request: RemoveServiceRequest, call: Call): Promise<RemoveServiceResponse>;
  listStacks(request: ListStacksRequest, call: Call): Promise<ListStacksResponse>;
  readStack(request: ReadStackRequest, call: Call): Promise<ReadStackResponse>;
  deployStack(request: UpdateStackRequest, call: Call): Promise<UpdateStackResponse>;
  /** Builds the transaction of DeployStack on this manager, and drops it. */
  getStackOutcome(request: UpdateStackRequest, call: Call): Promise<UpdateStackResponse>;
  /** DeployStack as release 0.6.0 knows it: for services only, and with the first refusal as the error. */
  updateStack(request: UpdateStackRequest, call: Call): Promise<UpdateStackResponse>;
  recordIntent(request: RecordIntentRequest, call: Call): Promise<RecordIntentResponse>;
  getTask(request: GetTaskRequest, call: Call): Promise<GetTaskResponse>;
  listTasks(request: ListTasksRequest, call: Call): Promise<ListTasksResponse>;
  removeTask(request: RemoveTaskRequest, call: Call): Promise<RemoveTaskResponse>;
  explainTask(request: ExplainTaskRequest, call: Call): Promise<ExplainTaskResponse>;
  planService(request: PlanServiceRequest, call: Call): Promise<PlanServiceResponse>;
  whatIf(request: WhatIfRequest, call: Call): Promise<WhatIfResponse>;
  /** Forecasts what an update or the removal of a node would stop. */
  planNode(request: PlanNodeRequest, call: Call): Promise<WhatIfResponse>;
  reportUsage(request: ReportUsageRequest, call: Call): Promise<ReportUsageResponse>;
  /** For followers, which keep a copy of that history. Only managers may call it. */
  copyUsage(request: CopyUsageRequest, call: Call): Promise<CopyUsageResponse>;
  explainScale(request: ExplainScaleRequest, call: Call): Promise<ExplainScaleResponse>;
  rebalance(request: RebalanceRequest, call: Call): Promise<RebalanceResponse>;
  listMoves(request: ListMovesRequest, call: Call): Promise<ListMovesResponse>;
  getNetwork(request: GetNetworkRequest, call: Call): Promise<GetNetworkResponse>;
  listNetworks(request: ListNetworksRequest, call: Call): Promise<ListNetworksResponse>;
  getAddressUsage(request: GetAddressUsageRequest, call: Call): Promise<GetAddressUsageResponse>;
  createNetwork(request: CreateNetworkRequest, call: Call): Promise<CreateNetworkResponse>;
  updateNetwork(request: UpdateNetworkRequest, call: Call): Promise<UpdateNetworkResponse>;
  /** Changes the owner of objects, or shares them, in one transaction. For managers. */
  setLabel(request: SetLabelRequest, call: Call): Promise<SetLabelResponse>;
  removeNetwork(request: RemoveNetworkRequest, call: Call): Promise<RemoveNetworkResponse>;
  getSecret(request: GetSecretRequest, call: Call): Promise<GetSecretResponse>;
  listSecrets(request: ListSecretsRequest, call: Call): Promise<ListSecretsResponse>;
  createSecret(request: CreateSecretRequest, call: Call): Promise<CreateSecretResponse>;
  updateSecret(request: UpdateSecretRequest, call: Call): Promise<UpdateSecretResponse>;
  removeSecret(request: RemoveSecretRequest, call: Call): Promise<RemoveSecretResponse>;
  getConfig(request: GetConfigRequest, call: Call): Promise<GetConfigResponse>;
  listConfigs(request: ListConfigsRequest, call: Call): Promise<ListConfigsResponse>;
  createConfig(request: CreateConfigRequest, call: Call): Promise<CreateConfigResponse>;
  updateConfig(request: UpdateConfigRequest, call: Call): Promise<UpdateConfigResponse>;
  removeConfig(request: RemoveConfigRequest, call: Call): Promise<RemoveConfigResponse>;
  getVolume(request: GetVolumeRequest, call: Call): Promise<GetVolumeResponse>;
  listVolumes(request: ListVolumesRequest, call: Call): Promise<ListVolumesResponse>;
  createVolume(request: CreateVolumeRequest, call: Call): Promise<CreateVolumeResponse>;
  updateVolume(request: UpdateVolumeRequest, call: Call): Promise<UpdateVolumeResponse>;
  removeVolume(request: RemoveVolumeRequest, call: Call): Promise<RemoveVolumeResponse>;
  getExtension(request: GetExtensionRequest, call: Call): Promise<GetExtensionResponse>;
  listExtensions(request: ListExtensionsRequest, call: Call): Promise<ListExtensionsResponse>;
  createExtension(request: CreateExtensionRequest, call: Call): Promise<CreateExtensionResponse>;
  removeExtension(request: RemoveExtensionRequest, call: Call): Promise<RemoveExtensionResponse>;
  getResource(request: GetResourceRequest, call: Call): Promise<GetResourceResponse>;
  listResources(request: ListResourcesRequest, call: Call): Promise<ListResourcesResponse>;
  createResource(request: CreateResourceRequest, call: Call): Promise<CreateResourceResponse>;
  updateResource(request: UpdateResourceRequest, call: Call): Promise<UpdateResourceResponse>;
  removeResource(request: RemoveResourceRequest, call: Call): Promise<RemoveResourceResponse>;
  listRollouts(request: ListRolloutsRequest, call: Call): Promise<ListRolloutsResponse>;
  listServiceStatuses(request: ListServiceStatusesRequest, call: Call): Promise<ListServiceStatusesResponse>;
  listChanges(request: ListChangesRequest, call: Call): Promise<ListChangesResponse>;
  getCluster(request: GetClusterRequest, call: Call): Promise<GetClusterResponse>;
  updateCluster(request: UpdateClusterRequest, call: Call): Promise<UpdateClusterResponse>;
  readUnlockKey(request: ReadUnlockKeyRequest, call: Call): Promise<ReadUnlockKeyResponse>;
  listJoinTokens(request: ListJoinTokensRequest, call: Call): Promise<ListJoinTokensResponse>;
  createJoinToken(request: CreateJoinTokenRequest, call: Call): Promise<CreateJoinTokenResponse>;
  removeJoinToken(request: RemoveJoinTokenRequest, call: Call): Promise<RemoveJoinTokenResponse>;
  listKeptImages(request: ListKeptImagesRequest, call: Call): Promise<ListKeptImagesResponse>;
  getOffsite(request: GetOffsiteRequest, call: Call): Promise<GetOffsiteResponse>;
  setProxy(request: SetProxyRequest, call: Call): Promise<SetProxyResponse>;
  setMaintenance(request: SetMaintenanceRequest, call: Call): Promise<SetMaintenanceResponse>;
  getProxy(request: GetProxyRequest, call: Call): Promise<GetProxyResponse>;
  /** Registers the ACME account, unless it exists. */
  checkProxyAccount(request: CheckProxyAccountRequest, call: Call): Promise<CheckProxyAccountResponse>;
  renewSites(request: RenewSitesRequest, call: Call): Promise<RenewSitesResponse>;
  listRenewals(request: ListRenewalsRequest, call: Call): Promise<ListRenewalsResponse>;
  grantDomains(request: GrantDomainsRequest, call: Call): Promise<GrantDomainsResponse>;
  listDataOperations(request: ListDataOperationsRequest, call: Call): Promise<ListDataOperationsResponse>;
  listVolumeCopies(request: ListVolumeCopiesRequest, call: Call): Promise<ListVolumeCopiesResponse>;
  createTeam(request: CreateTeamRequest, call: Call): Promise<CreateTeamResponse>;
  listTeams(request: ListTeamsRequest, call: Call): Promise<ListTeamsResponse>;
  setQuota(request: SetQuotaRequest, call: Call): Promise<SetQuotaResponse>;
  removeTeam(request: RemoveTeamRequest, call: Call): Promise<RemoveTeamResponse>;
  setRoleBinding(request: SetRoleBindingRequest, call: Call): Promise<SetRoleBindingResponse>;
  listRoleBindings(request: ListRoleBindingsRequest, call: Call): Promise<ListRoleBindingsResponse>;
  setIdentityProvider(request: SetIdentityProviderRequest, call: Call): Promise<SetIdentityProviderResponse>;
  getIdentityProvider(request: GetIdentityProviderRequest, call: Call): Promise<GetIdentityProviderResponse>;
  createAccessToken(request: CreateAccessTokenRequest, call: Call): Promise<CreateAccessTokenResponse>;
  listAccessTokens(request: ListAccessTokensRequest, call: Call): Promise<ListAccessTokensResponse>;
  removeAccessToken(request: RemoveAccessTokenRequest, call: Call): Promise<RemoveAccessTokenResponse>;
  touchSession(request: TouchSessionRequest, call: Call): Promise<TouchSessionResponse>;
  removeSubject(request: RemoveSubjectRequest, call: Call): Promise<RemoveSubjectResponse>;
  setAccessPort(request: SetAccessPortRequest, call: Call): Promise<SetAccessPortResponse>;
  getAccessPort(request: GetAccessPortRequest, call: Call): Promise<GetAccessPortResponse>;
  getTokenHolder(request: GetTokenHolderRequest, call: Call): Promise<GetTokenHolderResponse>;
  listReceivers(request: ListReceiversRequest, call: Call): Promise<ListReceiversResponse>;
  createReceiver(request: CreateReceiverRequest, call: Call): Promise<CreateReceiverResponse>;
  removeReceiver(request: RemoveReceiverRequest, call: Call): Promise<RemoveReceiverResponse>;
  testReceiver(request: TestReceiverRequest, call: Call): Promise<TestReceiverResponse>;
  setNotifyAddress(request: SetNotifyAddressRequest, call: Call): Promise<SetNotifyAddressResponse>;
  watch(request: WatchRequest, call: Call): AsyncIterable<WatchMessage>;
}

export const ControlService: RpcService<ControlApi> = {
  methods: {
    getNode: method("skep.v1.Control/GetNode", "GetNodeRequest", "GetNodeResponse", false, false),
    listNodes: method("skep.v1.Control/ListNodes", "ListNodesRequest", "ListNodesResponse", false, false),
    updateNode: method("skep.v1.Control/UpdateNode", "UpdateNodeRequest", "UpdateNodeResponse", false, false),
    removeNode: method("skep.v1.Control/RemoveNode", "RemoveNodeRequest", "RemoveNodeResponse", false, false),
    evictNodes: method("skep.v1.Control/EvictNodes", "EvictNodesRequest", "EvictNodesResponse", false, false),
    getService: method("skep.v1.Control/GetService", "GetServiceRequest", "GetServiceResponse", false, false),
    listServices: method("skep.v1.Control/ListServices", "ListServicesRequest", "ListServicesResponse", false, false),
    createService: method("skep.v1.Control/CreateService", "CreateServiceRequest", "CreateServiceResponse", false, false),
    updateService: method("skep.v1.Control/UpdateService", "UpdateServiceRequest", "UpdateServiceResponse", false, false),
    steerUpdate: method("skep.v1.Control/SteerUpdate", "SteerUpdateRequest", "SteerUpdateResponse", false, false),
    removeService: method("skep.v1.Control/RemoveService", "RemoveServiceRequest", "RemoveServiceResponse", false, false),
    listStacks: method("skep.v1.Control/ListStacks", "ListStacksRequest", "ListStacksResponse", false, false),
    readStack: method("skep.v1.Control/ReadStack", "ReadStackRequest", "ReadStackResponse", false, false),
    deployStack: method("skep.v1.Control/DeployStack", "UpdateStackRequest", "UpdateStackResponse", false, false),
    getStackOutcome: method("skep.v1.Control/GetStackOutcome", "UpdateStackRequest", "UpdateStackResponse", false, false),
    updateStack: method("skep.v1.Control/UpdateStack", "UpdateStackRequest", "UpdateStackResponse", false, false),
    recordIntent: method("skep.v1.Control/RecordIntent", "RecordIntentRequest", "RecordIntentResponse", false, false),
    getTask: method("skep.v1.Control/GetTask", "GetTaskRequest", "GetTaskResponse", false, false),
    listTasks: method("skep.v1.Control/ListTasks", "ListTasksRequest", "ListTasksResponse", false, false),
    removeTask: method("skep.v1.Control/RemoveTask", "RemoveTaskRequest", "RemoveTaskResponse", false, false),
    explainTask: method("skep.v1.Control/ExplainTask", "ExplainTaskRequest", "ExplainTaskResponse", false, false),
    planService: method("skep.v1.Control/PlanService", "PlanServiceRequest", "PlanServiceResponse", false, false),
    whatIf: method("skep.v1.Control/WhatIf", "WhatIfRequest", "WhatIfResponse", false, false),
    planNode: method("skep.v1.Control/PlanNode", "PlanNodeRequest", "WhatIfResponse", false, false),
    reportUsage: method("skep.v1.Control/ReportUsage", "ReportUsageRequest", "ReportUsageResponse", false, false),
    copyUsage: method("skep.v1.Control/CopyUsage", "CopyUsageRequest", "CopyUsageResponse", false, false),
    explainScale: method("skep.v1.Control/ExplainScale", "ExplainScaleRequest", "ExplainScaleResponse", false, false),
    rebalance: method("skep.v1.Control/Rebalance", "RebalanceRequest", "RebalanceResponse", false, false),
    listMoves: method("skep.v1.Control/ListMoves", "ListMovesRequest", "ListMovesResponse", false, false),
    getNetwork: method("skep.v1.Control/GetNetwork", "GetNetworkRequest", "GetNetworkResponse", false, false),
    listNetworks: method("skep.v1.Control/ListNetworks", "ListNetworksRequest", "ListNetworksResponse", false, false),
    getAddressUsage: method("skep.v1.Control/GetAddressUsage", "GetAddressUsageRequest", "GetAddressUsageResponse", false, false),
    createNetwork: method("skep.v1.Control/CreateNetwork", "CreateNetworkRequest", "CreateNetworkResponse", false, false),
    updateNetwork: method("skep.v1.Control/UpdateNetwork", "UpdateNetworkRequest", "UpdateNetworkResponse", false, false),
    setLabel: method("skep.v1.Control/SetLabel", "SetLabelRequest", "SetLabelResponse", false, false),
    removeNetwork: method("skep.v1.Control/RemoveNetwork", "RemoveNetworkRequest", "RemoveNetworkResponse", false, false),
    getSecret: method("skep.v1.Control/GetSecret", "GetSecretRequest", "GetSecretResponse", false, false),
    listSecrets: method("skep.v1.Control/ListSecrets", "ListSecretsRequest", "ListSecretsResponse", false, false),
    createSecret: method("skep.v1.Control/CreateSecret", "CreateSecretRequest", "CreateSecretResponse", false, false),
    updateSecret: method("skep.v1.Control/UpdateSecret", "UpdateSecretRequest", "UpdateSecretResponse", false, false),
    removeSecret: method("skep.v1.Control/RemoveSecret", "RemoveSecretRequest", "RemoveSecretResponse", false, false),
    getConfig: method("skep.v1.Control/GetConfig", "GetConfigRequest", "GetConfigResponse", false, false),
    listConfigs: method("skep.v1.Control/ListConfigs", "ListConfigsRequest", "ListConfigsResponse", false, false),
    createConfig: method("skep.v1.Control/CreateConfig", "CreateConfigRequest", "CreateConfigResponse", false, false),
    updateConfig: method("skep.v1.Control/UpdateConfig", "UpdateConfigRequest", "UpdateConfigResponse", false, false),
    removeConfig: method("skep.v1.Control/RemoveConfig", "RemoveConfigRequest", "RemoveConfigResponse", false, false),
    getVolume: method("skep.v1.Control/GetVolume", "GetVolumeRequest", "GetVolumeResponse", false, false),
    listVolumes: method("skep.v1.Control/ListVolumes", "ListVolumesRequest", "ListVolumesResponse", false, false),
    createVolume: method("skep.v1.Control/CreateVolume", "CreateVolumeRequest", "CreateVolumeResponse", false, false),
    updateVolume: method("skep.v1.Control/UpdateVolume", "UpdateVolumeRequest", "UpdateVolumeResponse", false, false),
    removeVolume: method("skep.v1.Control/RemoveVolume", "RemoveVolumeRequest", "RemoveVolumeResponse", false, false),
    getExtension: method("skep.v1.Control/GetExtension", "GetExtensionRequest", "GetExtensionResponse", false, false),
    listExtensions: method("skep.v1.Control/ListExtensions", "ListExtensionsRequest", "ListExtensionsResponse", false, false),
    createExtension: method("skep.v1.Control/CreateExtension", "CreateExtensionRequest", "CreateExtensionResponse", false, false),
    removeExtension: method("skep.v1.Control/RemoveExtension", "RemoveExtensionRequest", "RemoveExtensionResponse", false, false),
    getResource: method("skep.v1.Control/GetResource", "GetResourceRequest", "GetResourceResponse", false, false),
    listResources: method("skep.v1.Control/ListResources", "ListResourcesRequest", "ListResourcesResponse", false, false),
    createResource: method("skep.v1.Control/CreateResource", "CreateResourceRequest", "CreateResourceResponse", false, false),
    updateResource: method("skep.v1.Control/UpdateResource", "UpdateResourceRequest", "UpdateResourceResponse", false, false),
    removeResource: method("skep.v1.Control/RemoveResource", "RemoveResourceRequest", "RemoveResourceResponse", false, false),
    listRollouts: method("skep.v1.Control/ListRollouts", "ListRolloutsRequest", "ListRolloutsResponse", false, false),
    listServiceStatuses: method("skep.v1.Control/ListServiceStatuses", "ListServiceStatusesRequest", "ListServiceStatusesResponse", false, false),
    listChanges: method("skep.v1.Control/ListChanges", "ListChangesRequest", "ListChangesResponse", false, false),
    getCluster: method("skep.v1.Control/GetCluster", "GetClusterRequest", "GetClusterResponse", false, false),
    updateCluster: method("skep.v1.Control/UpdateCluster", "UpdateClusterRequest", "UpdateClusterResponse", false, false),
    readUnlockKey: method("skep.v1.Control/ReadUnlockKey", "ReadUnlockKeyRequest", "ReadUnlockKeyResponse", false, false),
    listJoinTokens: method("skep.v1.Control/ListJoinTokens", "ListJoinTokensRequest", "ListJoinTokensResponse", false, false),
    createJoinToken: method("skep.v1.Control/CreateJoinToken", "CreateJoinTokenRequest", "CreateJoinTokenResponse", false, false),
    removeJoinToken: method("skep.v1.Control/RemoveJoinToken", "RemoveJoinTokenRequest", "RemoveJoinTokenResponse", false, false),
    listKeptImages: method("skep.v1.Control/ListKeptImages", "ListKeptImagesRequest", "ListKeptImagesResponse", false, false),
    getOffsite: method("skep.v1.Control/GetOffsite", "GetOffsiteRequest", "GetOffsiteResponse", false, false),
    setProxy: method("skep.v1.Control/SetProxy", "SetProxyRequest", "SetProxyResponse", false, false),
    setMaintenance: method("skep.v1.Control/SetMaintenance", "SetMaintenanceRequest", "SetMaintenanceResponse", false, false),
    getProxy: method("skep.v1.Control/GetProxy", "GetProxyRequest", "GetProxyResponse", false, false),
    checkProxyAccount: method("skep.v1.Control/CheckProxyAccount", "CheckProxyAccountRequest", "CheckProxyAccountResponse", false, false),
    renewSites: method("skep.v1.Control/RenewSites", "RenewSitesRequest", "RenewSitesResponse", false, false),
    listRenewals: method("skep.v1.Control/ListRenewals", "ListRenewalsRequest", "ListRenewalsResponse", false, false),
    grantDomains: method("skep.v1.Control/GrantDomains", "GrantDomainsRequest", "GrantDomainsResponse", false, false),
    listDataOperations: method("skep.v1.Control/ListDataOperations", "ListDataOperationsRequest", "ListDataOperationsResponse", false, false),
    listVolumeCopies: method("skep.v1.Control/ListVolumeCopies", "ListVolumeCopiesRequest", "ListVolumeCopiesResponse", false, false),
    createTeam: method("skep.v1.Control/CreateTeam", "CreateTeamRequest", "CreateTeamResponse", false, false),
    listTeams: method("skep.v1.Control/ListTeams", "ListTeamsRequest", "ListTeamsResponse", false, false),
    setQuota: method("skep.v1.Control/SetQuota", "SetQuotaRequest", "SetQuotaResponse", false, false),
    removeTeam: method("skep.v1.Control/RemoveTeam", "RemoveTeamRequest", "RemoveTeamResponse", false, false),
    setRoleBinding: method("skep.v1.Control/SetRoleBinding", "SetRoleBindingRequest", "SetRoleBindingResponse", false, false),
    listRoleBindings: method("skep.v1.Control/ListRoleBindings", "ListRoleBindingsRequest", "ListRoleBindingsResponse", false, false),
    setIdentityProvider: method("skep.v1.Control/SetIdentityProvider", "SetIdentityProviderRequest", "SetIdentityProviderResponse", false, false),
    getIdentityProvider: method("skep.v1.Control/GetIdentityProvider", "GetIdentityProviderRequest", "GetIdentityProviderResponse", false, false),
    createAccessToken: method("skep.v1.Control/CreateAccessToken", "CreateAccessTokenRequest", "CreateAccessTokenResponse", false, false),
    listAccessTokens: method("skep.v1.Control/ListAccessTokens", "ListAccessTokensRequest", "ListAccessTokensResponse", false, false),
    removeAccessToken: method("skep.v1.Control/RemoveAccessToken", "RemoveAccessTokenRequest", "RemoveAccessTokenResponse", false, false),
    touchSession: method("skep.v1.Control/TouchSession", "TouchSessionRequest", "TouchSessionResponse", false, false),
    removeSubject: method("skep.v1.Control/RemoveSubject", "RemoveSubjectRequest", "RemoveSubjectResponse", false, false),
    setAccessPort: method("skep.v1.Control/SetAccessPort", "SetAccessPortRequest", "SetAccessPortResponse", false, false),
    getAccessPort: method("skep.v1.Control/GetAccessPort", "GetAccessPortRequest", "GetAccessPortResponse", false, false),
    getTokenHolder: method("skep.v1.Control/GetTokenHolder", "GetTokenHolderRequest", "GetTokenHolderResponse", false, false),
    listReceivers: method("skep.v1.Control/ListReceivers", "ListReceiversRequest", "ListReceiversResponse", false, false),
    createReceiver: method("skep.v1.Control/CreateReceiver", "CreateReceiverRequest", "CreateReceiverResponse", false, false),
    removeReceiver: method("skep.v1.Control/RemoveReceiver", "RemoveReceiverRequest", "RemoveReceiverResponse", false, false),
    testReceiver: method("skep.v1.Control/TestReceiver", "TestReceiverRequest", "TestReceiverResponse", false, false),
    setNotifyAddress: method("skep.v1.Control/SetNotifyAddress", "SetNotifyAddressRequest", "SetNotifyAddressResponse", false, false),
    watch: method("skep.v1.Control/Watch", "WatchRequest", "WatchMessage", false, true),
  },
};

/** What any node may ask the leader before it leaves the swarm. */
export interface LeavingApi {
  /** Like `Control.WhatIf` for the caller's own node, and only about the services that it runs or has data of. */
  forecastLeave(request: ForecastLeaveRequest, call: Call): Promise<WhatIfResponse>;
}

export const LeavingService: RpcService<LeavingApi> = {
  methods: {
    forecastLeave: method("skep.v1.Leaving/ForecastLeave", "ForecastLeaveRequest", "WhatIfResponse", false, false),
  },
};

/** Workers and managers, each only about itself. Answered by the leader; other managers answer `not-leader` with the leader's address. */
export interface DispatcherApi {
  session(request: SessionRequest, call: Call): AsyncIterable<SessionMessage>;
  heartbeat(request: HeartbeatRequest, call: Call): Promise<HeartbeatResponse>;
  updateTaskStatus(request: UpdateTaskStatusRequest, call: Call): Promise<UpdateTaskStatusResponse>;
  assignments(request: AssignmentsRequest, call: Call): AsyncIterable<AssignmentsMessage>;
  updateVolumeStatus(request: UpdateVolumeStatusRequest, call: Call): Promise<UpdateVolumeStatusResponse>;
  engineStopped(request: EngineStoppedRequest, call: Call): Promise<EngineStoppedResponse>;
}

export const DispatcherService: RpcService<DispatcherApi> = {
  methods: {
    session: method("skep.v1.Dispatcher/Session", "SessionRequest", "SessionMessage", false, true),
    heartbeat: method("skep.v1.Dispatcher/Heartbeat", "HeartbeatRequest", "HeartbeatResponse", false, false),
    updateTaskStatus: method("skep.v1.Dispatcher/UpdateTaskStatus", "UpdateTaskStatusRequest", "UpdateTaskStatusResponse", false, false),
    assignments: method("skep.v1.Dispatcher/Assignments", "AssignmentsRequest", "AssignmentsMessage", false, true),
    updateVolumeStatus: method("skep.v1.Dispatcher/UpdateVolumeStatus", "UpdateVolumeStatusRequest", "UpdateVolumeStatusResponse", false, false),
    engineStopped: method("skep.v1.Dispatcher/EngineStopped", "EngineStoppedRequest", "EngineStoppedResponse", false, false),
  },
};

export interface LogsApi {
  /** Managers. */
  subscribeLogs(request: SubscribeLogsRequest, call: Call): AsyncIterable<SubscribeLogsMessage>;
}

export const LogsService: RpcService<LogsApi> = {
  methods: {
    subscribeLogs: method("skep.v1.Logs/SubscribeLogs", "SubscribeLogsRequest", "SubscribeLogsMessage", false, true),
  },
};

/** Workers and managers, each only about itself. */
export interface LogBrokerApi {
  listenSubscriptions(request: ListenSubscriptionsRequest, call: Call): AsyncIterable<SubscriptionMessage>;
  publishLogs(request: AsyncIterable<PublishLogsMessage>, call: Call): Promise<PublishLogsResponse>;
}

export const LogBrokerService: RpcService<LogBrokerApi> = {
  methods: {
    listenSubscriptions: method("skep.v1.LogBroker/ListenSubscriptions", "ListenSubscriptionsRequest", "SubscriptionMessage", false, true),
    publishLogs: method("skep.v1.LogBroker/PublishLogs", "PublishLogsMessage", "PublishLogsResponse", true, false),
  },
};

export interface ManagersApi {
  /** Managers. */
  report(request: ReportRequest, call: Call): Promise<ReportResponse>;
  /** Managers. Makes this manager the only one of a new cluster, with the state that it has. Refused while another manager leads. Answers before it starts; `Report` shows when it leads. */
  beginAnew(request: BeginAnewRequest, call: Call): Promise<BeginAnewResponse>;
}

export const ManagersService: RpcService<ManagersApi> = {
  methods: {
    report: method("skep.v1.Managers/Report", "ReportRequest", "ReportResponse", false, false),
    beginAnew: method("skep.v1.Managers/BeginAnew", "BeginAnewRequest", "BeginAnewResponse", false, false),
  },
};

/** Workers and managers, each only about itself. Answered by the leader. */
export interface NetworkMapsApi {
  follow(request: AsyncIterable<FollowNetworksRequest>, call: Call): AsyncIterable<NetworkMapMessage>;
  /** Returns when every node that uses the task's overlays has applied its address, names and readiness as of that version, or after a timeout. */
  settle(request: SettleRequest, call: Call): Promise<SettleResponse>;
  /** Connects a container of the node that is not a task to a network. Returns when the node is ready for it. */
  attach(request: AttachRequest, call: Call): Promise<AttachResponse>;
  detach(request: DetachRequest, call: Call): Promise<DetachResponse>;
}

export const NetworkMapsService: RpcService<NetworkMapsApi> = {
  methods: {
    follow: method("skep.v1.NetworkMaps/Follow", "FollowNetworksRequest", "NetworkMapMessage", true, true),
    settle: method("skep.v1.NetworkMaps/Settle", "SettleRequest", "SettleResponse", false, false),
    attach: method("skep.v1.NetworkMaps/Attach", "AttachRequest", "AttachResponse", false, false),
    detach: method("skep.v1.NetworkMaps/Detach", "DetachRequest", "DetachResponse", false, false),
  },
};

/** Workers and managers. The manager sends the first message. */
export interface NodeStreamApi {
  open(request: AsyncIterable<StreamMessage>, call: Call): AsyncIterable<StreamMessage>;
}

export const NodeStreamService: RpcService<NodeStreamApi> = {
  methods: {
    open: method("skep.v1.NodeStream/Open", "StreamMessage", "StreamMessage", true, true),
  },
};

/** Workers and managers. Every manager answers for itself. */
export interface StandbyApi {
  /** One message at once, and one for each change. */
  watchLeadership(request: WatchLeadershipRequest, call: Call): AsyncIterable<Leadership>;
}

export const StandbyService: RpcService<StandbyApi> = {
  methods: {
    watchLeadership: method("skep.v1.Standby/WatchLeadership", "WatchLeadershipRequest", "Leadership", false, true),
  },
};

/** Between Raft ports; only for managers of the same cluster. */
export interface RaftTransportApi {
  /** One-way: the caller sends a hello, then frames. The response is sent only when the stream ends. */
  exchange(request: AsyncIterable<RaftExchangeRequest>, call: Call): Promise<RaftExchangeResponse>;
  /** Transfers one snapshot. */
  installSnapshot(request: AsyncIterable<RaftInstallSnapshotRequest>, call: Call): AsyncIterable<RaftInstallSnapshotResponse>;
}

export const RaftTransportService: RpcService<RaftTransportApi> = {
  methods: {
    exchange: method("skep.v1.RaftTransport/Exchange", "RaftExchangeRequest", "RaftExchangeResponse", true, false),
    installSnapshot: method("skep.v1.RaftTransport/InstallSnapshot", "RaftInstallSnapshotRequest", "RaftInstallSnapshotResponse", true, true),
  },
};

/** Managers. Answered by the leader; other managers answer `not-leader` with the leader's address. */
export interface SchedulingApi {
  /** All nodes and the pending tasks of this scheduler: first everything, then changes. */
  offers(request: OffersRequest, call: Call): AsyncIterable<OffersMessage>;
  /** Places tasks on nodes. Each placement is checked by the same filters as those of the built-in scheduler. */
  place(request: PlaceRequest, call: Call): Promise<PlaceResponse>;
}

export const SchedulingService: RpcService<SchedulingApi> = {
  methods: {
    offers: method("skep.v1.Scheduling/Offers", "OffersRequest", "OffersMessage", false, true),
    place: method("skep.v1.Scheduling/Place", "PlaceRequest", "PlaceResponse", false, false),
  },
};

/** The names of these services and methods are part of the wire protocol, so they must not change. */
export interface ReachApi {
  /** Managers. The first message is the request. */
  open(request: AsyncIterable<AccessInput>, call: Call): AsyncIterable<AccessOutput>;
}

export const ReachService: RpcService<ReachApi> = {
  methods: {
    open: method("skep.v1.Reach/Open", "AccessInput", "AccessOutput", true, true),
  },
};

/** Workers and managers, each only about itself. */
export interface ReachBrokerApi {
  listenReach(request: ListenAccessRequest, call: Call): AsyncIterable<AccessNotice>;
  serveReach(request: AsyncIterable<ServeAccessRequest>, call: Call): AsyncIterable<AccessInput>;
  /** One response, which may take long. */
  obtainImage(request: ObtainImageRequest, call: Call): AsyncIterable<ObtainImageResponse>;
  /** Before the caller removes volumes of its engine for a client. The request names no node: it is about the caller. */
  neededVolumes(request: NeededVolumesRequest, call: Call): Promise<NeededVolumesResponse>;
  /** Before the caller removes images that are in no registry. */
  unneededImages(request: UnneededImagesRequest, call: Call): Promise<UnneededImagesResponse>;
  /** Before the caller leaves the swarm: deletes its sets of other nodes' volumes that the swarm has elsewhere. */
  releaseBackups(request: ReleaseBackupsRequest, call: Call): Promise<ReleaseBackupsResponse>;
}

export const ReachBrokerService: RpcService<ReachBrokerApi> = {
  methods: {
    listenReach: method("skep.v1.ReachBroker/ListenReach", "ListenAccessRequest", "AccessNotice", false, true),
    serveReach: method("skep.v1.ReachBroker/ServeReach", "ServeAccessRequest", "AccessInput", true, true),
    obtainImage: method("skep.v1.ReachBroker/ObtainImage", "ObtainImageRequest", "ObtainImageResponse", false, true),
    neededVolumes: method("skep.v1.ReachBroker/NeededVolumes", "NeededVolumesRequest", "NeededVolumesResponse", false, false),
    unneededImages: method("skep.v1.ReachBroker/UnneededImages", "UnneededImagesRequest", "UnneededImagesResponse", false, false),
    releaseBackups: method("skep.v1.ReachBroker/ReleaseBackups", "ReleaseBackupsRequest", "ReleaseBackupsResponse", false, false),
  },
};

export interface CsiIdentityApi {
  getPluginInfo(request: CsiGetPluginInfoRequest, call: Call): Promise<CsiGetPluginInfoResponse>;
  getPluginCapabilities(request: CsiGetPluginCapabilitiesRequest, call: Call): Promise<CsiGetPluginCapabilitiesResponse>;
  probe(request: CsiProbeRequest, call: Call): Promise<CsiProbeResponse>;
}

export const CsiIdentityService: RpcService<CsiIdentityApi> = {
  methods: {
    getPluginInfo: method("csi.v1.Identity/GetPluginInfo", "CsiGetPluginInfoRequest", "CsiGetPluginInfoResponse", false, false),
    getPluginCapabilities: method("csi.v1.Identity/GetPluginCapabilities", "CsiGetPluginCapabilitiesRequest", "CsiGetPluginCapabilitiesResponse", false, false),
    probe: method("csi.v1.Identity/Probe", "CsiProbeRequest", "CsiProbeResponse", false, false),
  },
};

export interface CsiControllerApi {
  createVolume(request: CsiCreateVolumeRequest, call: Call): Promise<CsiCreateVolumeResponse>;
  deleteVolume(request: CsiDeleteVolumeRequest, call: Call): Promise<CsiDeleteVolumeResponse>;
  controllerPublishVolume(request: CsiControllerPublishVolumeRequest, call: Call): Promise<CsiControllerPublishVolumeResponse>;
  controllerUnpublishVolume(request: CsiControllerUnpublishVolumeRequest, call: Call): Promise<CsiControllerUnpublishVolumeResponse>;
  validateVolumeCapabilities(request: CsiValidateVolumeCapabilitiesRequest, call: Call): Promise<CsiValidateVolumeCapabilitiesResponse>;
  controllerGetCapabilities(request: CsiControllerGetCapabilitiesRequest, call: Call): Promise<CsiControllerGetCapabilitiesResponse>;
}

export const CsiControllerService: RpcService<CsiControllerApi> = {
  methods: {
    createVolume: method("csi.v1.Controller/CreateVolume", "CsiCreateVolumeRequest", "CsiCreateVolumeResponse", false, false),
    deleteVolume: method("csi.v1.Controller/DeleteVolume", "CsiDeleteVolumeRequest", "CsiDeleteVolumeResponse", false, false),
    controllerPublishVolume: method("csi.v1.Controller/ControllerPublishVolume", "CsiControllerPublishVolumeRequest", "CsiControllerPublishVolumeResponse", false, false),
    controllerUnpublishVolume: method("csi.v1.Controller/ControllerUnpublishVolume", "CsiControllerUnpublishVolumeRequest", "CsiControllerUnpublishVolumeResponse", false, false),
    validateVolumeCapabilities: method("csi.v1.Controller/ValidateVolumeCapabilities", "CsiValidateVolumeCapabilitiesRequest", "CsiValidateVolumeCapabilitiesResponse", false, false),
    controllerGetCapabilities: method("csi.v1.Controller/ControllerGetCapabilities", "CsiControllerGetCapabilitiesRequest", "CsiControllerGetCapabilitiesResponse", false, false),
  },
};

export interface CsiNodeApi {
  nodeStageVolume(request: CsiNodeStageVolumeRequest, call: Call): Promise<CsiNodeStageVolumeResponse>;
  nodeUnstageVolume(request: CsiNodeUnstageVolumeRequest, call: Call): Promise<CsiNodeUnstageVolumeResponse>;
  nodePublishVolume(request: CsiNodePublishVolumeRequest, call: Call): Promise<CsiNodePublishVolumeResponse>;
  nodeUnpublishVolume(request: CsiNodeUnpublishVolumeRequest, call: Call): Promise<CsiNodeUnpublishVolumeResponse>;
  nodeGetCapabilities(request: CsiNodeGetCapabilitiesRequest, call: Call): Promise<CsiNodeGetCapabilitiesResponse>;
  nodeGetInfo(request: CsiNodeGetInfoRequest, call: Call): Promise<CsiNodeGetInfoResponse>;
}

export const CsiNodeService: RpcService<CsiNodeApi> = {
  methods: {
    nodeStageVolume: method("csi.v1.Node/NodeStageVolume", "CsiNodeStageVolumeRequest", "CsiNodeStageVolumeResponse", false, false),
    nodeUnstageVolume: method("csi.v1.Node/NodeUnstageVolume", "CsiNodeUnstageVolumeRequest", "CsiNodeUnstageVolumeResponse", false, false),
    nodePublishVolume: method("csi.v1.Node/NodePublishVolume", "CsiNodePublishVolumeRequest", "CsiNodePublishVolumeResponse", false, false),
    nodeUnpublishVolume: method("csi.v1.Node/NodeUnpublishVolume", "CsiNodeUnpublishVolumeRequest", "CsiNodeUnpublishVolumeResponse", false, false),
    nodeGetCapabilities: method("csi.v1.Node/NodeGetCapabilities", "CsiNodeGetCapabilitiesRequest", "CsiNodeGetCapabilitiesResponse", false, false),
    nodeGetInfo: method("csi.v1.Node/NodeGetInfo", "CsiNodeGetInfoRequest", "CsiNodeGetInfoResponse", false, false),
  },
};
