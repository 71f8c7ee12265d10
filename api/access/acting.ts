/** Each request acts for one team, or in the whole swarm. This decides for which, and with what role. */
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import type { Role } from "../../contract/routes/route.ts";
import type { RoleGrant } from "../../proto/generated.ts";
import { ROLES, type Person } from "./person.ts";

/** No team has this name, so the label matches nothing. */
export const NO_TEAM: string = `${TEAM_LABEL}=?`;

function highest(grants: readonly RoleGrant[]): Role | undefined {
  return ROLES.findLast((role) => grants.some((grant) => grant.role === role));
}

/**
 * The person who has `grants`, acting for the team `asked`; undefined if they have no role there. A role in the whole
 * swarm also holds in each team, where an admin is an operator. Without `asked`, they act where their role is highest,
 * by preference in the whole swarm. If that is in several teams, they have to choose.
 */
export function actingPerson(
  name: string,
  grants: readonly RoleGrant[],
  asked: string,
): Person | undefined {
  const role = highest(grants.filter(({ team }) => asked === "" || team === "" || team === asked));
  if (!role) return undefined;
  const places = new Set(grants.filter((grant) => grant.role === role).map(({ team }) => team));
  if (asked === "" && places.has("")) return { name, role, label: "", grants };
  if (asked === "" && places.size > 1)
    return { name, role: "viewer", label: NO_TEAM, grants, mustChooseTeam: true };
  const [team = ""] = asked === "" ? places : [asked];
  return {
    name,
    role: role === "admin" ? "operator" : role,
    label: `${TEAM_LABEL}=${team}`,
    team,
    grants,
  };
}
