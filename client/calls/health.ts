import type { Health } from "../../lib/docker-api/skep-types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Api } from "../api.ts";

const TOO_OLD: Health = {
  Findings: [
    {
      Code: "check-failed",
      Level: "warning",
      Subject: { Kind: "cluster", ID: "", Name: "" },
      Cause: "the server does not report its health",
      Evidence: "it is a swarmd before 0.3.0, or a Docker Engine",
      Next: "swarm version",
    },
  ],
  Well: [],
};

/** Reads what is wrong with the node and its swarm. Unless `isFresh`, probes of disks and managers may be 15 s old. */
export async function readHealth(api: Pick<Api, "request">, isFresh = false): Promise<Health> {
  try {
    const query = { fresh: isFresh || undefined };
    return await api.request<Health>({ method: "GET", path: "/skep/v1/health", query });
  } catch (error) {
    if (isSwarmError(error, "not-found")) return TOO_OLD;
    throw error;
  }
}
