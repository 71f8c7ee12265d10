/** The JSON of the routes for teams, role bindings and tokens. */
import type { Role } from "../routes/route.ts";
import type { Stored } from "./base-types.ts";
import type { QuotaRequest, QuotaUse } from "./quotas.ts";

export interface OwnerRequest {
  readonly Kind: "stack" | "service" | "network" | "secret" | "config";
  readonly Name: string;
  /** Without it, the object belongs to no team. */
  readonly Team?: string;
  /** The teams that were shown as its owners, with "" for no team. The request is refused if it has another. For a stack, its services count. */
  readonly Seen?: readonly string[];
}

export interface SharingRequest {
  readonly Kind: "network" | "secret" | "config";
  readonly Name: string;
  readonly Shared?: boolean;
}

export interface TeamRequest {
  readonly Name: string;
  readonly Quota?: QuotaRequest;
}

export interface Team extends Stored {
  readonly Name: string;
  readonly Quota: readonly QuotaUse[];
  /** The URLs at or below which it may have receivers. */
  readonly NotifyAddresses?: readonly string[];
  /** The names that its sites may have. `*.example.com` stands for all names below that one. */
  readonly Domains?: readonly string[];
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

export interface InvitationRequest {
  readonly User: string;
  /** By default a user keeps their role, and somebody without any becomes an operator of `Team`. */
  readonly Role?: Role;
  readonly Team?: string;
  /** In nanoseconds; 3 days by default. */
  readonly Lifetime?: number;
}

export interface Invitation extends AccessToken {
  readonly Token: string;
  /** All roles of the user. */
  readonly Grants: readonly Grant[];
}

export interface Login extends Invitation {
  readonly ClusterID: string;
}

export interface AccessPortRequest {
  /** 2376 by default. */
  readonly Port?: number;
  /** DNS names and IP addresses besides the managers' own. */
  readonly Names?: readonly string[];
  /** A chain in PEM format. By default the swarm's CA issues certificates. */
  readonly Certificate?: string;
  readonly Key?: string;
}

export interface AccessPort {
  /** Absent while it is closed. */
  readonly Port?: number;
  readonly Names?: readonly string[];
  /** The user's own chain. */
  readonly Certificate?: string;
  /** SHA-256 of the root certificate, unless the user's chain lacks it. */
  readonly Pin?: string;
  /** Where clients connect, `host:port` each. */
  readonly Addresses: readonly string[];
  /** A manager with an `Error` does not serve the port. While it is closed: only the managers that may still serve it. */
  readonly Managers: readonly {
    readonly NodeID: string;
    readonly Addr?: string;
    readonly Error?: string;
  }[];
  /** Which managers' firewalls close the port, and how to open it. */
  readonly Warnings?: readonly string[];
}

/** A token without its secret. One without a `Role` has those that are bound to its user and groups. */
export interface AccessToken extends Stored, Partial<Grant> {
  readonly Name: string;
  /** For a user who is named by their subject: `Name`, and their unverified name in parentheses. */
  readonly DisplayName?: string;
  readonly Purpose: "program" | "invitation" | "login" | "session" | "certificate";
  readonly Groups?: readonly string[];
  readonly ExpiresAt: string;
  /** The token that this one ends with. */
  readonly ParentID?: string;
  /** The admin who created a program's token. Absent if that was before all managers ran 0.7.0. */
  readonly CreatedBy?: string;
}

export type NewAccessToken = AccessToken & { readonly Token: string };

/** A service of a team with settings that need an admin. */
export interface RuleException {
  readonly ID: string;
  readonly Name: string;
  readonly Team: string;
  readonly Settings: readonly string[];
}
