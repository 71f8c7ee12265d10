import type { Health } from "../../contract/api/skep-types.ts";
import { send, ifFound, type Api } from "../api.ts";
import { withOneNext } from "../../contract/views/findings.ts";

const NOT_SKEP: Health = {
  Findings: [
    {
      Code: "check-failed",
      Level: "warning",
      Subject: { Kind: "cluster", ID: "", Name: "" },
      Cause: "the server does not report its health",
      Evidence: "it is not swarmd, and may be a Docker Engine",
      Next: "swarm version",
    },
  ],
  Passed: [],
};

/**
 * Reads what is wrong with the node and its swarm. Unless `isFresh`, probes of disks and managers may be 15 s old.
 * @param isGrouped whether to report for people: one finding (problem) for each cause, with one next step
 */
export async function readHealth(
  api: Pick<Api, "request">,
  isFresh = false,
  isGrouped = false,
): Promise<Health> {
  const query = { fresh: isFresh || undefined, grouped: isGrouped || undefined };
  const health = await ifFound(send(api, "GET /skep/v1/health", { query }));
  if (!health) return NOT_SKEP;
  return isGrouped ? { ...health, Findings: health.Findings.map(withOneNext) } : health;
}
