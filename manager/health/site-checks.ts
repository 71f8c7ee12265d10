import type { FindingCode } from "../../contract/api/finding-codes.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import type { Check } from "./check.ts";

/**
 * Finds the sites (domains, or paths of one) that the proxy does not serve, or may soon stop serving. A service gets
 * one finding of each kind.
 */
export const sites: Check = ({ sites: all = [] }) => {
  const findings = new Map<string, KnownFinding>();
  for (const { URL, ServiceID, ServiceName, State, Problem } of all) {
    if (!Problem) continue;
    const key = `${ServiceID} ${Problem.Code}`;
    const earlier = findings.get(key);
    const cause = `${URL} ${State === "failing" ? "is not served" : "needs attention"}`;
    const evidence = earlier?.Evidence.includes(Problem.Text) ? "" : Problem.Text;
    findings.set(key, {
      Code: Problem.Code as FindingCode,
      Level: State === "failing" ? "broken" : (earlier?.Level ?? "warning"),
      Subject: { Kind: "service", ID: ServiceID, Name: ServiceName },
      Cause: [earlier?.Cause, cause].filter(Boolean).join(", "),
      Evidence: [earlier?.Evidence, evidence].filter(Boolean).join("; "),
      Next: Problem.Next,
    });
  }
  const hasPassed = all.length > 0 && all.every(({ State }) => State === "ready");
  return {
    passed: hasPassed ? "all sites are served over HTTPS" : "",
    findings: [...findings.values()],
  };
};
