import type { Grant } from "./access-types.ts";
import type { QuotaChange } from "./quotas.ts";
import type { ReplicaWait, ServiceSpec } from "./service-types.ts";
import type { Labels, LostAddress, NodeCondition, NodeSpec, Stored } from "./types.ts";
import type { FindingCode } from "./finding-codes.ts";

/** The origin of a change. */
export interface Origin {
  /** `local` for users of a node's socket, or `local (unverified: NAME)` if they have named themselves; empty when a manager made the change itself. */
  readonly Person: string;
  readonly NodeID: string;
  /** HTTP method and path, or the part of the manager that made the change. */
  readonly Verb: string;
}

/** A current or earlier spec of a service. */
export interface Revision extends Origin {
  readonly Revision: number;
  readonly Time: string;
  /** Whether this is the service's current spec. */
  readonly Current: boolean;
  readonly Spec: ServiceSpec;
}

/** Response of `GET /skep/v1/services/ID/history`, the newest revision last. */
export interface Revisions {
  readonly Revisions: readonly Revision[];
  /** Set for a job, whose rollback accepts `skipRun`. */
  readonly CanSkipRun?: boolean;
}

export interface LoadScaling {
  /** As in the label `skep.autoscale`. */
  readonly Setting: string;
  /** How many tasks the service should have, and how many its load asks for now. */
  readonly Replicas: number;
  readonly Planned: number;
  readonly Reason: string;
  /** The latest steps, newest last. */
  readonly Steps: readonly {
    readonly Time: string;
    readonly Before: number;
    readonly After: number;
    readonly Reason: string;
  }[];
}

/** A change made by a user, or by the system. */
export interface Change extends Origin {
  readonly Version: number;
  readonly Time: string;
  /** `missing` when the manager has no record of the changes up to `Version`. */
  readonly Action: "create" | "update" | "remove" | "missing";
  readonly Kind: string;
  readonly ID: string;
  readonly Name: string;
  readonly Fields: readonly string[];
}

/** Result of checking a manager's record of changes. */
export interface ChangeProof {
  readonly Lines: number;
  readonly FirstVersion: number;
  readonly LastVersion: number;
  readonly Hash: string;
  /** Where the record was changed; empty when it was not. */
  readonly Broken: string;
}

export interface Changes {
  readonly Changes: readonly Change[];
  readonly Proof?: ChangeProof;
}

/** A requirement of a task that a node does not meet. */
export interface Lack {
  readonly Filter: string;
  readonly What: string;
  readonly Needed: string;
  readonly Available: string;
  readonly Change: string;
}

/** The scheduler's verdict on one node. */
export interface NodeVerdict {
  readonly NodeID: string;
  readonly Hostname: string;
  readonly ServiceTasks: number;
  readonly Tasks: number;
  /** The reasons of the conditions for which the node gets only tasks that fit nowhere else. */
  readonly LastChoice?: readonly string[];
  /** Empty when the task fits. */
  readonly Lacks: readonly Lack[];
}

export interface TaskVerdicts {
  readonly TaskID: string;
  /** Empty while the task has no node. */
  readonly NodeID: string;
  readonly State: string;
  readonly Message: string;
  readonly Err: string;
  /** What it waits for, for people. Absent if it does not wait. */
  readonly WaitsFor?: string;
  /** Set if its replica waits because of its data. */
  readonly Wait?: ReplicaWait;
  /** Empty when the task fits somewhere. */
  readonly SmallestChange: string;
  /** Published ports of the service that cannot be reached, with the reason. */
  readonly PortTroubles?: readonly string[];
  readonly Nodes: readonly NodeVerdict[];
}

export interface ServicePlan {
  readonly Placements: readonly {
    readonly NodeID: string;
    readonly Hostname: string;
    readonly Tasks: number;
  }[];
  readonly Kept: number;
  readonly Replaced: number;
  readonly Removed: number;
  readonly Waiting: number;
  readonly Explanation: string;
  /** The slots that would start without the data of their local volumes. */
  readonly WithoutData?: readonly number[];
  /** How the tasks would be replaced, and what would delay that now, in sentences. */
  readonly Replacement?: readonly string[];
  /** How many tasks with a lower priority would be displaced. */
  readonly Preempted?: number;
  /** Absent unless the service's team has a quota. */
  readonly Quota?: readonly QuotaChange[];
}

export interface NodeLoss {
  readonly KeepsQuorum: boolean;
  /** If the leader goes down: the managers that may lead next, but that some nodes do not reach. */
  readonly Unreached?: readonly {
    readonly Hostname: string;
    readonly Addr: string;
    /** The host names of those nodes. */
    readonly From: readonly string[];
  }[];
  readonly Services: readonly {
    readonly ServiceID: string;
    readonly Name: string;
    /** Replicas that serve on other nodes, and would go on. */
    readonly Untouched: number;
    readonly Moved: number;
    readonly Lost: number;
    /** Tasks on other nodes that would be displaced. They count as moved or lost. */
    readonly Preempted?: number;
    readonly Explanation: string;
    /** Its local volumes and directories whose current data is on those nodes. */
    readonly Volumes?: readonly string[];
    /** Says why draining or rebooting those nodes would break its `skep.min-available`. Absent if the limit holds. */
    readonly BelowMinimum?: string;
    /** Set if it has a `skep.min-available`, and at least that many replicas are untouched. */
    readonly KeepsMinimum?: boolean;
    /** Its replicas with data on those nodes. */
    readonly Replicas?: readonly ReplicaFate[];
    /** Set if it has shared storage, so that its tasks move only after `swarm node evict`. */
    readonly NeedsEviction?: boolean;
  }[];
}

/** What becomes of a replica with data on a node that is lost or changed. */
export interface ReplicaFate {
  readonly Slot: number;
  /** The names of its volumes and directories. */
  readonly Data: readonly string[];
  /** Those of `Data` that are directories. */
  readonly Directories: readonly string[];
  /** Whether it runs now, and would stop. */
  readonly Stops: boolean;
  /** Whether its next task would wait for the node. Otherwise that task starts elsewhere, without the data. */
  readonly Waits: boolean;
  /** Whether `swarm service move` can take its data to another node. */
  readonly IsMovable: boolean;
  /** Whether it has only empty image volumes so far, and waits if it writes to them while it stops. */
  readonly MayWait: boolean;
}

/** A join token made by a user, as in `GET /skep/v1/join-tokens`. */
export interface JoinToken extends Stored {
  readonly Name?: string;
  readonly Labels: Labels;
  readonly Role: "worker" | "manager";
  readonly Availability: NodeSpec["Availability"];
  /** Absent when the token never expires. */
  readonly ExpiresAt?: string;
  readonly Uses: number;
  /** 0 means unlimited. */
  readonly UsesMax: number;
  readonly From: readonly string[];
}

export type NewJoinToken = JoinToken & { readonly Token: string };

/** A task that is being moved, as in `POST /skep/v1/services/rebalance` and `GET /skep/v1/moves`. */
export interface TaskMove {
  readonly TaskID: string;
  readonly ServiceID: string;
  readonly ServiceName: string;
  readonly Slot: number;
  readonly FromNodeID: string;
  readonly FromHostname: string;
  readonly ToNodeID: string;
  readonly ToHostname: string;
  readonly RequestedAt: string;
  readonly State: "waiting" | "starting" | "done" | "given-up";
  /** Why the move was given up, or what the task's successor waits for. */
  readonly Reason: string;
  readonly SuccessorID: string;
}

export interface Moves {
  readonly Moves: readonly TaskMove[];
}

export interface NetworkReport {
  readonly Findings: readonly {
    readonly Level: "broken" | "warning" | "mended";
    /** Whether it has just been repaired. `Level` is then `mended`. */
    readonly Repaired?: boolean;
    readonly Cause: string;
    readonly Evidence: string;
    /** The next command to run on the node. */
    readonly Next?: string;
  }[];
  readonly Passed: readonly string[];
  /** Some of the other nodes, and how they answer. */
  readonly Peers: readonly PeerProbe[];
}

export interface PeerProbe {
  readonly NodeID: string;
  readonly Network: string;
  readonly Address: string;
  readonly Sent: number;
  readonly Lost: number;
  /** Median, in nanoseconds; 0 without an answer. */
  readonly Latency: number;
  /** The largest IP packet that arrives (0 if unknown), and the largest that tasks send. */
  readonly MTU: number;
  readonly ExpectedMTU: number;
}

/** The disk that holds a state directory. */
export interface Disk {
  readonly FreeBytes: number;
  /** Below this, managers accept no changes. */
  readonly NeededBytes: number;
  /** Time until a small write is durable, in nanoseconds. */
  readonly SyncTime: number;
  /** Why writes fail. */
  readonly Error?: string;
}

export interface Host {
  readonly StateDir: string;
  /** Directories of the Raft states that repairs have replaced, the newest last. */
  readonly ReplacedStates: readonly string[];
  /** Those of `rsync` and GNU's `tar` that the machine lacks. */
  readonly MissingDataTools?: readonly string[];
  /** `apt`, `dnf` or `zypper`; empty for any other. */
  readonly PackageManager?: string;
  readonly LostAddresses?: readonly LostAddress[];
  /** Flags of swarmd whose addresses the machine does not have yet. */
  readonly AwaitedListeners?: readonly { readonly Flag: string; readonly Address: string }[];
  /** The last change of this manager's advertised address, `host:port` each. */
  readonly Move?: { readonly From: string; readonly To: string; readonly At: string };
  /** For how many nanoseconds the node has had no session with a leader; absent while it has one. */
  readonly Disconnected?: number;
  readonly Disk: Disk;
  /** Absent outside a swarm. */
  readonly Conditions?: readonly NodeCondition[];
  /** Absent when swarmd uses no Docker Engine. An empty version means that the engine does not answer. */
  readonly Engine?: {
    readonly Version: string;
    readonly Required: boolean;
    /** Whether it is a node of Docker's own swarm mode. */
    readonly InSwarm?: boolean;
  };
}

/** The result of changing a node's addresses. */
export interface AddressChange {
  /** False if the node is a manager, and the swarm has no leader yet. */
  readonly Connected: boolean;
  /** The new address of the swarm's only manager, which workers may have to be told. */
  readonly SoleManagerAddr?: string;
  /** New addresses that the machine does not have. They work only if they are forwarded to it. */
  readonly ForeignAddresses: readonly string[];
}

export interface Manager {
  /** Empty when a worker knows only the address. */
  readonly NodeID: string;
  readonly Addr: string;
  readonly RaftAddr?: string;
  readonly RaftReachable: boolean;
  /** Whether it does not vote yet. */
  readonly Learner?: boolean;
  /** Why the manager did not answer. */
  readonly Error?: string;
  /** Absent when the manager did not answer, or when the request went to a worker. */
  readonly Report?: {
    readonly Version: string;
    /**
     * How far the manager's clock is ahead of the clock of the queried node, and the error of that value, in
     * nanoseconds.
     */
    readonly ClockAhead: number;
    readonly ClockError: number;
    readonly Term: number;
    readonly LastTerm: number;
    /** Where its log begins. A manager that lacks earlier entries needs a snapshot. */
    readonly FirstIndex?: number;
    readonly LastIndex: number;
    readonly Commit: number;
    readonly LeaderID?: string;
    /** Time of the newest change that the manager knows to be committed. */
    readonly ChangedAt: string;
    /**
     * How its state compares with that of the other managers: `same`, `outvoted` by a majority, or `differs` where there is
     * no majority. Absent if nothing could be compared.
     */
    readonly State?: string;
    /** Whether it lacks changes that it had acknowledged, and so takes no part until it has joined again. */
    readonly HasLostChanges?: boolean;
    /** The node IDs of the managers whose Raft port it cannot connect to. */
    readonly Unreachable?: readonly string[];
    /** The IDs of the ready nodes that have no connection to its control port. */
    readonly UnreachableFrom?: readonly string[];
    /** Why its access port does not work. */
    readonly AccessPortError?: string;
    /** What keeps failing in its `swarmd`. */
    readonly Faults?: readonly LoopFault[];
    /** Absent if it makes no scheduled backups of the state. */
    readonly StateBackup?: StateBackup;
    readonly Disk: Disk;
  };
}

/** The scheduled backups of the swarm's state on one manager. */
export interface StateBackup {
  /** The file of the newest one, and when it was made. */
  readonly Path?: string;
  readonly MadeAt?: string;
  /** When the next one is or was due. Absent while they are switched off. */
  readonly DueAt?: string;
  /** Why the latest attempt has failed. */
  readonly Error?: string;
}

/** A loop, or a kind of request, that keeps failing. Only an admin of the whole swarm gets the object and the error. */
export interface LoopFault {
  readonly Loop: string;
  /** The kind and ID of the one object that it fails for. */
  readonly Kind?: string;
  readonly ID?: string;
  readonly Since: string;
  readonly Times: number;
  /** The last one. */
  readonly Error?: string;
}

export interface RecoveryPlan {
  readonly Managers: readonly Manager[];
  /** Number of managers needed for a quorum. */
  readonly Needed: number;
  /** Why there is nothing to recover, or why recovery is impossible. */
  readonly Refusal?: string;
  /** Node ID of the manager with the most complete log. */
  readonly Best?: string;
  /** Whether there may be committed changes that none of the reachable managers has. */
  readonly MayLackChanges: boolean;
}

export interface NodeTimes {
  readonly ID: string;
  readonly StateSince: string;
  /** Its tasks are not replaced yet, because many nodes are silent at once. */
  readonly Held?: boolean;
  /** It has announced a shutdown, or a restart of swarmd that is still within its grace period. */
  readonly Announced?: boolean;
  readonly Certificate: { readonly NotBefore?: string; readonly NotAfter?: string };
}

/** Usage of a subnet in addresses, or of a pool in subnets. */
export interface SubnetUsage {
  readonly Subnet: string;
  readonly Used: number;
  /** Never assigned automatically, and not used. */
  readonly Reserved: number;
  readonly Free: number;
}

export interface AddressUsage {
  readonly Networks: readonly {
    readonly ID: string;
    readonly Name: string;
    readonly Subnets: readonly SubnetUsage[];
  }[];
  readonly Pools: readonly SubnetUsage[];
}

/** Something that a check has found. */
export interface Problem {
  /**
   * `broken`: something does not work now. `warning`: it will stop working soon, or with the next failure. `note`: it
   * works, and may be intended. `mended`: it has just been repaired.
   */
  readonly Level: "broken" | "warning" | "note" | "mended";
  readonly Cause: string;
  /** The observation that shows it. */
  readonly Evidence: string;
  /** The next command, and the node to run it on if that is another one. Empty when there is nothing to do. */
  readonly Next: string;
}

/** What a finding is about. The cluster has no id or name. */
export interface Subject {
  readonly Kind: "cluster" | "node" | "service" | "network" | "receiver";
  readonly ID: string;
  readonly Name: string;
}

/** A problem of the swarm. Its code and subject stay the same while it lasts; its wording may change. */
export interface Finding extends Problem {
  /** docs/troubleshooting.md lists them. A newer node may report others. @asType string */
  readonly Code: FindingCode | (string & {});
  readonly Subject: Subject;
  /** A task that has failed or waits, and shows the problem. */
  readonly TaskID?: string;
  /** Only with `grouped`: the findings that follow from this one, and are not listed by themselves. */
  readonly Effects?: readonly FindingEffect[];
}

/** A finding that is folded into that of its cause. */
export interface FindingEffect {
  readonly Code: string;
  readonly Level: Problem["Level"];
  readonly Subject: Subject;
  readonly Cause: string;
}

/** A finding that this version creates. */
export type KnownFinding = Finding & { readonly Code: FindingCode };

export interface Health {
  /** The most severe first. */
  readonly Findings: readonly Finding[];
  /** What was checked and is fine. */
  readonly Passed: readonly string[];
  /** What was not checked, each with the reason. */
  readonly Unknown?: readonly string[];
  /** The scheduled backups of the swarm's state, on each manager that reports some. */
  readonly StateBackups?: readonly (StateBackup & { readonly NodeID: string })[];
  /** Set if the swarm's backup schedule is switched off. */
  readonly AreBackupsOff?: true;
}

/** An element of `GET /skep/v1/nodes/load`: the tasks that are to run on a node, and their reservations. */
export interface NodeLoad {
  readonly ID: string;
  readonly Tasks: number;
  readonly NanoCPUs: number;
  readonly MemoryBytes: number;
}

/** One measurement of a task in `GET /skep/v1/stats`. Unknown values are omitted. */
export interface Sample {
  readonly TaskID: string;
  /** A sidecar; absent for the main container. */
  readonly Container?: string;
  readonly Error?: string;
  readonly Time?: string;
  readonly CPUNanoseconds?: number;
  readonly MemoryBytes?: number;
  readonly MemoryLimitBytes?: number;
  readonly PIDs?: number;
  readonly NetworkReceivedBytes?: number;
  readonly NetworkSentBytes?: number;
  readonly BlockReadBytes?: number;
  readonly BlockWrittenBytes?: number;
}

/** A table as Docker's `top` has it. */
export interface Processes {
  readonly Titles: readonly string[];
  readonly Processes: readonly (readonly string[])[];
}

/** What some tasks use at one time. */
export interface UsagePoint {
  readonly Time: string;
  /** @format double */
  readonly CPUs: number;
  readonly MemoryBytes: number;
  /** Tasks that have failed since the point before. */
  readonly Failures: number;
  /** Running tasks whose usage is missing from the sums, wholly or for memory. Absent if there are none. */
  readonly Unmeasured?: number;
}

/** `GET /skep/v1/usage`, and that of a service or node. Oldest first. */
export interface Usage {
  readonly Points: readonly UsagePoint[];
  readonly Deployments: readonly { readonly Time: string; readonly Service: string }[];
  /** For the whole swarm: the last point of each service and node, by id. */
  readonly Latest: Readonly<Record<string, UsagePoint>>;
}

export interface Caller {
  readonly Name: string;
  /** For a user who is named by their subject: `Name`, and their unverified name in parentheses. */
  readonly DisplayName?: string;
  readonly Role: string;
  /** The label that they are limited to, if any. */
  readonly Label: string;
  /** The team that the request acts for. */
  readonly Team?: string;
  /** All their roles, if they are managed in the swarm or a team was named. */
  readonly Grants?: readonly Grant[];
  /** They are in several teams, and have to name one in the header `Skep-Team`. */
  readonly MustChooseTeam?: boolean;
  /** When their token expires, if it is managed in the swarm. */
  readonly ExpiresAt?: string;
  /** The routes that their role allows, as in `DELETE /services/:id`. An object may still be refused. */
  readonly Allowed: readonly string[];
}
