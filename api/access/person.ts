import type { Role } from "../../lib/routes/route.ts";

/** The roles in ascending order; each includes the rights of those before it. */
export const ROLES: readonly Role[] = ["viewer", "operator", "admin"];

/** The user who makes a request. */
export interface Person {
  /** Name from the certificate or token; used in the record of changes. */
  readonly name: string;
  readonly role: Role;
  /** `key` or `key=value`: restricts the person to objects with this label; empty = all objects. */
  readonly label: string;
}

/** Anyone who can open the node's socket controls the node. Node.js does not tell which user it is. */
export const LOCAL: Person = { name: "local", role: "admin", label: "" };

/** Whether `person` has at least `role`. */
export function hasRole({ role }: Person, wanted: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(wanted);
}

/** Whether `person` may do everything that `other` may. */
export function hasRightsOf(person: Person, other: Person): boolean {
  return hasRole(person, other.role) && (person.label === "" || person.label === other.label);
}
