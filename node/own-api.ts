import type { Person } from "../api/access/person.ts";
import type { ApiServer } from "../api/server.ts";
import type { Api } from "../client/api.ts";

/** The name of the node's own API in error messages. */
const OWN_API = { kind: "unix", path: "", url: "this node" } as const;

/** A client of this node's API with the rights of `person`, for the dashboard. Most nodes never load it. */
export async function apiAs(server: ApiServer, person: Person, signal: AbortSignal): Promise<Api> {
  const { apiOver } = await import("../client/transport/open-api.ts");
  return apiOver(
    { endpoint: OWN_API, certificates: undefined, connect: () => server.connectAs(person) },
    signal,
  );
}
