/*
 * The JSON of Docker's Engine API, as swarmd writes it and clients read it. An absent field is unset; only fields
 * that are always sent are required.
 */
import type { Driver, Labels, Port, Stored, Version } from "./base-types.ts";
import type { GenericResource, Platform, Quantities, TaskTemplate } from "./service-types.ts";

export type * from "./base-types.ts";

/** Something that is wrong with a node, or that it cannot check (docs/troubleshooting.md). */
export interface NodeCondition {
  readonly Type: string;
  readonly Status: "failing" | "unknown";
  readonly Reason: string;
  readonly Subject?: string;
  readonly Detail?: string;
  readonly Since?: string;
}

export interface Node extends Stored {
  readonly Spec: NodeSpec;
  readonly Description: {
    readonly Hostname?: string;
    readonly Platform?: Platform;
    readonly Resources?: Quantities;
    readonly Engine?: {
      readonly EngineVersion?: string;
      readonly Labels?: Labels;
      readonly Plugins?: readonly { readonly Type: string; readonly Name: string }[];
    };
    readonly TLSInfo?: TlsInfo;
    readonly CSIInfo?: readonly CsiInfo[];
    /** The paths that services mount, and that this node has on a network file system. */
    readonly NetworkPaths?: readonly string[];
  };
  readonly Status: {
    readonly State: string;
    readonly Message?: string;
    readonly Addr?: string;
    /** Ids of the nodes that do not reach it over overlays, although the managers do. */
    readonly UnreachableFrom?: readonly string[];
    /** Only of a node that is ready. */
    readonly Conditions?: readonly NodeCondition[];
    /** Skep's own. */
    readonly LostAddresses?: readonly LostAddress[];
    /** Skep only: why it cannot encrypt its traffic to other machines. */
    readonly LacksEncryption?: string;
    /** Skep only: ids of up to twenty nodes to which it sends the traffic of tasks unencrypted. */
    readonly PlainPeers?: readonly string[];
  };
  readonly ManagerStatus?: {
    readonly Leader?: boolean;
    readonly Reachability?: string;
    readonly Addr?: string;
  };
}

export interface NodeSpec {
  readonly Name?: string;
  readonly Labels?: Labels | null;
  readonly Role: string;
  readonly Availability: string;
}

export interface CsiInfo {
  readonly PluginName?: string;
  readonly NodeID?: string;
  readonly MaxVolumesPerNode?: number;
  readonly AccessibleTopology?: Topology;
}

export type Topology = { readonly Segments?: Labels };

export interface TlsInfo {
  readonly TrustRoot?: string;
  readonly CertIssuerSubject?: string;
  readonly CertIssuerPublicKey?: string;
}

/** The response of `GET /version`, without the details of the build. */
export interface ServerVersion {
  readonly Version: string;
  readonly ApiVersion?: string;
  readonly MinAPIVersion?: string;
  readonly Os?: string;
  readonly Arch?: string;
  readonly Platform?: { readonly Name?: string };
  readonly Components?:
    | readonly {
        readonly Name: string;
        readonly Version: string;
        readonly Details?: Readonly<Record<string, string>> | null;
      }[]
    | null;
}

type HostText = "ServerVersion" | "KernelVersion" | "OperatingSystem" | "OSType" | "Architecture";

/** `GET /info`, without the settings of the engine. */
export interface Info extends Readonly<Partial<Record<HostText, string>>> {
  readonly NCPU?: number;
  readonly MemTotal?: number;
  readonly Name?: string;
  readonly ID?: string;
  readonly SystemTime?: string;
  readonly Warnings?: readonly string[] | null;
  readonly LiveRestoreEnabled?: boolean;
  readonly FirewallBackend?: { readonly Driver?: string };
  readonly Swarm: SwarmInfo;
}

export interface SwarmInfo {
  readonly NodeID: string;
  readonly NodeAddr: string;
  /** inactive, pending, active, error or locked. */
  readonly LocalNodeState: string;
  readonly ControlAvailable: boolean;
  /** Skep only: the swarm has no backup schedule of its own, so the nightly default applies. */
  readonly HasDefaultBackups?: true;
  /** Skep only: the host names of the managers that must be upgraded before any default backup runs. */
  readonly DefaultBackupsWaitFor?: readonly string[];
  /** Skep only: this manager is still applying its log after a start. */
  readonly CatchingUp?: boolean;
  /** Skep only: the volume policy of services without a setting of their own. `wait` only if that holds whichever manager leads. */
  readonly VolumePolicy?: "wait" | "start-empty";
  /** Skep only. An upgraded swarm is `waiting` while a manager runs 0.6.0, and then `switching` until all nodes encrypt. */
  readonly OverlayEncryption?: "on" | "off" | "waiting" | "switching";
  readonly Error?: string;
  readonly RemoteManagers?: readonly { readonly NodeID: string; readonly Addr: string }[] | null;
  readonly Nodes?: number;
  readonly Managers?: number;
  readonly Warnings?: readonly string[] | null;
  readonly Cluster?: Cluster | null;
  /** Skep: `host:port` of each manager's access port, by node ID. Absent while that port is closed. */
  readonly AccessAddresses?: Readonly<Record<string, string>>;
}

export interface Cluster extends Stored {
  readonly Spec: SwarmSpec;
  readonly TLSInfo?: TlsInfo;
  readonly RootRotationInProgress?: boolean;
  readonly DefaultAddrPool?: readonly string[] | null;
  readonly SubnetSize?: number;
  readonly DataPathPort?: number;
  readonly JoinTokens?: { readonly Worker: string; readonly Manager: string };
}

export interface SwarmSpec {
  readonly Name?: string;
  readonly Labels?: Labels | null;
  readonly Orchestration?: { readonly TaskHistoryRetentionLimit?: number };
  readonly Raft?: {
    readonly SnapshotInterval?: number;
    readonly KeepOldSnapshots?: number;
    readonly LogEntriesForSlowFollowers?: number;
    readonly ElectionTick?: number;
    readonly HeartbeatTick?: number;
  };
  readonly Dispatcher?: { readonly HeartbeatPeriod?: number };
  readonly CAConfig?: {
    readonly NodeCertExpiry?: number;
    readonly ExternalCAs?: readonly ExternalCa[];
    readonly SigningCACert?: string;
    readonly SigningCAKey?: string;
    readonly ForceRotate?: number;
  };
  readonly TaskDefaults?: { readonly LogDriver?: Driver };
  readonly EncryptionConfig?: { readonly AutoLockManagers?: boolean };
}

export interface ExternalCa {
  readonly Protocol?: string;
  readonly URL?: string;
  readonly Options?: Labels;
  readonly CACert?: string;
}

export interface Task extends Stored {
  readonly Name?: string;
  readonly Labels?: Labels | null;
  readonly Spec: TaskTemplate;
  readonly ServiceID?: string;
  readonly Slot?: number;
  readonly NodeID?: string;
  readonly Status: {
    readonly Timestamp?: string;
    readonly State: string;
    readonly Message?: string;
    readonly Err?: string;
    readonly ContainerStatus?: {
      readonly ContainerID?: string;
      readonly PID?: number;
      readonly ExitCode?: number;
    };
    readonly PortStatus?: { readonly Ports?: readonly Port[] | null };
  };
  /** Replaces `CreatedAt` in the order of its slot, if an earlier task was created by a clock that was ahead. */
  readonly OrderedAt?: string;
  /** Why it cannot start yet (docs/monitoring.md lists the reasons). */
  readonly Waiting?: string;
  /** Whether its container is frozen. */
  readonly Paused?: boolean;
  /** Why the starting or running task is not ready, and gets no new connections. */
  readonly NotReady?: string;
  /** Its init steps and sidecars, in the order of their start. */
  readonly Containers?: readonly TaskContainer[];
  readonly DesiredState: string;
  readonly JobIteration?: Partial<Version>;
  readonly NetworksAttachments?: readonly Attachment[] | null;
  readonly GenericResources?: readonly GenericResource[];
  readonly Volumes?: readonly TaskVolume[] | null;
}

export type TaskVolume = Partial<Record<"ID" | "Source" | "Target", string>>;

/** A task's addresses on a network. */
export interface Attachment {
  readonly Network?: AttachedNetwork;
  /** With the prefix length of the subnet. */
  readonly Addresses?: readonly string[] | null;
}

/** A network as part of a task. */
export interface AttachedNetwork extends Partial<Stored> {
  readonly Spec?: Partial<Pick<Network, "Name" | "Labels" | "Scope" | NetworkFlag>> & {
    readonly DriverConfiguration?: Driver;
    readonly IPv6Enabled?: boolean;
    readonly IPAMOptions?: IpamOptions;
  };
  readonly DriverState?: Driver;
  readonly IPAMOptions?: IpamOptions;
}

type NetworkFlag = "Internal" | "Attachable" | "Ingress";

export interface IpamOptions {
  readonly Driver: Driver;
  readonly Configs?: readonly IpamConfig[];
}

export type IpamConfig = Partial<Record<"Subnet" | "Range" | "Gateway", string>>;

export interface Network {
  readonly Id: string;
  readonly Name: string;
  readonly Created: string;
  readonly Scope: string;
  readonly Driver: string;
  readonly EnableIPv4?: boolean;
  readonly EnableIPv6?: boolean;
  readonly Internal?: boolean;
  readonly Attachable?: boolean;
  readonly Ingress?: boolean;
  readonly Labels?: Labels | null;
  readonly Options?: Labels | null;
  readonly IPAM?: Ipam;
  readonly ConfigFrom?: { readonly Network?: string };
  readonly ConfigOnly?: boolean;
  /** The remaining fields are not set in a list. */
  readonly Containers?: Readonly<Record<string, NetworkContainer>> | null;
  readonly Peers?: readonly { readonly Name: string; readonly IP: string }[];
  readonly Services?: Readonly<Record<string, NetworkService>>;
  readonly Status?: { readonly IPAM: { readonly Subnets: Readonly<Record<string, SubnetStatus>> } };
}

export interface Ipam {
  readonly Driver?: string;
  readonly Options?: Labels | null;
  readonly Config?: readonly AddressPool[] | null;
}

export interface AddressPool {
  readonly Subnet?: string;
  readonly IPRange?: string;
  readonly Gateway?: string;
  readonly AuxiliaryAddresses?: Labels;
}

export type SubnetStatus = Record<"IPsInUse" | "IPsReserved" | "DynamicIPsAvailable", number>;

export interface NetworkContainer {
  readonly Name: string;
  readonly EndpointID: string;
  readonly MacAddress: string;
  /** CIDR. */
  readonly IPv4Address: string;
  readonly IPv6Address: string;
}

export interface NetworkService {
  readonly VIP: string;
  readonly Ports: readonly string[];
  readonly LocalLBIndex: number;
  readonly Tasks: (Record<"Name" | "EndpointID" | "EndpointIP", string> & { Info: Labels })[];
}

/** An event of `GET /events`. */
export interface SwarmEvent {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes?: Labels | null };
  /** `swarm`, or `local` for events of a node's engine. */
  readonly scope?: string;
  /** Seconds since the epoch. */
  readonly time: number;
  /** Nanoseconds since the epoch. Parsing rounds it: only the JSON text has all digits. */
  readonly timeNano?: number;
  readonly id?: string;
  readonly status?: string;
  readonly from?: string;
}

/** A secret or a config. */
export interface SecretOrConfig extends Stored {
  readonly Spec: {
    readonly Name: string;
    readonly Labels?: Labels | null;
    readonly Driver?: Driver;
    readonly Templating?: Driver;
    readonly Data?: string;
  };
}

/** An address of a node that its machine had, and no longer has. */
export interface LostAddress {
  /** The flag that sets it is `--USE-addr`. */
  readonly Use: "advertise" | "data-path" | "listen";
  readonly Address: string;
  /** The interface that had it. */
  readonly Interface: string;
  /** The address or interface that can replace it, if there is an obvious one. */
  readonly Successor?: string;
}

/** An init step or a sidecar of a task. */
export interface TaskContainer {
  readonly Name: string;
  readonly Kind: "init" | "sidecar";
  readonly Image: string;
  /** As the state of a task; `pending` until it is started. */
  readonly State: string;
  readonly ContainerID?: string;
  /** Of its last run that has ended. */
  readonly ExitCode?: number;
  readonly Restarts?: number;
  /** Why a sidecar that is not essential does not work. */
  readonly Err?: string;
}
