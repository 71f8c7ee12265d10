import type { Manager, RecoveryPlan } from "../../contract/api/skep-types.ts";
import { ago } from "../../lib/ago.ts";
import { renderTable } from "./table.ts";

type NameOf = (nodeId: string) => string;

const HEAD = ["MANAGER", "TERM", "LAST ENTRY", "COMMITTED", "LAST CHANGE", "ANSWER"];

function rowOf(
  { NodeID, Addr, Report, Error: error }: Manager,
  name: string,
  now: number,
): string[] {
  if (!Report) return [name, "", "", "", "", `none from ${Addr}: ${error}`];
  const { Term, LastTerm, LastIndex, Commit, ChangedAt } = Report;
  const numbers = [Term, `${LastTerm}/${LastIndex}`, Commit].map(String);
  return [name || NodeID, ...numbers, ago(ChangedAt, now), `from ${Addr}`];
}

/** Joins names for a sentence: `a`, `a and b`, `a, b and c`. */
function listed(names: readonly string[]): string {
  return [names.slice(0, -1).join(", "), names.at(-1)].filter(Boolean).join(" and ");
}

/** Describes the state of each manager, what the recovery would do, and what may be lost. */
export function recoveryText(plan: RecoveryPlan, nameOf: NameOf, now: number): string {
  const { Managers, Needed, Best, MayLackChanges } = plan;
  const rows = Managers.map((manager) => rowOf(manager, nameOf(manager.NodeID), now));
  const table = renderTable([HEAD, ...rows]);
  const best = Managers.find(({ NodeID }) => NodeID === Best);
  if (!best) return table;
  const name = nameOf(best.NodeID);
  const [others, silent] = [true, false].map((answers) =>
    Managers.filter((one) => one !== best && (one.Report !== undefined) === answers).map((one) =>
      nameOf(one.NodeID),
    ),
  ) as [string[], string[]];
  const since = ago(best.Report?.ChangedAt, now).toLowerCase();
  const lines = [
    `The quorum is lost: ${Managers.length - silent.length} of ${Managers.length} managers answer, ${Needed} are needed. If enough of ` +
      `${listed(silent)} can be started again, do that instead: then nothing is lost.`,
    `${name} has the newest state. It would start a new cluster from it.`,
    MayLackChanges
      ? `Changes made after that, ${since} or later, may be lost: only managers that do not answer may have them.`
      : "Nothing is lost: the managers that do not answer are too few to have committed a change by themselves.",
  ];
  if (others.length > 0)
    lines.push(
      `${listed(others)} would set the old state aside and join the new cluster. Tasks keep running.`,
    );
  return `${table}\n${lines.map((line) => `- ${line}\n`).join("")}`;
}

/** Explains what to do with the managers that did not answer. */
export function unreachableText({ Managers }: RecoveryPlan, nameOf: NameOf): string {
  const silent = Managers.filter(({ Report }) => !Report).map(({ NodeID }) => nameOf(NodeID));
  const [first] = silent;
  if (first === undefined) return "";
  return (
    `\n${listed(silent)} did not answer. When started where the new cluster can be reached, each sets its old state aside and ` +
    "joins as a manager by itself. Do not start them where it cannot: a majority of them would continue the old swarm. " +
    `If one is gone for good, restore its volumes with "swarm backup recover", and then remove it:\n\n    swarm node demote ${first} && swarm node rm --force ${first}\n`
  );
}
