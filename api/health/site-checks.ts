import type { FindingCode } from "../../lib/docker-api/finding-codes.ts";
import type { KnownFinding } from "../../lib/docker-api/skep-types.ts";
import type { Check } from "./check.ts";

/** Finds the sites that the proxy does not serve, or may soon stop serving. A service gets one finding of each kind. */
export const sites: Check = ({ sites: all = [] }) => {
  const findings = new Map<string, KnownFinding>();
  for (const { URL, ServiceID, ServiceName, State, Problem } of all) {
    const key = `${ServiceID} ${Problem?.Code}`;
    if (!Problem || findings.get(key)?.Level === "broken") continue;
    findings.set(key, {
      Code: Problem.Code as FindingCode,
      Level: State === "failing" ? "broken" : "warning",
      Subject: { Kind: "service", ID: ServiceID, Name: ServiceName },
      Cause: `${URL} ${State === "failing" ? "is not served" : "needs attention"}`,
      Evidence: Problem.Text,
      Next: Problem.Next,
    });
  }
  const isWell = all.length > 0 && all.every(({ State }) => State === "ready");
  return {
    well: isWell ? "all sites are served over HTTPS" : "",
    findings: [...findings.values()],
  };
};
