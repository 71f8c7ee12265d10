/** The text of `swarm status`. Every list is bounded, and has the worst first. */
import { lastBackupText } from "../../client/views/last-backup.ts";
import { stateBackupLines } from "../../client/views/state-backup.ts";
import { BACKUPS_ON_COMMAND } from "../../contract/options/backup-schedule.ts";
import {
  takenDownText,
  type ProjectStatus,
  type Status,
  type Verdict,
} from "../../client/views/status.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import { ago } from "../../lib/ago.ts";
import { namesText } from "../../lib/counted.ts";
import { groupBy } from "../../lib/group-by.ts";
import { findingsText, unknownText } from "../doctor/findings-output.ts";
import { colouredLike } from "./colours.ts";
import { printable } from "./printable.ts";
import { renderTable } from "./table.ts";

const SHOWN_MAX = { projects: 12, services: 5, nodes: 5, findings: 5, ofOneProject: 30 } as const;

const FIRST_PROJECT = "No projects yet. In a folder with a Compose file, run: swarm up\n";

/** For each health state, the word whose colour it is printed in (see `colouredLike`). */
const COLOURS: Readonly<Record<Verdict["State"], string>> = {
  broken: "broken",
  warning: "warning",
  unknown: "unknown",
  changing: "warning",
  note: "note",
  stopped: "shutdown",
  healthy: "ok",
};

export interface Style {
  readonly nowMs: number;
  readonly isColoured: boolean;
}

type Row = { readonly Name: string; readonly Health: Verdict };

/** The first `max` of `all` under `titles`, which begin with those of the name and the health. `rest` is the command that lists all. */
function tableOf<T extends Row>(
  all: readonly T[],
  [max, rest]: readonly [max: number, rest: string],
  titles: readonly string[],
  cellsOf: (row: T) => readonly string[],
  { isColoured }: Style,
): string {
  if (all.length === 0) return "";
  const shown = all.slice(0, max);
  const states = new Map(shown.map(({ Health }) => [Health.Text, Health.State]));
  const table = renderTable(
    [titles, ...shown.map((row) => [row.Name, row.Health.Text, ...cellsOf(row)])],
    (text, column) =>
      isColoured && column === 1 ? colouredLike(COLOURS[states.get(text) ?? "note"], text) : text,
  );
  const others = [...groupBy(all.slice(max), ({ Health }) => Health.Text)];
  const counts = others.map(([text, rows]) => `${rows.length} ${text}`).join(", ");
  return counts
    ? `${table}and ${all.length - max} more: ${printable(counts)}. See: ${rest}\n`
    : table;
}

function releaseText({ Release, ReleaseNote }: ProjectStatus, nowMs: number): string {
  if (!Release) return "-";
  const by = Release.Person && ` by ${Release.Person}`;
  const note = ReleaseNote ? ` (${ReleaseNote})` : "";
  return `#${Release.Number}${note}, ${ago(Release.At, nowMs).toLowerCase()}${by}`;
}

function addressesOf({ Sites, Ports }: ProjectStatus): readonly string[] {
  const urls = Sites.map(({ URL, State }) => (State === "ready" ? URL : `${URL} (${State})`));
  // Sites (URLs of the swarm's proxy) that are not served come first, so that a truncated list still shows them.
  const sorted = urls.toSorted((a, b) => Number(b.endsWith(")")) - Number(a.endsWith(")")));
  return [...sorted, ...Ports.map((port) => `port ${port}`)];
}

/** Drops the evidence of a note about the whole swarm, which mostly repeats what the table shows. */
function briefly(finding: Finding): Finding {
  const isLong = finding.Level === "note" && finding.Subject.Kind === "cluster";
  return isLong ? { ...finding, Evidence: "" } : finding;
}

function attentionText({ Attention, Unknown, Summary }: Status, max: number, style: Style): string {
  const more = Attention.length - max;
  return [
    findingsText(Attention.slice(0, max).map(briefly), [], style.isColoured, `\n${" ".repeat(9)}`),
    more > 0 ? `and ${more} more. See: swarm doctor\n` : "",
    unknownText(Unknown),
    `${Summary}.\n`,
  ].join("");
}

/** @param areProjectsKnown false if the services could not be read */
export function overviewText(status: Status, areProjectsKnown: boolean, style: Style): string {
  const { Projects, Services, TakenDown, Nodes, StateBackup } = status;
  const { nowMs } = style;
  const rest = (one: ProjectStatus): readonly string[] => [
    lastBackupText(one.Backup, nowMs),
    namesText(addressesOf(one), 2) || "-",
  ];
  const parts = [
    tableOf(
      Projects,
      [SHOWN_MAX.projects, "swarm stack ls"],
      ["PROJECT", "HEALTH", "RELEASE", "LAST BACKUP", "URL"],
      (one) => [releaseText(one, nowMs), ...rest(one)],
      style,
    ),
    TakenDown.length > 0 ? `${printable(takenDownText(TakenDown))}\n` : "",
    areProjectsKnown && [...Projects, ...Services, ...TakenDown].length === 0 ? FIRST_PROJECT : "",
    tableOf(
      Services,
      [SHOWN_MAX.services, "swarm service ls"],
      ["SERVICE", "HEALTH", "LAST BACKUP", "URL"],
      rest,
      style,
    ),
    tableOf(
      Nodes,
      [SHOWN_MAX.nodes, "swarm node ls"],
      ["NODE", "HEALTH", "ROLE"],
      ({ Role }) => [Role],
      style,
    ),
    StateBackup
      ? stateBackupLines(StateBackup, nowMs)
          .map((line) => `${printable(line)}\n`)
          .join("")
      : "",
    status.AreBackupsOff
      ? `The swarm's backups are switched off. To switch them on: ${BACKUPS_ON_COMMAND}\n`
      : "",
    attentionText(status, SHOWN_MAX.findings, style),
  ];
  return parts.filter(Boolean).join("\n");
}

/** The detailed status of one project, or of one service outside projects. `status` comes from `projectStatus`. */
export function projectText(status: Status, style: Style): string {
  const max = SHOWN_MAX.ofOneProject;
  const parts = [...status.Projects, ...status.Services].flatMap((one) => {
    const facts = [
      [status.Projects.length > 0 ? "Project:" : "Service:", one.Name],
      ["Health:", one.Health.Text],
      ["URLs:", namesText(addressesOf(one), max)],
      ["Release:", one.Release ? releaseText(one, style.nowMs) : ""],
      ["Last backup:", lastBackupText(one.Backup, style.nowMs)],
      ["Existing sets:", one.Backup.MayHaveEarlier ? "see swarm backup ls" : ""],
      [
        one.Backup.MayHaveEarlier ? "Maybe not saved:" : "Not saved:",
        namesText(one.Backup.Unsaved, max),
      ],
    ];
    const services = tableOf(
      one.Services,
      [max, "swarm service ls"],
      ["SERVICE", "HEALTH", "READY"],
      ({ Ready, Wanted }) => [Ready + Wanted > 0 ? `${Ready}/${Wanted}` : "-"],
      style,
    );
    return [renderTable(facts.filter(([, value]) => value !== "")), services];
  });
  return [...parts, attentionText(status, max, style)].join("\n");
}
