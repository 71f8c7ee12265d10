import { ago } from "../../lib/ago.ts";
import type { FindingCode } from "../../contract/api/finding-codes.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";
import { CLUSTER, type Check } from "./check.ts";

/** A copy is made every hour, and a large one may take longer. */
const OVERDUE_MS = 6 * 3_600_000;

const COPY = "swarm backup offsite copy";

function warning(Code: FindingCode, Cause: string, Evidence: string, Next: string): KnownFinding {
  return { Code, Level: "warning", Subject: CLUSTER, Cause, Evidence, Next };
}

/** Finds off-site copies that are missing or old. */
export const offsiteCopies: Check = ({ offsite, nowMs }) => {
  const { Repository, SetAt = "", CopiedAt, Error: error, Warning, RestoringSince } = offsite ?? {};
  if (Repository === undefined) return { well: "", findings: [] };
  const since = (time: string): string => ago(time, nowMs).toLowerCase();
  if (RestoringSince) {
    const cause = "the restore of this swarm has not finished, so no off-site copies are made";
    const again = `swarm backup offsite restore ${shellWord(Repository)} --help`;
    const evidence = `it began ${since(RestoringSince)}. The same command continues it`;
    return { well: "", findings: [warning("offsite-restore-unfinished", cause, evidence, again)] };
  }
  const last = CopiedAt
    ? `the last whole copy was made ${since(CopiedAt)}`
    : "there is no whole copy yet";
  const findings: KnownFinding[] = [];
  if (error) {
    const cause = `copying the backups off-site has failed; ${last}`;
    findings.push(warning("offsite-copy-failed", cause, error, COPY));
  } else if (Math.abs(nowMs - Date.parse(CopiedAt ?? SetAt)) > OVERDUE_MS) {
    const cause = "the off-site copy is overdue";
    findings.push(warning("offsite-copy-overdue", cause, last, "swarm volume operations"));
  }
  if (Warning) {
    const cause = "the off-site copies would stop if another manager became the leader";
    findings.push(warning("offsite-manager-unfit", cause, Warning, COPY));
  }
  return { well: "", findings };
};
