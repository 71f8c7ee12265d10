import type { Role } from "../../contract/routes/route.ts";
import type { AccessToken, RoleGrant } from "../../proto/generated.ts";

/** The roles in ascending order; each includes the rights of those before it. */
export const ROLES: readonly Role[] = ["viewer", "operator", "admin"];

/** Credentials that the node has verified, and that the store does not know. A session of the dashboard keeps them. */
export interface NodeLogin {
  readonly isLocal?: boolean;
  readonly certificate?: { readonly cn: string; readonly ous: readonly string[] };
  /** The certificate was an admin's because there was no access file. */
  readonly isUnlisted?: boolean;
  /** SHA-256 of a token of the access file, in hexadecimal. */
  readonly tokenDigest?: string;
}

export interface Person {
  /** Name from the certificate or token; used in the record of changes. */
  readonly name: string;
  readonly role: Role;
  /** `key` or `key=value`: restricts the person to objects with this label; empty = all objects. */
  readonly label: string;
  /** The team that they act for. `label` is then the label that marks the team's objects. */
  readonly team?: string;
  /** All their roles. Set if those come from the store, or if the request names a team. */
  readonly grants?: readonly RoleGrant[];
  /** They are in several teams and have named none, so they may only read what has no owner. */
  readonly mustChooseTeam?: boolean;
  /** The token in the store that they have presented. */
  readonly accessToken?: AccessToken;
  /** Set if their role does not come from the store. */
  readonly nodeLogin?: NodeLogin;
  /** They use the node's socket. */
  readonly isLocal?: boolean;
}

/** Anyone who can open the node's socket controls the node. Node.js does not tell which user it is. */
export const LOCAL: Person = {
  name: "local",
  role: "admin",
  label: "",
  isLocal: true,
  nodeLogin: { isLocal: true },
};

export function hasRole({ role }: Person, wanted: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(wanted);
}

/** Whether `person` may do everything that `other` may. */
export function hasRightsOf(person: Person, other: Person): boolean {
  return hasRole(person, other.role) && (person.label === "" || person.label === other.label);
}

/** Whether no team or label limits `person`, whatever the role. */
export function seesWholeSwarm({ label, team, mustChooseTeam }: Person): boolean {
  return label === "" && !team && !mustChooseTeam;
}

/**
 * Whether `person` has logged in through the identity provider. The provider does not tell the swarm when it removes
 * somebody, so such a person gets no token that outlasts their session.
 */
export function isFromProvider({ accessToken }: Person): boolean {
  return Boolean(accessToken?.spec?.providerId);
}

/** Whether `person` is an admin whom no team or label limits. */
export function isWholeAdmin(person: Person): boolean {
  return person.role === "admin" && seesWholeSwarm(person);
}
