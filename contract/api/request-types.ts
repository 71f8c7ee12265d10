/** The queries and bodies of Skep's own routes. An absent field is empty, 0 or false. */
import type { OffsiteRequest } from "./offsite-types.ts";
import type { ServiceRequest } from "./service-types.ts";
import type { Labels } from "./base-types.ts";
import type { EngineImage, PruneClass } from "./data-types.ts";

/** @minimum 0 */
export type Count = number;

/** Names, IDs or prefixes of IDs. */
export type Refs = readonly string[];

export type ChangesQuery = {
  /** In the singular, such as `service` or `join-token`. Any other word matches nothing. */
  readonly kind?: string;
  readonly name?: string;
  /** Seconds since the epoch, with an optional fraction. */
  readonly since?: string;
  /** @minimum 0 @maximum 999999999 */
  readonly limit?: number;
  /** Also checks that the record has not been altered. */
  readonly verify?: boolean;
};

export interface ExecRequest {
  readonly Command?: readonly string[];
  readonly Env?: readonly string[];
  readonly User?: string;
  readonly Dir?: string;
  readonly Stdin?: boolean;
  readonly Tty?: boolean;
  readonly Rows?: Count;
  readonly Columns?: Count;
}

export interface RunRequest extends ExecRequest {
  /** Whether `Command` takes the place of the entrypoint. */
  readonly ReplacesEntrypoint?: boolean;
  /** The replica whose local volumes the task mounts. */
  readonly VolumesOfSlot?: Count;
}

export interface SpecRunRequest extends Omit<ExecRequest, "Command" | "User" | "Dir"> {
  /** As for creating or updating the service. Its `Name` says whose volumes the task mounts. */
  readonly Spec?: ServiceRequest;
  readonly PublishesPorts?: boolean;
  /** Whether the task answers to the service's aliases. */
  readonly UsesAliases?: boolean;
  /** The command goes on without the connection, and gets no input. The output is the name of its service, which is removed when it succeeds. */
  readonly Detach?: boolean;
  /** With `Detach`: that service is removed also if the command fails. */
  readonly RemovesFailed?: boolean;
}

/** Of a request that stops replicas. */
export interface ForceStop {
  /** Continues although a service falls below its `skep.min-available`. */
  readonly Force?: boolean;
}

export interface MoveRequest extends ForceStop {
  /** Not needed for a service's only replica. */
  readonly Slot?: Count;
  readonly Node?: string;
  /** The node on which the replica was shown. The request is refused if it is on another. */
  readonly From?: string;
  /** Replaces other data of the same name on the target. */
  readonly Overwrite?: boolean;
  /** Continues although some data stays behind. */
  readonly LeaveData?: boolean;
}

export interface SetChoice {
  /** Only this replica. */
  readonly Slot?: Count;
  /** The ID of a set. Without it, each replica gets its latest set. */
  readonly Set?: string;
  /** Only sets of this time or earlier count; RFC 3339. */
  readonly At?: string;
  /** For encrypted backups, instead of the leader's. */
  readonly Passphrase?: string;
}

export interface RestoreServiceRequest extends ForceStop, SetChoice {}

export interface RestoreDataRequest extends RestoreServiceRequest {
  /** Give either `Service` or `Stack`. */
  readonly Service?: string;
  /** With `Set`, the stack's other replicas get the sets that are closest to it in time. */
  readonly Stack?: string;
  /** Puts back the data that the last restore has replaced. It excludes `Set` and `At`. */
  readonly Undo?: boolean;
  /** The `ID` of a plan. The request fails unless it would do the same. */
  readonly Planned?: string;
}

export interface ReadFilesRequest extends SetChoice {
  /** A file or folder as the container sees it, or `VOLUME:/PATH`. By default, all volumes are listed. */
  readonly Path?: string;
  /** Sends the files as a tar archive, instead of their list. */
  readonly Archive?: boolean;
}

export interface RestoreFilesRequest extends SetChoice {
  /** A file or folder as the container sees it, or `VOLUME:/PATH`. */
  readonly Path?: string;
  /** Files that differ are restored too, and the present ones are kept beside them. */
  readonly Overwrite?: boolean;
  /** Files that differ are left as they are. */
  readonly SkipExisting?: boolean;
}

export interface RebalanceRequest {
  readonly Services?: Refs;
  readonly MaxMoves?: Count;
  readonly DryRun?: boolean;
}

export interface PushRequest {
  readonly Name: string;
  /** By default, every ready node of the image's platform. */
  readonly Nodes?: Refs;
  /** As for a build: one node gets the image, and removes it when nothing needs it. */
  readonly ToOneNode?: boolean;
  /** Present if the client sends the image. */
  readonly Upload?: EngineImage;
}

export interface BuildRequest {
  readonly Name: string;
  /** Flags of `docker build`, as in `--target=prod`. */
  readonly Options?: readonly string[];
  /** The values for each `--build-arg=NAME`. */
  readonly Variables?: Readonly<Record<string, string>>;
  /** A context that the node fetches itself. */
  readonly URL?: string;
}

export type VolumesQuery = {
  readonly name?: string;
  readonly node?: string;
  /** Measures the volumes, for which each node reads all their directories. */
  readonly size?: boolean;
  /** Answers from the records alone, without asking the nodes. */
  readonly recorded?: boolean;
  /** Lists only copies with a `Trouble`. */
  readonly troubled?: boolean;
  /** If records cannot be read, lists what is known instead of failing, and says so in `SkippedNodes`. For display only. */
  readonly partial?: boolean;
};

/** Needed only if several volumes have the name. */
export type VolumeQuery = { readonly node?: string; readonly runtime?: "docker" | "process" };

export type RemovalTerms = {
  /** Removes it even if an existing service needs its data, or if only its record is left. */
  readonly force?: boolean;
  /** Removes it only if it still has this class, or is outdated. */
  readonly prune?: PruneClass | undefined;
};

export interface ChooseRequest extends ForceStop {
  readonly Service?: string;
  readonly Slot?: Count;
  /** Continues with an empty volume on the node. */
  readonly Empty?: boolean;
}

export interface RestoreRequest extends ForceStop {
  /** Stops the volume's tasks meanwhile. */
  readonly Stop?: boolean;
  readonly Overwrite?: boolean;
  /** Of the archive, in bytes. */
  readonly Size?: Count;
}

export type BackupQuery = { readonly id: string; readonly node?: string };

export interface RecoverRequest {
  /** The node that gets the volumes. */
  readonly To?: string;
  /** Continues although some volumes have no backup. */
  readonly Partial?: boolean;
  readonly Passphrase?: string;
}

export interface JoinTokenRequest {
  readonly Name?: string;
  readonly Labels?: Labels;
  readonly Role?: "worker" | "manager";
  readonly Availability?: "active" | "pause" | "drain";
  /** In nanoseconds; 0 means that it never expires. */
  readonly Lifetime?: number;
  /** 0 means unlimited. */
  readonly UsesMax?: Count;
  /** The addresses and subnets from which it may be used. */
  readonly From?: readonly string[];
}

export interface ReceiverRequest {
  readonly URL: string;
  readonly Name?: string;
  readonly Heartbeat?: boolean;
  /** By default it is recognised from the URL, or else `json`. */
  readonly Format?: "json" | "discord" | "gotify" | "teams";
  /** PEM. It is trusted instead of the managers' CAs. */
  readonly CACert?: string;
}

type Addresses = Partial<Record<"ListenAddr" | "AdvertiseAddr" | "DataPathAddr", string>>;

export interface AddressRequest extends Addresses {
  /** The addresses of managers, if they have moved too. */
  readonly Addrs?: readonly string[];
}

export interface SwarmRestoreRequest extends Addresses {
  /** A Go duration: how long the other nodes have to return before their tasks are replaced. */
  readonly NodeGrace?: string;
  /** The repository that the backup is from, if all nodes are lost. This machine becomes a new node, and the volume policy `wait`. */
  readonly Offsite?: OffsiteRequest;
}

export interface SeenQuery {
  /** One of the service's `Fingerprints`. The request is refused if that has changed. */
  readonly seen?: string | undefined;
}

export interface SeenDataQuery {
  /** The `Fingerprint` of all recorded volumes of the node. The request is refused if its data has changed. */
  readonly seen?: string | undefined;
}
