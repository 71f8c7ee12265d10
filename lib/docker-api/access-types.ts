/** The JSON of the routes for teams, role bindings and tokens. */
import type { Role } from "../routes/route.ts";
import type { Stored } from "./base-types.ts";

export interface TeamRequest {
  readonly Name: string;
}

export interface Team extends Stored {
  readonly Name: string;
}

export interface Grant {
  readonly Role: Role;
  /** Absent for a role in the whole swarm. */
  readonly Team?: string;
}

/** The role of either a user, or a group of the identity provider. */
export interface RoleBinding extends Grant {
  readonly User?: string;
  readonly Group?: string;
}

export interface TokenRequest extends Grant {
  /** The holder's name in the record of changes. */
  readonly Name: string;
  /** In nanoseconds; 90 days by default. */
  readonly Lifetime?: number;
}

/** A token without its secret. One without a `Role` has those that are bound to its user and groups. */
export interface AccessToken extends Stored, Partial<Grant> {
  readonly Name: string;
  readonly Purpose: "program" | "invitation" | "login" | "session";
  readonly Groups?: readonly string[];
  readonly ExpiresAt: string;
  /** The token that this one ends with. */
  readonly ParentID?: string;
}

export type NewAccessToken = AccessToken & { readonly Token: string };
