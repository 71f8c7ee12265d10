import { serviceName } from "../../contract/views/swarm.ts";
import { humanDuration } from "../../lib/ago.ts";
import type { FindingCode } from "../../contract/api/finding-codes.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutService, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";

/**
 * A restore drill tests a backup by restoring it into temporary volumes and running the service's check on them. It is
 * overdue when it has been due for as long as one attempt may take.
 */
const GRACE_MS = 12 * 3_600_000;

function findingsOf(service: Service, facts: Facts): readonly KnownFinding[] {
  const { nowMs, offsite, offsiteContents } = facts;
  const { DueSince, Error: error, PassedAt, Failure, OffsiteFailure } = service.DrillStatus ?? {};
  const name = serviceName(service);
  const last = PassedAt === undefined ? "none has passed yet" : `the last passed at ${PassedAt}`;
  const Subject = aboutService(service);
  const findings: KnownFinding[] = [];
  const add = (Code: FindingCode, cause: string, Evidence: string, Next: string): void => {
    const Cause = `a restore drill of service ${name} ${cause}; ${last}`;
    findings.push({ Code, Level: "warning", Subject, Cause, Evidence, Next });
  };
  const again = `swarm backup drill ${shellWord(name)}`;
  if (Failure) {
    const printed = Failure.Output ? `: ${Failure.Output.replace(/\s+/g, " ")}` : "";
    const evidence = `set ${Failure.Set}: ${Failure.Reason}${printed}`;
    add("volume-drill-failed", "has failed", evidence, again);
  }
  // Only admins can read the settings, and the examination for notifications does not read the contents.
  const hasRepository = offsite?.Repository !== undefined || offsiteContents?.IsSet;
  if (OffsiteFailure && hasRepository)
    findings.push({
      Code: "offsite-drill-failed",
      Level: "warning",
      Subject,
      Cause: `an off-site copy of service ${name} has failed its restore drill, so it may not come back after a disaster`,
      Evidence: `${OffsiteFailure}, but the nodes' files have passed. To read the copy and see any error: "swarm backup save --node off-site"`,
      Next: again,
    });
  const dueForMs = DueSince === undefined ? 0 : nowMs - Date.parse(DueSince);
  if (dueForMs > GRACE_MS) {
    const due = `it was due ${humanDuration(dueForMs).toLowerCase()} ago`;
    const evidence = error ? `${due}: ${error}` : due;
    add("volume-drill-overdue", "is overdue", evidence, "swarm backup operations");
  } else if (error) add("volume-drill-not-made", "could not be made", error, again);
  return findings;
}

/** Finds services whose backups have failed their restore drill, or have not been tested in time. */
export const drills: Check = (facts) => ({
  passed: "",
  findings: (facts.services ?? []).flatMap((service) => findingsOf(service, facts)),
});
