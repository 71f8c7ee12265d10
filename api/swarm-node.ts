import type { BackupSummary } from "../contract/backup-summary.ts";
import type {
  AttachRequest,
  AttachResponse,
  ClusterSpec,
  DiskReport,
  LostAddress,
  NeededVolume,
  NetworkReport,
  NodeCondition,
  NodeAvailability,
  OffsiteSpec,
  OverlayNetwork,
  ReportResponse,
  WhatIfResponse,
} from "../proto/generated.ts";
import { type HostPort } from "../lib/host-port.ts";

/** How long a manager may take for its report, before the timeout factor. */
export const MANAGER_ANSWER_MS = 3_000;

/** The local node's state in relation to a swarm; Docker's `LocalNodeState`. */
export type LocalNodeState = "inactive" | "pending" | "active" | "error" | "locked";

export interface RemoteManager {
  readonly nodeId: string;
  /** `host:port` of its control port. */
  readonly addr: string;
}

/** A manager's answer to the local node, or the reason why there is none. */
export interface ManagerAnswer {
  /** Empty on a worker, which knows only the address. */
  readonly nodeId: string;
  /** Advertised `host:port` of its control port. */
  readonly addr: string;
  /** Advertised `host:port` of its Raft port; empty on workers. */
  readonly raftAddr: string;
  /** It does not vote yet. */
  readonly isLearner: boolean;
  /** Whether this node can connect to its Raft port. */
  readonly isRaftOpen: boolean;
  /** Why it did not answer; empty when it did. */
  readonly failure: string;
  /** Null when it did not answer, or when the local node is a worker. */
  readonly told: {
    readonly report: ReportResponse;
    /** How far its clock is ahead of the local one, and the error of that value, milliseconds. */
    readonly clockAheadMs: number;
    readonly clockErrorMs: number;
  } | null;
  /** The report of another manager of this swarm, which has answered at its address. */
  readonly otherReport?: ReportResponse;
}

/** The recovery options after a quorum is permanently lost. */
export interface RecoveryPlan {
  readonly managers: readonly ManagerAnswer[];
  /** Number of managers needed for a quorum. */
  readonly needed: number;
  /** Why the swarm needs no recovery, or cannot be recovered; empty when it can. */
  readonly refusal: string;
  /** Node id of the manager with the most complete log, to start a new cluster from; empty with a refusal. */
  readonly best: string;
  /** Whether a committed change may be missing on all managers that answer. */
  readonly mayLackChanges: boolean;
}

/** What the local node knows about its own membership without a request to others. */
export interface LocalState {
  readonly state: LocalNodeState;
  /** Empty when inactive or locked. */
  readonly nodeId: string;
  /** Advertised IP address without port; empty when inactive. */
  readonly nodeAddr: string;
  /** Whether this node is a manager whose control API answers (perhaps without quorum). */
  readonly controlAvailable: boolean;
  /** Why the state is `error` or `locked`, or why there is no leader; otherwise empty. */
  readonly error: string;
  /** Whether this is a manager that knows no leader, so that its copy of the state may be outdated. @default false */
  readonly isLeaderless?: boolean;
  /** Whether this is a manager that is still applying its log after a start. @default false */
  readonly isReplaying?: boolean;
  /** For how long the node has had no session with a leader. @default 0 */
  readonly disconnectedMs?: number;
  /** Why the node cannot encrypt, although its swarm requires that. @default empty */
  readonly lacksEncryption?: string;
  readonly remoteManagers: readonly RemoteManager[];
  /** The certificates' organisation; empty when inactive or locked. */
  readonly clusterId: string;
}

/** Facts about the machine and this program, available without a cluster. */
export interface HostInfo {
  readonly hostname: string;
  /** For display: "Debian GNU/Linux 12 (bookworm)". */
  readonly operatingSystem: string;
  readonly kernelVersion: string;
  /** Such as `apt` or `dnf`; empty if it is not known. */
  readonly packageManager: string;
  /** As in `uname -m`: x86_64, aarch64. */
  readonly architecture: string;
  /** Go's name: linux. */
  readonly os: string;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** Version of Skep, x.y.z. */
  readonly version: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Runtimes available for tasks: docker, process. */
  readonly runtimes: readonly string[];
  readonly stateDir: string;
}

export interface HostAddress {
  /** Interface name: eth0. */
  readonly name: string;
  /** IP address without prefix length. */
  readonly address: string;
  readonly internal: boolean;
}

/** The interfaces that a user has named instead of addresses. */
export interface NamedInterfaces {
  readonly advertise?: string | undefined;
  readonly dataPath?: string | undefined;
}

/** A flag of swarmd with an address that the machine does not have yet. */
export interface AwaitedListener {
  readonly flag: string;
  readonly address: string;
}

export interface AddressState {
  readonly lost: readonly LostAddress[];
  readonly awaited: readonly AwaitedListener[];
  /** The last change of a manager's advertised address, `host:port` each. */
  readonly move?: { readonly from: string; readonly to: string; readonly atMs: number } | undefined;
}

/** `POST /skep/v1/addresses`, validated. Undefined or empty values and port 0 mean unchanged. */
export interface MoveRequest {
  readonly listen: HostPort | undefined;
  readonly advertise: HostPort | undefined;
  readonly dataPathAddr: string;
  readonly interfaces?: NamedInterfaces;
  /** Current addresses of managers, `host:port` each. */
  readonly managers: readonly string[];
}

export interface Moved {
  /** False for a manager that has found no leader yet. */
  readonly isConnected: boolean;
  /** The new `host:port` of the swarm's only manager, which workers cannot learn from another; otherwise empty. */
  readonly soleManagerAddr: string;
  /** The named addresses that the machine does not have. */
  readonly foreign: readonly string[];
}

interface DataPathChoice {
  /** IP address for overlay traffic; empty = the advertised one. */
  readonly dataPathAddr: string;
  readonly interfaces?: NamedInterfaces;
}

/** `POST /swarm/init`, validated and with all defaults filled in. */
export interface InitRequest extends DataPathChoice {
  /** Port 0 = any free one. Undefined = unchanged, when forcing a new cluster. */
  readonly listen: HostPort | undefined;
  /** Port 0 = the listen port. Undefined = unchanged, when forcing a new cluster. */
  readonly advertise: HostPort | undefined;
  /** UDP port for VXLAN. */
  readonly dataPathPort: number;
  /** CIDR strings; empty = the default. */
  readonly defaultAddressPool: readonly string[];
  /** Prefix length of the networks cut from the pool. */
  readonly subnetSize: number;
  /** Start a cluster of one node from the local manager's state. */
  readonly forceNewCluster: boolean;
  readonly availability: NodeAvailability;
  /** Complete: absent fields have Docker's defaults. The name is `default`. */
  readonly spec: ClusterSpec;
}

/** `POST /swarm/join`, validated. */
export interface JoinRequest extends DataPathChoice {
  /** Port 0 = any free one. Used when the node is, or becomes, a manager. */
  readonly listen: HostPort;
  /** Undefined = the local address of the connection to the manager. */
  readonly advertise: HostPort | undefined;
  /** `host[:port]` each, at least one. */
  readonly remoteAddrs: readonly string[];
  readonly joinToken: string;
  readonly availability: NodeAvailability;
}

/** How to start a cluster from a backup, validated. */
export interface RestoreRequest extends DataPathChoice {
  /** Port 0 = any free one. */
  readonly listen: HostPort;
  /** Port 0 = the listen port. */
  readonly advertise: HostPort;
  /** How long nodes have to find the manager before their tasks are replaced, milliseconds. */
  readonly nodeGraceMs: number;
  /** The repository that the backup is from, if all nodes are lost. */
  readonly offsite?: OffsiteSpec | undefined;
}

/**
 * The local node as the HTTP API sees it, implemented by the composition root. Failures are `SwarmError`s with a
 * text for the user. The API checks the local state before each call, so an implementation repeats a check only
 * where two calls may race.
 */
export interface SwarmNode {
  /** Current membership; cheap, never waits. */
  localState(): LocalState;
  /** Facts about the machine; cheap, never waits. */
  hostFacts(): HostInfo;
  hostAddresses(): readonly HostAddress[];
  /** Cheap, never waits. */
  addressState(): AddressState;
  /** Status of the state directory's disk; never rejects. */
  disk(): Promise<DiskReport>;
  /** Asks every known manager for its status. Takes a few seconds if one does not answer. */
  askManagers(signal: AbortSignal): Promise<readonly ManagerAnswer[]>;
  /** Asks every manager for the state of its log, to recover from a lost quorum. */
  planRecovery(signal: AbortSignal): Promise<RecoveryPlan>;
  /**
   * Makes the manager `best` start a new cluster, as {@link planRecovery} proposed. The others join it
   * automatically once it leads. Throws `failed-precondition` when the plan has changed.
   */
  recover(best: string, signal: AbortSignal): Promise<void>;
  /** Which of `rsync` and GNU `tar` this machine lacks. */
  missingDataTools(): Promise<readonly string[]>;
  /** Paths of this manager's earlier Raft states that a repair or recovery has set aside, the latest last. */
  replacedStates(): readonly string[];
  /** Makes this node the first manager of a new cluster; resolves with its node id once it leads. */
  init(request: InitRequest, signal: AbortSignal): Promise<string>;
  /**
   * Joins a cluster; resolves when the node is a member. If `signal` aborts first, joining continues in the
   * background and shows in {@link localState}.
   */
  join(request: JoinRequest, signal: AbortSignal): Promise<void>;
  /** Stops the node's tasks, leaves the cluster and wipes the node's state. `force` allows this on a manager. Returns warnings. */
  leave(force: boolean, signal: AbortSignal): Promise<readonly string[]>;
  /** Unlocks a locked manager with its 32-byte key; `unauthenticated` when the key is wrong. */
  unlock(key: Uint8Array, signal: AbortSignal): Promise<void>;
  /**
   * The cluster's whole state in the backup format, with everything committed before the call. Without a quorum,
   * the state known to this manager. Managers only.
   */
  backup(signal: AbortSignal): Promise<AsyncIterable<Uint8Array>>;
  /**
   * Makes this node, which must be in no swarm, the only manager of the cluster in `backup` (unencrypted). Resolves
   * once it leads. An invalid backup changes nothing.
   */
  restore(
    request: RestoreRequest,
    backup: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<BackupSummary>;
  /**
   * Makes this node look for its managers at `addrs` (`host:port` each) first. Resolves when it has registered with
   * one. Its tasks keep running.
   */
  rejoin(addrs: readonly string[], signal: AbortSignal): Promise<void>;
  /**
   * Gives this node other addresses; it keeps its identity and its tasks. A worker resolves when it has registered
   * again. If the node cannot start with them, it keeps its old addresses.
   */
  move(request: MoveRequest, signal: AbortSignal): Promise<Moved>;
  /**
   * Examines the networks of this node, on workers too; `isRepair` first repairs what the node can repair. Takes a few
   * seconds if other nodes do not answer.
   */
  examineNetworks(isRepair: boolean, signal: AbortSignal): Promise<NetworkReport>;
  /** What is wrong with this node; undefined unless its worker runs. */
  conditions(): readonly NodeCondition[] | undefined;
  /** The overlays that this node uses, as the managers have described them to it; on workers too. */
  overlays(): readonly OverlayNetwork[];
  /**
   * Attaches a container that is not a task to a network of the cluster, on workers too. Resolves when the node is
   * ready for the container. Throws `not-found` or `denied` when there is no such network to join.
   */
  attach(request: AttachRequest, signal: AbortSignal): Promise<AttachResponse>;
  /** Releases an address from {@link attach} when the container was not created. */
  detach(taskId: string, signal: AbortSignal): Promise<void>;
  /** Asks the leader which volumes of this node's engine must not be removed, on workers too. An empty name means all. */
  neededVolumes(name: string, signal: AbortSignal): Promise<readonly NeededVolume[]>;
  /** Asks the leader what would be down without this node, on workers too. */
  forecastLeave(signal: AbortSignal): Promise<WhatIfResponse>;
  /** Asks the leader which images of this node's engine are needed and in no registry. Returns the engine's ids. */
  neededImages(signal: AbortSignal): Promise<readonly string[]>;
}
