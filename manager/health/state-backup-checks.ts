/** The scheduled backups of the swarm's state, as each manager reports them. */
import type { KnownFinding, Manager } from "../../contract/api/skep-types.ts";
import { humanDuration } from "../../lib/ago.ts";
import { aboutNode, on, SHOW_LOG, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";

/** A backup counts as hung if it has neither succeeded nor failed this long after it was due. */
const GRACE_MS = 3_600_000;

function findingsOf(facts: Facts, { NodeID, Report }: Manager): readonly KnownFinding[] {
  if (!Report?.StateBackup) return [];
  const { MadeAt, DueAt, Error: error } = Report.StateBackup;
  const Subject = aboutNode(facts, NodeID);
  const last = MadeAt === undefined ? "there is none yet" : `the last one is from ${MadeAt}`;
  const common = { Level: "warning", Subject, Next: on(facts, Subject, SHOW_LOG) } as const;
  if (error !== undefined) {
    const Cause = `manager ${Subject.Name} could not back up the swarm's state; ${last}`;
    return [{ ...common, Code: "state-backup-failed", Cause, Evidence: error }];
  }
  if (DueAt === undefined) return [];
  const lateMs = facts.nowMs - Date.parse(DueAt);
  if (lateMs <= GRACE_MS) return [];
  const Cause = `the backup of the swarm's state on manager ${Subject.Name} is overdue; ${last}`;
  const Evidence = `one was due ${humanDuration(lateMs).toLowerCase()} ago`;
  return [{ ...common, Code: "state-backup-overdue", Cause, Evidence }];
}

export const stateBackups: Check = (facts) => ({
  passed: "",
  findings: (facts.managers ?? []).flatMap((manager) => findingsOf(facts, manager)),
});
