/** The JSON of the routes for images and volumes in the whole swarm. */

/** An image in one engine. */
export interface EngineImage {
  readonly ID: string;
  readonly OS: string;
  readonly Architecture: string;
  /** Digests of the uncompressed layers, the lowest first. Empty in the list of all images. */
  readonly Layers: readonly string[];
}

export interface NodeImage extends EngineImage {
  readonly NodeID: string;
  readonly Tags: readonly string[];
  /** `name@sha256:…` in registries. */
  readonly Digests: readonly string[];
  readonly Size: number;
  readonly CreatedAt: string;
  /** When it was last given a name. Not in the list of all images. */
  readonly TaggedAt?: string;
  /** With containerd's image store: the digest of its configuration. */
  readonly ConfigID?: string;
  /** The id that `docker image ls` shows on the node, if that is not `ID`. */
  readonly EngineID?: string;
}

/** An element of `GET /skep/v1/images/kept`: an image that a service or its rollback needs, and no registry has. */
export interface KeptImage {
  /** As the service names it. */
  readonly Image: string;
  readonly ID: string;
  /** Up to two nodes that have it. Empty if it is lost. */
  readonly NodeIDs: readonly string[];
  /** When it was last given its name. */
  readonly TaggedAt?: string;
  /** Why a second node did not get it. */
  readonly Error?: string;
}

/** What a copy of a volume is to its replicas (docs/data.md). */
export type VolumeState = "current" | "superseded" | "left-behind" | "incoming";

/** Why a user has to look at a copy. */
export type VolumeTrouble = "left" | "unclear" | "deleted" | "node-removed" | "divided";

/** `outdated` copies are removed by `swarm volume prune`, and `unused` ones with `--all`. */
export type PruneClass = "outdated" | "unused";

/** A copy of a volume. */
export interface NodeVolume {
  readonly NodeID: string;
  readonly Name: string;
  readonly Runtime: "docker" | "process";
  /** Bytes on the disk; -1 = not measured. */
  readonly Size: number;
  readonly Labels: Readonly<Record<string, string>>;
  /** Whether it is a directory on the node's disk. */
  readonly IsLocal: boolean;
  /** Whether a container has it, which may be one outside the swarm. */
  readonly IsMounted: boolean;
  readonly Users: readonly {
    readonly Service: string;
    /** 0 in a global service. */
    readonly Slot: number;
    /** Empty if the replica has no task there now. */
    readonly TaskID: string;
    /** Whether the replica has gone on with another copy. */
    readonly HasLeft?: boolean | undefined;
  }[];
  /** For an anonymous volume: the task whose container mounts it, and where. */
  readonly Mount?: { readonly TaskID: string; readonly Target: string } | undefined;
  readonly IsEmpty?: boolean | undefined;
  /** The latest change of a file in it. Only with its size. */
  readonly ChangedAt?: string | undefined;
  /** Whether it has data that an existing service needs. */
  readonly IsProtected?: boolean | undefined;
  /** Whether a move, a backup or a restore is working on it. */
  readonly IsBusy?: boolean | undefined;
  /** Whether its node has just listed it. Otherwise this entry comes from its record. */
  readonly IsReachable?: boolean | undefined;
  readonly Trouble?: VolumeTrouble | undefined;
  /** For a copy on a node that is down: the ID of the node as which its machine has joined again. Removing the old node passes the copy on. */
  readonly RejoinedAs?: string | undefined;
  /** Missing if pruning keeps it. */
  readonly Prune?: PruneClass | undefined;
  /** This and the following come from the record, which an anonymous volume does not have. */
  readonly State?: VolumeState | undefined;
  /** The host name, also of a node that was removed. */
  readonly Node?: string | undefined;
  /** The stack, or else the service, that has used it first. */
  readonly Owner?: string | undefined;
  /** The same in copies that descend from each other, by a move or a backup. */
  readonly DataID?: string | undefined;
  /** When the swarm first saw this copy. */
  readonly RecordedAt?: string | undefined;
  /** When a task last started or ended on it. */
  readonly LastUsedAt?: string | undefined;
  /** When it was found to be deleted directly on its node. */
  readonly DeletedAt?: string | undefined;
}

/** A node that is missing from a list. */
export interface SkippedNode {
  readonly NodeID: string;
  readonly Reason: string;
  /** @deprecated Always false. */
  readonly IsOlder: boolean;
}

/** A response that the leader has collected from the nodes. */
export interface FromNodes {
  readonly SkippedNodes: readonly SkippedNode[];
}

export interface SwarmImages extends FromNodes {
  readonly Images: readonly NodeImage[];
}

export interface SwarmVolumes extends FromNodes {
  readonly Volumes: readonly NodeVolume[];
  /** With `recorded` and `node`: an opaque value for `seen` in the removal of that node. */
  readonly Fingerprint?: string | undefined;
  /** @deprecated Always true. */
  readonly HasRecords?: boolean;
}

/** A scheduled backup of a volume. */
export interface VolumeBackup {
  /** `SERVICE.SLOT/VOLUME/TIME.tar`, its path below `volume-trees/` or `volumes/` in a backup directory. */
  readonly ID: string;
  readonly Service: string;
  /** The stack that has or had that service. */
  readonly Stack?: string;
  readonly Volume: string;
  readonly CreatedAt: string;
  readonly Size: number;
  readonly IsEncrypted: boolean;
  /** `SERVICE.SLOT/TIME`: the backups of all volumes of the replica, from one moment. Absent if the volume was saved by itself. */
  readonly Set?: string;
  /** True if a volume of that set has no backup, so that the set is never restored. */
  readonly IsSetIncomplete?: boolean;
  /** The lineage of the data, and the host name of the volume's node. Empty if the backup does not record them. */
  readonly DataID: string;
  readonly SourceNode: string;
  readonly StoredOn: readonly BackupPlace[];
  /** True if a user asked for it. Absent for the schedule's. */
  readonly IsRequested?: boolean;
  /** Why it is kept, such as `daily` or `minimum age`. Absent if it is about to expire. */
  readonly KeptFor?: string;
}

/** A node that has a backup. */
export interface BackupPlace {
  readonly NodeID: string;
  readonly Node: string;
  /** The bytes that it does not share with the set before it. Absent unless it is incremental there. */
  readonly Added?: number;
  /** Why it is a full archive there. */
  readonly FullReason?: string;
  /** The damage that the node has found in it. */
  readonly Damage?: string;
}

export interface VolumeBackups extends FromNodes {
  readonly Backups: readonly VolumeBackup[];
}

/** What a restore or an undo would do. */
export interface RestorePlan {
  readonly ID: string;
  /** By the leader's clock. As `At` of the request, it keeps later sets from changing the plan. */
  readonly CreatedAt: string;
  readonly Volumes: readonly PlannedVolume[];
  /** The replicas that would stop for the exchange. */
  readonly Stopped: readonly string[];
  /** The data that would be left out, each with the reason. */
  readonly Uncovered: readonly string[];
  readonly Warnings: readonly string[];
  /** For an undo: the time of the restore. */
  readonly UndoneAt?: string;
  /** False while a manager of an older version keeps it from being recorded, or if it replaces the volumes of a lost node. `Warnings` says which. */
  readonly IsUndoable: boolean;
}

/** A volume whose data would be replaced. */
export interface PlannedVolume {
  readonly Name: string;
  /** A host name. */
  readonly Node: string;
  /** A replica that uses it. The slot is 0 in a global service. */
  readonly Service: string;
  readonly Slot: number;
  /** For a restore: the set of its backup, and when that was made. */
  readonly Set?: string;
  readonly SetCreatedAt?: string;
  /** For an undo: the volume whose data is put back. Absent if it had no files. */
  readonly Source?: string;
}

/** A backup, restore, recovery or move that is under way, or has ended recently. */
export interface DataOperation {
  readonly ID: string;
  /** `backup`, `stack-backup`, `restore`, `drill`, `recovery` or `move`; `download` and `upload` for an archive that goes to a client or comes from one. */
  readonly Kind: string;
  /** The name of its service, stack, node or volume, or the replica of a move. */
  readonly Subject: string;
  readonly ServiceID?: string;
  /** `waiting`, `running`, `succeeded` or `failed`. */
  readonly Phase: string;
  readonly Attempts: number;
  readonly CreatedAt: string;
  /** While it runs: when the attempt is given up. While it waits: when the next begins. Otherwise: when it has ended. */
  readonly Until?: string;
  /** For the restore of a whole stack: its name. */
  readonly Stack?: string;
  /** True for a restore that puts back what an earlier one has replaced. */
  readonly IsUndo?: boolean;
  /** For a restore: it uses the last set up to this time. */
  readonly At?: string;
  /** The step that it is in, or has failed in, and since when. */
  readonly Step?: Pick<WorkProgress, "Step" | "Subject" | "Node"> & { readonly Since: string };
  /** The replicas that it has stopped or paused, as `service.slot`. */
  readonly Stopped?: readonly string[];
  /** Why its latest attempt has failed. */
  readonly Error?: string;
  readonly Warning?: string;
}

/** What a long operation is doing. docs/api.md lists the steps. */
export interface WorkProgress {
  readonly Step: string;
  /** The image, volume or replica. */
  readonly Subject: string;
  /** A host name. */
  readonly Node: string;
  /** Bytes sent in this step so far, and about how many there may be; 0 = unknown. */
  readonly Done: number;
  readonly Total: number;
  /** Only with the step `warning`, and as the reason of the step `relayed`. */
  readonly Message: string;
  /** Only with the step `recovered`: the ID of the backup, and its age in nanoseconds. */
  readonly Backup?: string;
  readonly Age?: number;
}

/** Data that a move or a drain leaves on its node. docs/api.md lists the kinds. */
export interface LeftData {
  readonly Kind: string;
  /** The name of a volume, the source of a bind mount, or the target of an anonymous volume. */
  readonly Name: string;
  /** Empty if it is the data of no service. */
  readonly Service: string;
  /** 0 in a global service. */
  readonly Slot: number;
  /** With the kind `blocked`: why the replica cannot be moved. */
  readonly Reason: string;
}

export interface MovesPlan {
  /** The replicas of each move share volumes, so moving one of them moves all. */
  readonly Moves: readonly {
    readonly Replicas: readonly { readonly Service: string; readonly Slot: number }[];
    readonly Volumes: readonly string[];
    /** Whether `Left` has data of these replicas. */
    readonly LeavesData: boolean;
  }[];
  readonly Left: readonly LeftData[];
  /** For a drain: the bind mounts' directories whose current data is on the node, even if no service mounts them now. Missing if there are none. */
  readonly Directories?: readonly string[];
  /** For a drain: the other directories that no service mounts now, in which a global or spread service had data for this node. Missing if there are none. */
  readonly SeparateDirectories?: readonly string[];
}

/** A file in a set of backups. */
export interface SetFile {
  /** As the container sees it. A byte that is not UTF-8 is the character U+EF00 plus that byte, here and in requests. */
  readonly Path: string;
  /** A full archive lists the further names of a file as `hardlink`. */
  readonly Type: "file" | "hardlink" | "directory" | "symlink" | "special";
  /** In bytes, for a `file`. */
  readonly Size?: number | undefined;
  readonly ModifiedAt?: string | undefined;
  readonly Set: string;
}
