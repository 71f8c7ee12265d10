import type { ServiceIntent } from "./intent-types.ts";
import type { Driver, Labels, Port, Stored, Version } from "./base-types.ts";

/** A service as the engine returns it. */
export interface Service extends Stored {
  readonly Spec: ServiceSpec;
  readonly PreviousSpec?: ServiceSpec;
  readonly Endpoint?: {
    readonly Spec?: EndpointSpec;
    readonly Ports?: readonly Port[];
    readonly VirtualIPs?: readonly VirtualIp[] | null;
  };
  readonly UpdateStatus?: {
    readonly State?: string;
    readonly StartedAt?: string;
    readonly CompletedAt?: string;
    readonly Message?: string;
    readonly Release?: ReleaseStatus;
    /** The update waits for a service that this one depends on, or was paused because of it. */
    readonly HeldByDependency?: boolean;
    /** All tasks are replaced, and the release has passed its watch. The last ones can still fail it. */
    readonly HasConverged?: boolean;
    /** Why the update failed, if its rollback began by itself, and the task whose output may say more. */
    readonly Failure?: string;
    readonly FailedTaskID?: string;
    /** The service was changed or started after this rollback began, so that change is in force. */
    readonly ChangedSince?: boolean;
  };
  /** The replicas that are stopped while their volumes are copied, and start again afterwards. */
  readonly HeldSlots?: readonly number[];
  /** The replicas that stay stopped until a restore has replaced all their volumes. */
  readonly HalfRestoredSlots?: readonly number[];
  readonly ServiceStatus?: {
    readonly RunningTasks: number;
    /** How many of the running tasks are not ready. */
    readonly NotReadyTasks?: number;
    readonly DesiredTasks: number;
    /** Of a job's present run, or the replicas in Compose mode that have exited with 0 for good. */
    readonly CompletedTasks?: number;
    readonly Dependencies?: readonly DependencyStatus[];
    /** Shared storage that two of its tasks would write to if the node of one were cut off. */
    readonly UnguardedShares?: readonly string[];
    /** In Compose mode, the directories of replicas that are meant to share one, but have their own. */
    readonly DividedDirectories?: readonly {
      readonly Path: string;
      readonly Slot: number;
      readonly Node: string;
    }[];
    /** In Compose mode, a node on which two replicas run with the same data. */
    readonly SharedNodeID?: string;
    /** Shared storage that several replicas write to now. */
    readonly CommonShares?: readonly string[];
    /** The first few replicas that wait because of their data. */
    readonly Waits?: readonly ReplicaWait[];
    /** Set if only volumes that its image declares make its replicas wait for their nodes. */
    readonly WaitsForImageVolumes?: boolean;
  };
  /** The init step that runs once for the service, while it runs or after it has failed. `Job` names its service. */
  readonly PreStart?: { readonly Step: string; readonly Job: string; readonly Error?: string };
  /** Set on such a job: the ID of the service that it belongs to. */
  readonly StepOf?: string;
  readonly Intent?: ServiceIntent;
  /**
   * With `ServiceStatus`: opaque values for `seen`, with which a request is refused if they have changed. `Spec` changes
   * with the revision, a stop and a start; `Step` also with the step of an update and the run of a job.
   */
  readonly Fingerprints?: { readonly Spec: string; readonly Step: string };
  /** Since when its backup schedule counts. If absent, it counts from the last backup. */
  readonly BackupScheduleSetAt?: string;
  /** What its spec does not show about its backups. */
  readonly BackupCoverage?: {
    /** The swarm's backup schedule, if that applies to the service and it has volumes. */
    readonly Schedule?: string;
    readonly TimeZone?: string;
    /** With `Schedule`: nobody has set it, so it is the default one. */
    readonly IsDefault?: true;
    /** With `Schedule`: when the service's first backup is or was due. Absent once that has been tried. */
    readonly FirstDueAt?: string;
    /** With `Schedule`: the services whose sets have its volumes. Only those have a `BackupStatus`. */
    readonly SavedWith?: readonly string[];
    /** The volumes with files that its spec does not name: those of its images, and of changed files. */
    readonly ImageVolumes?: readonly string[];
    /** The volumes that nodes report to be on a file server or with a plugin. No schedule can save them. */
    readonly RemoteVolumes?: readonly string[];
    /** The volumes that no schedule saves, and that the service can start without, such as caches and logs. */
    readonly DisposableVolumes?: readonly string[];
    /** Set while sets wait for their deletion because fewer are kept. `Before` and `After` are texts, such as `the last 7, 4 weekly`. */
    readonly Lowered?: {
      readonly Before: string;
      readonly After: string;
      readonly GraceEndsAt: string;
    };
  };
  /** Of the scheduled backups of its volumes. */
  readonly BackupStatus?: {
    readonly TriedAt: string;
    readonly LastSuccessAt?: string;
    readonly Error?: string;
    readonly Warning?: string;
    /** With `Error`: the default schedule has failed at its limit for a pause or for the disk. */
    readonly IsOverDefaultLimit?: true;
    /** Why the latest backup is now only on the machine of its volume. */
    readonly NotCopied?: string;
    /** For each replica, the IDs of the nodes that have got its latest set. */
    readonly Keepers?: readonly (readonly string[])[];
    /** The IDs of those sets, in the same order. */
    readonly LatestSets?: readonly string[];
  };
  /** A backup on a node that was found damaged, and is not repaired yet. */
  readonly BackupDamage?: string;
  /** Of the restore drills with its present `skep.backup.check`. */
  readonly DrillStatus?: {
    /** Since when a drill is due that has no result yet. */
    readonly DueSince?: string;
    /** Why the latest attempt has no result. */
    readonly Error?: string;
    /** The latest drill that all replicas have passed, and the IDs of their sets. */
    readonly PassedAt?: string;
    readonly PassedSets?: readonly string[];
    /** The latest 100 sets that have failed a drill, also with an earlier check, and have not passed one since. */
    readonly FailedSets?: readonly string[];
    /** Whether the latest result is from the off-site copies of the sets. */
    readonly WasOffsite?: boolean;
    /** Why an off-site copy has failed a drill that the nodes' files have passed, until a drill from there passes. */
    readonly OffsiteFailure?: string;
    /** The latest result, if it is a failure. `Output` is the end of what the check has printed. */
    readonly Failure?: {
      readonly Set: string;
      readonly At: string;
      readonly Reason: string;
      readonly ExitCode?: number;
      readonly Output?: string;
    };
  };
  readonly JobStatus?: {
    readonly JobIteration: Partial<Version>;
    readonly LastExecution?: string;
    /** The completions of a run without tasks: it was imported, or skipped by a rollback. */
    readonly Completions?: number;
  };
}

/** `Addr` has the prefix length of the subnet. */
export type VirtualIp = { readonly NetworkID?: string; readonly Addr?: string };

/** The spec that a user sets. Every update sends it as a whole. */
export interface ServiceSpec {
  readonly Name?: string;
  readonly Labels?: Labels | null;
  readonly TaskTemplate: TaskTemplate;
  readonly Mode?: ServiceMode;
  readonly UpdateConfig?: UpdateConfig;
  readonly RollbackConfig?: UpdateConfig;
  readonly Networks?: readonly NetworkAttachment[];
  readonly EndpointSpec?: EndpointSpec;
}

/** The spec of a new service. */
export interface ServiceRequest extends ServiceSpec {
  /** From `swarm migrate`: the node ID for each replica's first task, and the completions of a job that has ended. */
  readonly Imported?: { readonly SlotNodes?: readonly string[]; readonly Completions?: number };
}

export interface ServiceMode {
  readonly Replicated?: { readonly Replicas?: number };
  readonly Global?: object;
  readonly ReplicatedJob?: { readonly MaxConcurrent?: number; readonly TotalCompletions?: number };
  readonly GlobalJob?: object;
}

export interface TaskTemplate {
  readonly ContainerSpec?: ContainerSpec;
  readonly NetworkAttachmentSpec?: { readonly ContainerID: string };
  readonly Resources?: Resources;
  readonly RestartPolicy?: RestartPolicy;
  readonly Placement?: Placement;
  readonly Networks?: readonly NetworkAttachment[];
  readonly LogDriver?: Driver;
  readonly ForceUpdate?: number;
  readonly Runtime?: string;
}

export interface ContainerSpec {
  readonly Image?: string;
  readonly Labels?: Labels;
  readonly Command?: readonly string[];
  readonly Args?: readonly string[];
  readonly Hostname?: string;
  readonly Env?: readonly string[];
  readonly Dir?: string;
  readonly User?: string;
  readonly Groups?: readonly string[];
  readonly Privileges?: Privileges | null;
  readonly Init?: boolean;
  readonly StopSignal?: string;
  readonly TTY?: boolean;
  readonly OpenStdin?: boolean;
  readonly ReadOnly?: boolean;
  readonly Mounts?: readonly Mount[];
  readonly StopGracePeriod?: number;
  readonly Healthcheck?: Healthcheck;
  readonly Hosts?: readonly string[];
  readonly DNSConfig?: DnsConfig;
  readonly Secrets?: readonly SecretReference[];
  readonly Configs?: readonly ConfigReference[];
  readonly Isolation?: string;
  readonly Sysctls?: Labels;
  readonly CapabilityAdd?: readonly string[];
  readonly CapabilityDrop?: readonly string[];
  readonly Ulimits?: readonly Ulimit[];
  readonly OomScoreAdj?: number;
}

export interface Privileges {
  readonly CredentialSpec?: {
    readonly Config?: string;
    readonly File?: string;
    readonly Registry?: string;
  } | null;
  readonly SELinuxContext?: SELinuxContext | null;
  /** The profile is JSON in base64. */
  readonly Seccomp?: { readonly Mode?: string; readonly Profile?: string };
  readonly AppArmor?: { readonly Mode?: string };
  readonly NoNewPrivileges?: boolean;
}

type SELinuxContext = Partial<
  Record<"User" | "Role" | "Type" | "Level", string> & { Disable: boolean }
>;

/** What a node has, or a task may use or reserves. */
export interface Quantities {
  readonly NanoCPUs?: number;
  readonly MemoryBytes?: number;
  readonly Pids?: number;
  readonly GenericResources?: readonly GenericResource[];
}

export interface Resources {
  readonly Limits?: Quantities;
  readonly Reservations?: Quantities;
  /** Swap on top of memory; -1 = unlimited. */
  readonly SwapBytes?: number;
  readonly MemorySwappiness?: number;
}

export interface GenericResource {
  readonly NamedResourceSpec?: { readonly Kind?: string; readonly Value?: string };
  readonly DiscreteResourceSpec?: { readonly Kind?: string; readonly Value?: number };
}

export interface RestartPolicy {
  readonly Condition?: string;
  readonly Delay?: number;
  readonly MaxAttempts?: number;
  readonly Window?: number;
}

export interface Placement {
  readonly Constraints?: readonly string[];
  readonly Preferences?: readonly { readonly Spread: { readonly SpreadDescriptor: string } }[];
  readonly MaxReplicas?: number;
  readonly Platforms?: readonly Platform[];
}

export type Platform = { readonly Architecture?: string; readonly OS?: string };

export interface NetworkAttachment {
  readonly Target?: string;
  readonly Aliases?: readonly string[];
  readonly DriverOpts?: Labels;
}

/** Durations are nanoseconds. */
export interface UpdateConfig {
  readonly Parallelism: number;
  readonly Delay?: number;
  readonly FailureAction?: string;
  readonly Monitor?: number;
  /** @format double */
  readonly MaxFailureRatio: number;
  readonly Order?: string;
}

export interface EndpointSpec {
  readonly Mode?: string;
  readonly Ports?: readonly Port[];
}

export interface Mount {
  readonly Type?: string;
  readonly Source?: string;
  readonly Target?: string;
  readonly ReadOnly?: boolean;
  readonly Consistency?: string;
  readonly BindOptions?: {
    readonly Propagation?: string;
    readonly NonRecursive?: boolean;
    readonly CreateMountpoint?: boolean;
    readonly ReadOnlyNonRecursive?: boolean;
    readonly ReadOnlyForceRecursive?: boolean;
  };
  readonly VolumeOptions?: {
    readonly NoCopy?: boolean;
    readonly Labels?: Labels;
    readonly Subpath?: string;
    readonly DriverConfig?: Driver;
  };
  readonly TmpfsOptions?: {
    readonly SizeBytes?: number;
    readonly Mode?: number;
    /** Each a name, or a name and a value. */
    readonly Options?: readonly (readonly string[])[];
  };
}

export interface Healthcheck {
  readonly Test?: readonly string[];
  readonly Interval?: number;
  readonly Timeout?: number;
  readonly StartPeriod?: number;
  readonly StartInterval?: number;
  readonly Retries?: number;
}

export interface DnsConfig {
  readonly Nameservers?: readonly string[];
  readonly Search?: readonly string[];
  readonly Options?: readonly string[];
}

/** Path, owner and mode of a secret or config inside the container. */
export interface FileTarget {
  readonly Name: string;
  readonly UID: string;
  readonly GID: string;
  readonly Mode: number;
}

export interface SecretReference {
  readonly File?: FileTarget;
  readonly SecretID: string;
  readonly SecretName: string;
}

export interface ConfigReference {
  readonly File?: FileTarget;
  readonly Runtime?: object;
  readonly ConfigID: string;
  readonly ConfigName: string;
}

export interface Ulimit {
  readonly Name: string;
  readonly Soft: number;
  readonly Hard: number;
}

/** How far an update with steps, gates or a deadline is. */
export interface ReleaseStatus {
  /** From 1. After the last of `Steps`, the remaining tasks are replaced. */
  readonly Step: number;
  readonly Steps: number;
  /** It replaces `tasks`, is in a `pause`, checks its `gates`, or has to `wait` until a user continues it. */
  readonly Phase: "tasks" | "pause" | "gates" | "wait";
}

/** A condition on another service, without which no task starts. */
export interface DependencyStatus {
  readonly Service: string;
  readonly Condition: "started" | "healthy" | "completed";
  readonly Met: boolean;
}

/** A replica that does not run, because it may not start without its data, or beside a predecessor that may still write. */
export interface ReplicaWait {
  readonly TaskID: string;
  readonly Slot: number;
  /** `drained`, `paused`, `constraint`, `full`, `down`, `removed` or `shared-storage`. */
  readonly Cause: string;
  /** The node that it waits for. */
  readonly NodeID: string;
  readonly Hostname: string;
  /** Its data there. */
  readonly Volumes: readonly string[];
  readonly Directories: readonly string[];
  /** What it waits for, for people. */
  readonly Reason: string;
  /** What ends the wait. */
  readonly Next: string;
  /** Other ways to end it, a sentence each. */
  readonly Alternatives: readonly string[];
}
