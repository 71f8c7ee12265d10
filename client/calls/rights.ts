import type { Caller } from "../../lib/docker-api/skep-types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Requests } from "../api.ts";

/** Whether the caller's role forbids a route, such as `DELETE /services/:id`. Managers before 0.3.0 cannot tell. */
export async function isForbidden(api: Requests, route: string): Promise<boolean> {
  try {
    const { Allowed } = await api.request<Caller>({ method: "GET", path: "/skep/v1/whoami" });
    return !Allowed.includes(route);
  } catch (error) {
    if (isSwarmError(error, "not-found")) return false;
    throw error;
  }
}
