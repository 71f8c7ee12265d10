import type { ProjectStatus } from "../../client/views/status.ts";
import { headingOf } from "./text.ts";

/** What the managers say about a stack: the state of its latest release unless that is done, and their findings. */
export function stackNews({ Release, ReleaseNote, Findings }: ProjectStatus): readonly string[] {
  const findings = Findings.map(({ Cause }) => headingOf(Cause));
  if (!Release || ["done", "unknown"].includes(Release.State)) return findings;
  const reason = Release.Reason ? `: ${Release.Reason}` : "";
  return [`Release ${Release.Number} (${ReleaseNote ?? Release.State})${reason}`, ...findings];
}
