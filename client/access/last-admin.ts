import { isBelowAdmin, lastAdminWarning, type RoleChange } from "../../contract/views/roles.ts";
import { send, type Requests } from "../api.ts";

/** The warning that `change` would leave the swarm without an admin; undefined if it would not. */
export async function readLastAdminWarning(
  api: Requests,
  change: RoleChange,
): Promise<string | undefined> {
  if (!isBelowAdmin(change)) return undefined;
  return lastAdminWarning(await send(api, "GET /skep/v1/role-bindings"), change);
}
