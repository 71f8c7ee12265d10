/** What a deployment or a rollback is planned on, and what the plan writes. Both stay within a manager: no client gets them. */
import { SwarmError, type ErrorCode, type ErrorDetails } from "../lib/errors.ts";
import type { NodeVolume } from "./api/data-types.ts";
import type { Service, ServiceRequest } from "./api/service-types.ts";
import type { Revision, ServicePlan } from "./api/skep-types.ts";
import {
  SPLIT_ADVICE,
  WRITES_MAX,
  type StackRecord,
  type StackRecordSpec,
} from "./api/stack-record-types.ts";
import type { Network, Node, SecretOrConfig, Task } from "./api/types.ts";

/** A secret or config without its content. */
export interface StoredFile extends SecretOrConfig {
  /** The SHA-256 of the content, in hex. Absent unless the caller may update the object, and so could compare its content anyway. */
  readonly Digest?: string | undefined;
  /** Whether an unfinished deployment has stored it. The leader removes it, unless a deployment updates it. */
  readonly IsStaged?: boolean | undefined;
}

export interface StoredService extends Service {
  /** A digest of the spec. Unlike `Version`, it changes only with the spec. */
  readonly SpecDigest: string;
  /** The newest last. */
  readonly Revisions: readonly Revision[];
}

export interface StoredTask extends Task {
  /** Whether the task has the current spec of its service. */
  readonly IsUpToDate: boolean;
}

/** The names of the networks, secrets and configs in a project, also of external ones. */
export interface ProjectNames {
  readonly networks?: readonly string[];
  readonly secrets?: readonly string[];
  readonly configs?: readonly string[];
}

/** One state of a stack, as far as the caller may see it. */
export interface StackSnapshot {
  readonly Name: string;
  /** `Label` is empty unless the caller is limited to a team or a label. */
  readonly Caller: { readonly Name: string; readonly Label: string };
  /**
   * The record that the managers keep of the stack and its releases. `PreviousWriter.Person` is filled in whenever it
   * is known, also for a record that was converted from a config.
   */
  readonly Record: StackRecord | undefined;
  /** A digest of the record. Unlike the record's `Version`, it does not change with the state of a release. */
  readonly RecordDigest?: string | undefined;
  /** The team that had the Compose project at its last deployment; undefined if the caller is limited. */
  readonly Team: string | undefined;
  readonly Services: readonly StoredService[];
  /** All tasks of those services and of their init steps. */
  readonly Tasks: readonly StoredTask[];
  /** The networks with the stack's label. */
  readonly Networks: readonly Network[];
  /** By ID: the names of those networks, of the ones that `Services`, their revisions or the project use, and of `ingress`. */
  readonly NetworkNames: ReadonlyMap<string, string>;
  /**
   * The secrets with the stack's label, those that `Services` use, and all versions of those that the project names.
   * `Configs` likewise.
   */
  readonly Secrets: readonly StoredFile[];
  readonly Configs: readonly StoredFile[];
  readonly Nodes: readonly Node[];
  /** The swarm's backup schedule; empty if it has none. */
  readonly BackupSchedule: string;
  /** Whether an overlay without the option `encrypted` may carry plain text. @default false */
  readonly AllowsPlain?: boolean;
  /** The volumes on the nodes; undefined if they were not asked for, or the caller may not list them. */
  readonly Volumes: readonly NodeVolume[] | undefined;
}

/** The creation, update or removal of a service. */
export interface ServiceWrite {
  readonly Action: "create" | "update" | "remove";
  /** The ID of a service in the snapshot; absent for `create`. */
  readonly ID?: string | undefined;
  /**
   * The new spec. It refers by name to objects that the same transaction creates: with an empty `SecretID` or
   * `ConfigID`, or with the name as a network's `Target` or as `CredentialSpec.Config`.
   */
  readonly Spec?: ServiceRequest | undefined;
  /** As in the header `X-Registry-Auth`. Without it, the service keeps its login. */
  readonly RegistryAuth?: string | undefined;
  /** Restores this revision instead of writing `Spec`. A job does not run then. */
  readonly Revision?: number | undefined;
  /** Also resumes a paused update, and runs a failed init step again. */
  readonly Retry?: boolean | undefined;
}

/** A change of a network, secret or config. */
export interface ObjectWrite {
  readonly Kind: "network" | "secret" | "config";
  /**
   * `update` sets the labels of a secret or config. `remove` drops an old version of one, and is skipped while a service
   * uses that version, or a revision of one of the stack's services does.
   */
  readonly Action: "create" | "update" | "remove";
  /** The ID of an object in the snapshot; absent for `create`. */
  readonly ID?: string | undefined;
  /** The request body of Docker's route for this action. An update needs no `Data`. */
  readonly Spec?: { readonly Name?: string; readonly [field: string]: unknown } | undefined;
}

/** All that one transaction writes. Each write gets the checks of Docker's route for it. */
export interface StackChanges {
  readonly Objects: readonly ObjectWrite[];
  readonly Services: readonly ServiceWrite[];
  /** The IDs of the services that are selected, but not written. @default none */
  readonly LeftIDs?: readonly string[];
  /** The new record. It is truncated to the limits of a record, with a warning. Undefined leaves the record as it is. */
  readonly Record: StackRecordSpec | undefined;
  /** Whether a service or the files change. */
  readonly IsRelease: boolean;
  /** For a rollback: the number of the release that it returns to. */
  readonly ReturnsTo?: number | undefined;
}

/** Why one write is impossible. The message does not begin with the object's kind and name. */
export interface StackRefusal {
  readonly Kind: "service" | ObjectWrite["Kind"];
  readonly Name: string;
  readonly Code: ErrorCode;
  readonly Message: string;
  readonly Details: ErrorDetails;
}

/** The result of a transaction, or of its dry run. */
export interface StackOutcome {
  /** If there are any, nothing was written. */
  readonly Refusals: readonly StackRefusal[];
  /** The IDs of the created and updated services, by name. */
  readonly IDs: Readonly<Record<string, string>>;
  /** After a dry run with a forecast: what would happen to the tasks of those services, by name. */
  readonly Tasks: Readonly<Record<string, ServicePlan>>;
  readonly Warnings: readonly string[];
}

export function stackConflict(stack: string): SwarmError {
  return new SwarmError(
    "out-of-sequence",
    `stack ${stack} was changed by something else after this was planned, so no service was changed: run the command again`,
  );
}

export function stackTooLarge(stack: string, cause: string): SwarmError {
  return new SwarmError(
    "exhausted",
    `stack ${stack} is too large for one transaction, so no service was changed: ${cause}. To deploy it, ${SPLIT_ADVICE}`,
    { details: { reason: "too-large" } },
  );
}

/** @throws SwarmError `exhausted` if one transaction cannot write that many services */
export function checkServiceCount(stack: string, count: number): void {
  if (count > WRITES_MAX)
    throw stackTooLarge(
      stack,
      `${count} services would be written or removed, and the limit is ${WRITES_MAX}`,
    );
}
