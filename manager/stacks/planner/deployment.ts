import type { Wishes } from "./facts.ts";
import type { Stack } from "../../../compose/load.ts";
import type { LocalFacts, RegistryLogin, ResolveImage } from "../../../contract/api/stack-types.ts";
import type { StackEdit } from "./edit.ts";
import type { Consent } from "./next-record.ts";

/** A request to deploy: the project, the facts about the client's machine, and the user's answers. */
export interface Deployment extends Wishes {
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
}
