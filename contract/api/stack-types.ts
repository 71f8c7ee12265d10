/** The JSON of the routes for stacks. */
import type { Labels } from "./base-types.ts";
import type { ServiceSpec } from "./service-types.ts";
import type { ServicePlan } from "./skep-types.ts";
import type { StackRelease } from "./stack-record-types.ts";

/** The revision of a stack that has no kept files. */
export const NO_REVISION = "none";

/** A stack with everything that it needs: the server reads neither its own files nor its environment. */
export interface StackRequest {
  /** Every file that is needed; 1 MiB in total. */
  readonly Files: readonly KeptFile[];
  /** The paths of the Compose files among them. Later ones are merged into earlier ones. */
  readonly ComposeFiles: readonly string[];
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
  /**
   * What happens where the files give a mount other storage than it has, by the name of the present volume, or `*` for all:
   * `keep` goes on with that volume, and `leave` uses what the files name. `share` lets two services run one program on the volume.
   * In Compose mode, such a deployment is refused without an answer.
   */
  readonly Data?: Labels;
  /** When to query the registry for an image's digest; `always` by default, and `changed` with the `Base` of kept files. */
  readonly ResolveImage?: "always" | "changed" | "never";
  /** The ID of a plan. Nothing is deployed if the plan has changed since. */
  readonly Planned?: string;
  /**
   * The `Revision` of the kept files that were edited, or `none` for a new stack. The request is refused with 409 if the stack has
   * another one. Only the difference from those files is deployed, and what the request omits is as at the last deployment.
   */
  readonly Base?: string;
  /** With `Base`: also undoes changes that were made to the services outside the files. */
  readonly Revert?: boolean;
  /** With `Base`: what is not taken from the last deployment. */
  readonly Unset?: UnsetInputs;
  readonly RegistryAuths?: readonly (RegistryLogin & { readonly serveraddress?: string })[];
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
  /** The other files, from `Directory`. */
  readonly Paths: readonly string[];
}

/** The last deployment of a stack. */
export interface KeptStack {
  readonly Files: readonly KeptFile[];
  /** The `Base` for an edit of these files. */
  readonly Revision: string;
  /** Absent if only the Compose files were kept. */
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
  /** The service that has it afterwards, or else the one that had it. */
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

/** What a request for a stack has done. */
export interface StackReport {
  readonly Steps?: readonly StackStep[];
  readonly Warnings: readonly string[];
}

export type PlannedStack = StackPlan & StackReport;
export type StackProblems = { readonly Problems: readonly FileProblem[] } & StackReport;
export type DeployedStack = { readonly Services: readonly Deployed[] } & StackReport;
export type StackFiles = KeptStack & StackReport;

export interface RollbackRequest {
  /** The `ID` of the plan to carry out. Without it, the rollback is only planned. */
  readonly Planned?: string | undefined;
  /** Also undoes later changes, stops jobs, or returns to a release that has failed. */
  readonly Force?: boolean | undefined;
  /** Nobody has agreed to the plan. It is refused if a mount would get other data, and the doctor repeats its effects. */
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
