import type { Finding, Health } from "../../contract/api/skep-types.ts";
import { messageOf } from "../../lib/errors.ts";
import { gauge, type Family, type Sample } from "./family.ts";

/** Maximum findings with their own series; the most severe are chosen. */
const FINDINGS_MAX = 1_000;

/** Reported when the health check itself fails. Without a finding, the swarm would look healthy. */
export function failedCheck(error: unknown): Health {
  const finding: Finding = {
    Code: "check-failed",
    Level: "warning",
    Subject: { Kind: "cluster", ID: "", Name: "" },
    Cause: "the swarm could not be examined",
    Evidence: messageOf(error),
    Next: "swarm doctor",
  };
  return { Findings: [finding], Passed: [], Unknown: ["everything (the examination has failed)"] };
}

/** What `swarm doctor` finds on this manager, by code, level and subject, and whether it has left anything unchecked. */
export function healthFamilies({ Findings, Unknown = [] }: Health): readonly Family[] {
  const samples = new Map<string, Sample>();
  for (const { Code, Level, Subject } of Findings.slice(0, FINDINGS_MAX)) {
    const labels = { code: Code, level: Level, kind: Subject.Kind, name: Subject.Name };
    const key = JSON.stringify(labels);
    samples.set(key, { labels, value: (samples.get(key)?.value ?? 0) + 1 });
  }
  return [
    gauge("swarm_health_findings", "Findings of swarm doctor", [...samples.values()]),
    gauge(
      "swarm_health_unknown",
      "1 if swarm doctor could not make all its checks",
      Number(Unknown.length > 0),
    ),
  ];
}
