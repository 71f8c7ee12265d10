import type { ApiRequest } from "../api-request.ts";
import { json, type Reply, type Route } from "../route.ts";

/** What is wrong with this node and its swarm. `?fresh=true` probes the disk and the managers now. */
async function health(request: ApiRequest): Promise<Reply> {
  const isFresh = request.query.get("fresh") === "true";
  return json(await request.loopback.health(request.person, isFresh, request.call.signal));
}

export const healthRoutes: readonly Route[] = [
  { method: "GET", path: "/skep/v1/health", handle: health },
];
