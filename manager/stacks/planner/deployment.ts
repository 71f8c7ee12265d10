import type { DeployChoices } from "./facts.ts";
import type { Stack } from "../../../compose/load.ts";
import type {
  LocalFacts,
  NoRecreate,
  RegistryLogin,
  ResolveImage,
} from "../../../contract/api/stack-types.ts";
import type { Consent } from "./next-record.ts";
import type { VersionNames } from "../../../compose/kept-files.ts";

/** Where an edit began. */
export interface StackEdit {
  /** The revision of the kept files. */
  readonly revision: string;
  /** The stack that they describe; undefined if none are kept. */
  readonly base: Stack | undefined;
  /** The versions of secrets and configs that they were deployed with. @default unknown */
  readonly baseVersions?: VersionNames | undefined;
  /** The variables that the edit sets to their kept values. @default none */
  readonly repeated?: readonly string[];
  /** Also undoes the changes that were made outside the files. */
  readonly revert: boolean;
}

/** A request to deploy: the project, the facts about the client's machine, and the user's answers. */
export interface Deployment extends DeployChoices {
  readonly stack: Stack;
  /** Deploys only the difference from the kept files. */
  readonly edit: StackEdit | undefined;
  /** Undefined for a client that can neither ask nor copy. */
  readonly local: LocalFacts | undefined;
  readonly resolveImage: ResolveImage;
  /** By registry. They are used to look digests up, and stored with the services for their nodes. */
  readonly logins: ReadonlyMap<string, RegistryLogin>;
  /** Whether only the plan is asked for. It repeats the notes that earlier deployments have given. */
  readonly isPlan: boolean;
  /** The ID of the only plan that may be deployed. */
  readonly planned: string | undefined;
  readonly consent: Consent;
  /** The service for which only a one-off task is prepared. */
  readonly oneOff: string | undefined;
  readonly noRecreate: NoRecreate | undefined;
}
