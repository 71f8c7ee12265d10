/** The JSON of the routes for stacks. */
import type { Labels } from "./base-types.ts";
import type { ServiceSpec } from "./service-types.ts";
import type { ServicePlan } from "./skep-types.ts";
import type { RecordedVolume, StackFolder, StackRelease } from "./stack-record-types.ts";

/** The revision of a stack that has no stored files. */
export const NO_REVISION = "none";

/** When to query the registry for an image's digest. */
export type ResolveImage = "always" | "changed" | "never";

/** The key of the answer that applies to every volume without one of its own. */
export const ALL_VOLUMES = "*";

/** The deployed services of `up --no-recreate`. */
export interface NoRecreate {
  /** Their full names. */
  readonly Services: readonly string[];
  /** New numbers of replicas for some of them. */
  readonly Scales: readonly { readonly Name: string; readonly Replicas: number }[];
  /** Starts those that are stopped, or whose tasks have all ended. */
  readonly Starts: boolean;
}

/** A stack with everything that it needs, as `Files` or as `Project`: the server reads neither its own files nor its environment. */
export interface StackRequest {
  /** Every file that is needed; 1 MiB in total. */
  readonly Files?: readonly KeptFile[];
  /** The paths of the Compose files among them. Later ones are merged into earlier ones. */
  readonly ComposeFiles?: readonly string[];
  /** Instead of the files and their variables: the project as `swarm` and the client library have parsed it. Its format is internal. */
  readonly Project?: string;
  /** Sent by a client that can ask questions and copy data. Its deployment may be answered with questions, or with a plan. */
  readonly Local?: LocalFacts;
  /** The absolute path that relative paths start from, also those of bind mounts; `/` by default. */
  readonly Directory?: string;
  readonly Variables?: Labels;
  /** More variables, in the syntax of `.env`. `Variables` take precedence. */
  readonly DotEnv?: string;
  readonly Profiles?: readonly string[];
  /** Whether keys that give access to the node, such as `privileged`, take effect. */
  readonly AllowPrivileged?: boolean;
  /** Removes the services that the files no longer have. */
  readonly Prune?: boolean;
  /** With `Prune`: the services of profiles that are off stay. */
  readonly SparesInactive?: boolean;
  /** With `Project`: deployed services that take nothing from the files, and are only scaled or started. */
  readonly NoRecreate?: NoRecreate;
  /** The stack may enter or leave Compose mode. */
  readonly ChangesMode?: boolean;
  /** Sites in addition to those in the files, like `web=shop.example.com:8000`; by default those of the last deployment. */
  readonly Https?: readonly string[];
  /** Site options in addition to those in the files, like `web.password=users`; by default those of the last deployment. */
  readonly HttpsOptions?: readonly string[];
  /** The services that may be removed if another service would write to their storage. */
  readonly HandOver?: readonly string[];
  /** Whether every renamed service may be removed when its successor would write to its storage. */
  readonly HandsOverRenamed?: boolean;
  /** Like `share` in `Data`, for volumes that have another answer there. */
  readonly Shared?: readonly string[];
  /** What a person has agreed to: the effects of this plan, or also those of earlier deployments. By default `plan` with `Planned`. */
  readonly Consent?: "none" | "plan" | "all";
  /** With `Local`: prepares a one-off task of this service. Only networks, secrets and configs are written. */
  readonly OneOff?: string;
  /**
   * What happens where the files give a mount other storage than it has, by the name of the present volume, or `*` for all:
   * `keep` goes on with that volume, and `leave` uses what the files name. `share` lets two services run one program on the volume.
   * In Compose mode, such a deployment is refused without an answer.
   */
  readonly Data?: Labels;
  /** When to query the registry for an image's digest; `always` by default, and `changed` with the `Base` of stored files. */
  readonly ResolveImage?: ResolveImage;
  /** The ID of a plan. Nothing is deployed if the plan has changed since. */
  readonly Planned?: string;
  /**
   * The `Revision` of the stored files that were edited, or `none` for a new stack. The request is refused with 409 if
   * the stack has another revision. Only the difference from those files is deployed, and what the request omits is as
   * at the last deployment.
   */
  readonly Base?: string;
  /** With `Base`: also undoes changes that were made to the services outside the files. */
  readonly Revert?: boolean;
  /** With `Base`: what is not taken from the last deployment. */
  readonly Unset?: UnsetInputs;
  readonly RegistryAuths?: readonly (RegistryLogin & { readonly serveraddress?: string })[];
}

/** What the client's machine has. */
export interface LocalFacts {
  /** The folder that has given the stack its name. */
  readonly Folder?: StackFolder;
  /** The mounted paths that have files. */
  readonly FilledPaths?: readonly string[];
  /** The data directories whose owner or mode differs from that of a new volume. */
  readonly OwnedPaths?: readonly string[];
  /** The project's volumes that Docker Compose has left in the client's Docker Engine. */
  readonly EngineVolumes?: readonly string[];
  /** The client has a Docker Engine, but its volumes could not be listed. */
  readonly IsEngineUnreadable?: boolean;
  /** The client has done the `LocalWork` of the plan in `Planned`. */
  readonly IsReady?: boolean;
  /** The volumes that the client has created for the plan. The planner treats them as missing, so that the plan stays the same. */
  readonly Copied?: readonly string[];
}

/** Inputs of the last deployment that an edit drops. */
export interface UnsetInputs {
  readonly Variables?: readonly string[];
  readonly Profiles?: boolean;
  readonly AllowPrivileged?: boolean;
}

/** What a stack was deployed with, besides its Compose files. */
export interface KeptInputs {
  /** Empty if it is not known. */
  readonly Directory: string;
  readonly Profiles: readonly string[];
  readonly AllowPrivileged: boolean;
  /** The names of the variables. */
  readonly Variables: readonly string[];
  /** The paths of the other files that the deployment read, relative to `Directory`. */
  readonly Paths: readonly string[];
}

/** The last deployment of a stack. */
export interface KeptStack {
  readonly Files: readonly KeptFile[];
  /** The `Base` for an edit of these files. */
  readonly Revision: string;
  /** Absent if only the Compose files were stored. */
  readonly Inputs?: KeptInputs;
}

/** A login to a registry, as Docker's header `X-Registry-Auth` has it. */
export interface RegistryLogin {
  readonly username?: string;
  readonly password?: string;
  readonly identitytoken?: string;
  readonly registrytoken?: string;
}

/** A file as it was written, before variables were replaced. */
export interface KeptFile {
  readonly Path: string;
  /** In base64. @contentEncoding base64 */
  readonly Data: string;
}

/** A network, secret or config that would be created. */
export interface ObjectChange {
  /** With `update`, a secret or config gets a new version. */
  readonly Action: "create" | "update";
  readonly Kind: "network" | "secret" | "config";
  readonly Name: string;
  /** The name of the object that is created. */
  readonly Version: string;
}

/** A field in which two specs differ. Values are shortened, and those of environment variables left out. */
export interface FieldChange {
  /** Its path, without the levels that all fields share. */
  readonly Field: string;
  readonly Before?: string;
  readonly After?: string;
  /** Instead, for a list: `+added -removed changed`. */
  readonly Entries?: string;
}

/** Access to its nodes that a service gains and loses, each as `privileged`, `pid=host`, `device=/dev/fuse` or the like. */
export interface HostAccessChange {
  readonly Gained: readonly string[];
  readonly Lost: readonly string[];
}

/** A service that would be created or changed. */
export interface ServiceChange {
  readonly Action: "create" | "update";
  readonly Name: string;
  readonly Spec: ServiceSpec;
  /** Empty for a new service. */
  readonly Fields: readonly FieldChange[];
  /** Absent if its access to nodes stays as it is. */
  readonly HostAccess?: HostAccessChange;
  /** What would be tried again, in words: a failed job or init step, or an update that one of these has paused. */
  readonly Retry?: string;
  /** What would happen to its tasks, if no other service changed. */
  readonly Tasks: ServicePlan;
  /** Where its tasks are now. */
  readonly Running: ServicePlan["Placements"];
}

/** What a deployment does to data, to backups, to a site, to a service that the files no longer have, or to somebody else's change. */
export interface PlanEffect {
  readonly Kind: "data" | "backups" | "site" | "service";
  readonly Action:
    | "keep"
    | "create"
    | "copy-in"
    | "hand-over"
    | "leave-behind"
    | "end"
    | "overwrite";
  /** The service that has the subject afterwards, or else the one that had it. */
  readonly Service: string;
  /** The volume or path, the schedule, the site's name and path, or the revision that is overwritten. */
  readonly Subject: string;
  /** A sentence about it. */
  readonly Text: string;
  /** `routine` is only shown in a plan, `notable` is always said, and `risky` needs a yes on a terminal. */
  readonly Weight: "routine" | "notable" | "risky";
}

/** What deploying a stack would do. */
export interface StackPlan {
  /** Changes whenever the files or the specs of the stack's objects change. */
  readonly ID: string;
  readonly Objects: readonly ObjectChange[];
  readonly Services: readonly ServiceChange[];
  /** Names of the services that the files no longer have: those that would be removed, and those that would stay. */
  readonly Removed: readonly string[];
  readonly LeftOver: readonly string[];
  readonly Effects: readonly PlanEffect[];
}

/** A change to an object of a stack. */
export interface StackStep {
  /** With `keep`, nothing about the object changes. */
  readonly Action: "create" | "update" | "keep" | "remove";
  readonly Kind: "network" | "secret" | "config" | "service" | "job";
  readonly Name: string;
  /** Empty for an object that does not exist yet. */
  readonly ID: string;
}

/** A service that has been deployed. */
export interface Deployed {
  readonly ID: string;
  readonly Name: string;
  /** Whether there was anything to change or to retry. */
  readonly Changed: boolean;
  /** Set if the deployment has created it. */
  readonly IsNew?: boolean;
}

/** An error in a Compose file. */
export interface FileProblem {
  readonly File: string;
  readonly Line: number;
  readonly Column: number;
  readonly Message: string;
}

/** A question that the user must answer before the deployment can be planned. */
export interface StackQuestion {
  /**
   * `keep`, `leave` and `share` ask for that answer in `Data`, and `remove` for an entry in `HandOver`. `choose` asks for `keep` or
   * `leave`, and so does `moved`, where only the user can move the data.
   */
  readonly Kind: "keep" | "leave" | "choose" | "moved" | "share" | "remove";
  /** The volume or path, or the service to remove. */
  readonly Subject: string;
  readonly Text: string;
  /** The flags that answer it. */
  readonly Advice: string;
}

/** A volume that the client creates before a deployment. */
export interface VolumeCopy {
  readonly Volume: string;
  /** An `empty` one is created only so that it is on the right node. */
  readonly From: "directory" | "file" | "engine" | "empty";
  /** The directory or the file, and the directories that the volume must have. */
  readonly Path?: string;
  readonly Subpaths?: readonly string[];
  /** Only an owner and a mode would be copied, so a role that may not copy can do without. */
  readonly IsOptional?: boolean;
  /** The volume belongs on the node of these volumes. If none of them exists yet, it belongs where `Placement` would run. */
  readonly Linked: readonly string[];
  readonly Placement: ServiceSpec;
}

/** A directory with files whose volume exists, so that it is not copied. */
export interface CopiedDirectory {
  readonly Path: string;
  readonly Volume: string;
  readonly CopiedAt: string;
  /** No service uses the volume, so the directory may have newer data. The client checks that before the deployment. */
  readonly IsUnused: boolean;
}

/** What a client that has sent `Local` confirms, copies and shows. */
export interface LocalWork {
  /** The stack has no services yet. */
  readonly IsFirst: boolean;
  /** The stack enters or leaves Compose mode. */
  readonly ChangesMode: boolean;
  /** Whether the plan has a `risky` effect that the user has not already chosen by answering a question. */
  readonly IsRisky: boolean;
  /** A sentence about each anonymous volume whose files would be lost. */
  readonly LostFiles: readonly string[];
  readonly Copies: readonly VolumeCopy[];
  readonly Directories: readonly CopiedDirectory[];
  /** The notes about the volumes of images that held before the deployment. */
  readonly KnownNotes: readonly string[];
  /** For `OneOff`: the spec that the service would get, and the project's volumes. */
  readonly OneOff?: { readonly Spec: ServiceSpec; readonly Volumes: readonly RecordedVolume[] };
}

/** What a request for a stack has done. */
export interface StackReport {
  readonly Steps?: readonly StackStep[];
  readonly Warnings: readonly string[];
  readonly Local?: LocalWork;
}

export type PlannedStack = StackPlan & StackReport;
export type StackQuestions = { readonly Questions: readonly StackQuestion[] } & StackReport;
export type StackProblems = { readonly Problems: readonly FileProblem[] } & StackReport;
export type DeployedStack = { readonly Services: readonly Deployed[] } & StackReport;
/** `Services` is empty, because the client first has to confirm or copy what `Plan` says. */
export type DeferredStack = DeployedStack & { readonly Plan: PlannedStack };
/** `Services` is empty, because the questions come first. */
export type UnansweredStack = DeployedStack & StackQuestions;
/** There is no plan yet, although `Problems` is empty. */
export type UnansweredPlan = StackProblems & StackQuestions;
export type StackFiles = KeptStack & StackReport;

export interface RollbackRequest {
  /** The `ID` of the plan to carry out. Without it, the rollback is only planned. */
  readonly Planned?: string | undefined;
  /** Also undoes later changes, stops jobs, or returns to a release that has failed. */
  readonly Force?: boolean | undefined;
  /**
   * No person has confirmed the plan. The rollback is then refused if a mount would get other data, and `swarm doctor`
   * reports its effects.
   */
  readonly Unattended?: boolean;
}

/** What rolling a stack back changes. */
export interface StackRollback extends StackPlan, StackReport {
  /** The release that it returns to; absent if the record does not have it. */
  readonly Release?: StackRelease | undefined;
  /** Once it is stored: all services that the stack has now. */
  readonly Deployed?: readonly Deployed[];
  /** How many deployments it undoes: more than one if those before the last had not succeeded. */
  readonly Deployments: number;
  /** The removed services that do not come back, each with the reason. */
  readonly Missing: readonly string[];
}
