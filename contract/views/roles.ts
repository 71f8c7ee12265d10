/** What an invitation or a change of roles amounts to. */
import type { Grant, RoleBinding } from "../api/access-types.ts";
import type { Role } from "../routes/route.ts";

/** Why an admin who has logged in through the identity provider cannot create a program's token. */
export const NO_PROVIDER_TOKENS: string =
  "a login through the identity provider cannot create a program's token, which would outlast your account there: " +
  'create it in a shell on a manager, or log in with an invitation from "swarm access invite NAME --role admin"';

/**
 * The role in `team` of somebody with `grants` who is invited there without one. They keep the role that holds there, and
 * a viewer of other teams stays a viewer.
 */
export function invitedRole(grants: readonly Partial<Grant>[], team: string): Role {
  const roles = [
    grants.filter(({ Team }) => Team === team),
    grants.filter(({ Team }) => !Team),
    grants,
  ].find((some) => some.length > 0);
  return roles?.every((grant) => grant.Role === "viewer") ? "viewer" : "operator";
}

/** The role that a user or group is to have in a team or the whole swarm. Without `Role`, they lose it. */
export type RoleChange = Partial<RoleBinding>;

/** Whether an admin would no longer be one after `change`. */
export function isBelowAdmin({ Team, Role: role }: RoleChange): boolean {
  return !Team && role !== "admin";
}

/** The warning that `change` takes the role of the last admin; undefined if it does not. */
export function lastAdminWarning(
  bindings: readonly RoleBinding[],
  change: RoleChange,
): string | undefined {
  const [only, other] = bindings.filter((one) => one.Role === "admin");
  if (!only || other || !isBelowAdmin(change)) return undefined;
  if (only.User !== change.User || only.Group !== change.Group) return undefined;
  return (
    `${only.User ?? `Group ${only.Group}`} is the last admin. Without one, giving out roles needs a shell on a manager, ` +
    'or an admin\'s token or certificate. To name another first: "swarm access invite NAME --role admin"'
  );
}

/** `operator in team web`. */
export function grantText({ Role, Team }: Pick<Grant, "Team"> & { readonly Role: string }): string {
  return `${Role} in ${Team ? `team ${Team}` : "the whole swarm"}`;
}
