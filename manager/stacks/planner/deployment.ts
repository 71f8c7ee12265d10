import type { DeployChoices } from "./facts.ts";
import type { Stack } from "../../../compose/load.ts";
import type {
  LocalFacts,
  NoRecreate,
  RegistryLogin,
  ResolveImage,
} from "../../../contract/api/stack-types.ts";
import type { Consent } from "./next-record.ts";
import type { VersionNames } from "../../../compose/stored-compose.ts";

/**
 * An edit deploys a change to the Compose files that are stored with a stack, instead of a project's folder. This is
 * the state of the stored files on which it is based.
 */
export interface StackEdit {
  /** The revision of the stored files. */
  readonly revision: string;
  /** The stack that the stored files describe; undefined if there are none. */
  readonly base: Stack | undefined;
  /** The versions of secrets and configs that the stored files were deployed with. @default unknown */
  readonly baseVersions?: VersionNames | undefined;
  /** The variables that the edit sets to the values that are already stored. @default none */
  readonly repeated?: readonly string[];
  /** Also undoes the changes that were made outside the files. */
  readonly revert: boolean;
}

/** A request to deploy: the project, the facts about the client's machine, and the user's answers. */
export interface Deployment extends DeployChoices {
  readonly stack: Stack;
  /** If set, only the difference from the stored files is deployed. */
  readonly edit: StackEdit | undefined;
  /** Facts about the client's machine. Undefined for a client that can neither prompt a user nor upload data. */
  readonly local: LocalFacts | undefined;
  readonly resolveImage: ResolveImage;
  /** Logins by registry. They are used to look up digests, and are stored with the services so that nodes can pull. */
  readonly logins: ReadonlyMap<string, RegistryLogin>;
  /** Whether only the plan is asked for. A plan also shows the notes that earlier deployments have already shown. */
  readonly isPlan: boolean;
  /** If set, the deployment is stored only if its plan has this ID. */
  readonly planned: string | undefined;
  readonly consent: Consent;
  /** The service for which only a one-off task is prepared. */
  readonly oneOff: string | undefined;
  readonly noRecreate: NoRecreate | undefined;
}
