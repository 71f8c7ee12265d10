import { ago } from "../../lib/ago.ts";
import type { FindingCode } from "../../contract/api/finding-codes.ts";
import type { Offsite } from "../../contract/api/offsite-types.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";
import { CLUSTER, type Check } from "./check.ts";

/** A copy is made every hour, and a large one may take longer. */
const OVERDUE_MS = 6 * 3_600_000;

/** For this long after a repair, users are told that their storage has lost data. */
const REPAIR_SHOWN_MS = 3 * 24 * 3_600_000;
const NAMED_MAX = 5;

/** With this many snapshots, listing the repository takes minutes without a cache. It fails at about five times as many. */
const SNAPSHOTS_MAX = 10_000;

const COPY = "swarm backup offsite copy";

function warning(Code: FindingCode, Cause: string, Evidence: string, Next: string): KnownFinding {
  return { Code, Level: "warning", Subject: CLUSTER, Cause, Evidence, Next };
}

function named(names: readonly string[]): string {
  const more = names.length - NAMED_MAX;
  return names.slice(0, NAMED_MAX).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

function damageFindings(
  { Damage, IsAppendOnly, RepairedAt }: Offsite,
  nowMs: number,
): readonly KnownFinding[] {
  if (Damage) {
    const { Cause, Unreadable } = Damage;
    const which = Unreadable.length > 0 ? `. Unreadable: ${named(Unreadable)}` : "";
    const advice = IsAppendOnly
      ? 'Skep cannot repair an append-only repository. On a machine that may delete there, run "restic check --read-data" and the repair that it names, and then copy again'
      : 'If the managers have restic before 0.17, install a later one first, or move to a new repository with "swarm backup offsite set". Skep then copies again what the nodes still have. What stays unreadable may be the only copy: save what you need of it with "restic restore", and remove it with "swarm backup rm --node off-site", or a snapshot with "restic forget"';
    const cause = "the off-site repository is damaged, so some backups may not restore";
    return [
      {
        ...warning("offsite-damaged", cause, `${Cause}${which}. ${advice}`, COPY),
        Level: "broken",
      },
    ];
  }
  if (!RepairedAt || Math.abs(nowMs - Date.parse(RepairedAt)) > REPAIR_SHOWN_MS) return [];
  const cause =
    "the off-site repository was damaged and is repaired, but its storage may be failing";
  const evidence = `a check of all data passed ${ago(RepairedAt, nowMs).toLowerCase()}`;
  return [warning("offsite-repaired", cause, evidence, "swarm backup offsite show")];
}

/** Finds off-site copies that are missing, old or damaged. */
export const offsiteCopies: Check = ({ offsite, nowMs }) => {
  const { Repository, SetAt = "", CopiedAt, Error: error, Warning, RestoringSince } = offsite ?? {};
  if (Repository === undefined) return { passed: "", findings: [] };
  const since = (time: string): string => ago(time, nowMs).toLowerCase();
  if (RestoringSince) {
    const cause = "the restore of this swarm has not finished, so no off-site copies are made";
    const again = `swarm backup offsite restore ${shellWord(Repository)} --help`;
    const evidence = `it began ${since(RestoringSince)}. The same command continues it`;
    return {
      passed: "",
      findings: [warning("offsite-restore-unfinished", cause, evidence, again)],
    };
  }
  const last = CopiedAt
    ? `the last whole copy was made ${since(CopiedAt)}`
    : "there is no whole copy yet";
  const findings = [...damageFindings(offsite ?? {}, nowMs)];
  // After a restore, the last copy is that of the lost swarm. It is not overdue until this swarm's first copy has had
  // time to finish.
  const isOwn = Date.parse(CopiedAt ?? "") > Date.parse(offsite?.RestoredAt ?? "1970");
  const isLate = (isOwn ? [CopiedAt] : [CopiedAt, SetAt]).every(
    (time) => !time || Math.abs(nowMs - Date.parse(time)) > OVERDUE_MS,
  );
  if (error) {
    const cause = `copying the backups off-site has failed; ${last}`;
    findings.push(warning("offsite-copy-failed", cause, error, COPY));
  } else if (isLate) {
    const cause = "the off-site copy is overdue";
    findings.push(warning("offsite-copy-overdue", cause, last, "swarm backup operations"));
  }
  const { IsAppendOnly, SnapshotCount = 0 } = offsite ?? {};
  if (SnapshotCount > SNAPSHOTS_MAX) {
    const cause = `the ${IsAppendOnly ? "append-only" : "off-site"} repository has so many snapshots that restores become slow`;
    const limit = `it has ${SnapshotCount}, and copies and restores fail at about 50,000`;
    const [advice, next] = IsAppendOnly
      ? [
          "On a trusted machine that may delete there, delete all copies older than 90 days, unless you suspect a break-in",
          "restic forget --group-by '' --keep-within 90d --prune",
        ]
      : ["What failed copies have left stays until one succeeds. Otherwise, keep fewer sets", COPY];
    findings.push(warning("offsite-many-snapshots", cause, `${limit}. ${advice}`, next));
  }
  if (Warning) {
    const cause = "the off-site copies would stop if another manager became the leader";
    findings.push(warning("offsite-manager-unfit", cause, Warning, COPY));
  }
  return { passed: "", findings };
};
