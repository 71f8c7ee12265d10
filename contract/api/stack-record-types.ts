/** The JSON of the routes for the records of stacks. */
import type { ServiceRequest, ServiceSpec } from "./service-types.ts";

/** The most services that one deployment changes at once. */
export const WRITES_MAX = 1_000;

/** The last resort for a stack that exceeds a limit. */
export const SPLIT_ADVICE: string =
  "split the stack into several, which can share an external network. That changes the names of its volumes, " +
  'so they would start empty: give each named volume its present name with "name:"';

/** The size limit of a record's `Files`, and of its `Previous`. */
export const RECORD_TEXT_BYTES_MAX = 1_000 << 10;

/** The entries of `Inferred` for the order of updates and of rollbacks. */
export const ORDER_FIELDS = {
  update: "UpdateConfig.Order",
  rollback: "RollbackConfig.Order",
} as const;

/** Where the settings of a service came from. */
export interface RecordedService {
  readonly Name: string;
  /** The site and backup labels that came from the files. The service's other such labels were set outside the files. */
  readonly Written?: readonly string[];
  /** The fields that Skep has chosen because the files do not set them, such as `UpdateConfig.Order`. */
  readonly Inferred?: readonly string[];
  /** Its names before it was renamed, the first one first. */
  readonly FormerNames?: readonly string[];
}

/** A volume that the stack writes to, or has written to. */
export interface RecordedVolume {
  /** The name that follows from the files. */
  readonly Name: string;
  /** The volume with the data. It differs from `Name` if the old volume was reused after a rename. */
  readonly Volume: string;
  readonly Subpath?: string;
  /** The project's directory that it stands for, on the machine that deployed it. */
  readonly Path?: string;
}

/** Something that a deployment has left behind or ended. */
export interface StackNotice {
  readonly Kind: "data" | "backups" | "site" | "service";
  /** The volume or path, the schedule, or the site's name and path. */
  readonly Subject?: string;
  readonly Service: string;
  /** Whether a person, or a flag, has agreed to it. */
  readonly IsConfirmed?: boolean;
  /** The leader sets it if it is absent. */
  readonly At?: string;
}

/** A folder from which a stack was deployed, and after which it is named. */
export interface StackFolder {
  readonly Path: string;
  /** Identifies the folder: it stays the same when the folder is renamed, and differs for a copy. */
  readonly Identity: string;
}

/** What a deployment records. */
export interface StackRecordSpec {
  /** JSON with the stored Compose files. Its format is internal. */
  readonly Files?: string;
  /** JSON with what a rollback returns to. Its format is internal. */
  readonly Previous?: string;
  readonly Services?: readonly RecordedService[];
  readonly Volumes?: readonly RecordedVolume[];
  readonly Notices?: readonly StackNotice[];
  readonly Folders?: readonly StackFolder[];
  /** Digests of the notes that held at the last deployment, which the next one does not repeat. */
  readonly Told?: readonly string[];
}

export type ReleaseState =
  | "rolling-out"
  | "stopped"
  | "done"
  | "failed"
  | "rolled-back"
  | "superseded"
  | "unknown";

/** A deployment or rollback that has changed a service or the files. */
export interface StackRelease {
  readonly Number: number;
  readonly At: string;
  readonly Person: string;
  readonly Images: readonly string[];
  /** The release's Compose files, each as `PATH@DIGEST`. Viewers do not get them. */
  readonly Files?: readonly string[];
  /** `done` stays so until a rollback undoes it, unless a service keeps crashing in the first hour. A `stopped` release is judged when its services are started. A `superseded` one was followed by another before it had a result. The result of one from 0.6.0 may be `unknown`. */
  readonly State: ReleaseState;
  /** Why it has failed, or has rolled itself back. */
  readonly Reason?: string;
  /** Whether this is the last release that has rolled out, and the latest release is either this one or was rolled back. */
  readonly IsServing?: boolean;
  /** For a rollback, the number of the release that it returns to. */
  readonly ReturnsTo?: number;
}

/** What the swarm knows of a stack beyond its objects. It outlives the stack for as long as its volumes or backups do. */
export interface StackRecord extends StackRecordSpec {
  readonly Name: string;
  /** Changes with every deployment, and with the removal of a service. */
  readonly Version: number;
  readonly IsCompose: boolean;
  /** The last ten, the newest last. */
  readonly Releases: readonly StackRelease[];
  /** The last specs of removed services that had data or sites, the newest last. */
  readonly Removed?: readonly ServiceSpec[];
  readonly PreviousWriter?: StackWriter;
}

/** Who wrote `Previous`, and when. */
export interface StackWriter {
  readonly At: string;
  /** Absent if `Previous` was converted from a config. The record of changes says who created that config. */
  readonly Person?: string;
  readonly ConfigID?: string;
  readonly ConfigName?: string;
}

export interface FoundStack {
  /** Absent if the stack has no record that the caller may read. */
  readonly Record?: StackRecord;
  /** The team that had the Compose project at its last deployment. Absent for a caller who is limited to a team or a label. */
  readonly Team?: string;
  /** @deprecated Always true. Without it, the previous release's `swarm` keeps a stack's files in configs instead of the record. */
  readonly CanStore: boolean;
  /** One sentence for each site and port that its old service still serves in a handover. */
  readonly Handovers?: readonly string[];
}

/** One change of a service, with the rights and checks of Docker's route for it. */
export interface StackWrite {
  readonly Action: "create" | "update" | "remove";
  /** For `update` and `remove`: the service's ID. `Version` is the version at which the client read it. */
  readonly ID?: string | undefined;
  readonly Version?: number | undefined;
  readonly Spec?: ServiceRequest | undefined;
  /** As in the header `X-Registry-Auth`. Without it, the service keeps its login. */
  readonly RegistryAuth?: string | undefined;
  /** Restores this revision instead of writing `Spec`. A job does not run then. */
  readonly Revision?: number | undefined;
  /** Also resumes a paused update, and runs a failed init step again. */
  readonly Retry?: boolean | undefined;
}

/** A deployment that a client has planned. */
export interface StackCommit {
  /** The `Version` of the record that it was planned on; 0 if there was none. */
  readonly Version?: number;
  readonly Record?: StackRecordSpec;
  /** At most 1,000. */
  readonly Writes?: readonly StackWrite[];
  /** Whether a service or the files change. */
  readonly IsRelease?: boolean;
}

export interface StackCommitted {
  /** The ID of the service of each write. */
  readonly IDs: readonly string[];
  /** False if the record was left as it is, because the stack has services or data of another owner. */
  readonly IsRecorded: boolean;
  readonly Warnings: readonly string[];
}
