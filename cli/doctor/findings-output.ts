import type { Problem } from "../../contract/api/skep-types.ts";
import { printable } from "../render/printable.ts";
import { colouredState } from "../render/colours.ts";
import { QuietExit } from "../exit.ts";

/** Exit statuses for scripts; 0 means that no problem was found. */
const EXIT: Readonly<Record<Problem["Level"], number>> = {
  warning: 1,
  broken: 2,
  mended: 0,
  note: 0,
};

/** One line for each finding, unless `beforeNext` begins another, and one for what is fine. */
export function findingsText(
  findings: readonly Problem[],
  passed: readonly string[],
  isColoured = false,
  beforeNext = " ",
): string {
  const shown = (level: string): string => {
    const text = (level === "mended" ? "repaired" : level).padEnd("warning".length);
    return isColoured ? colouredState(text) : text;
  };
  const lines = findings.map(({ Level, Cause, Evidence, Next }) => {
    // Docker's own messages end with a full stop.
    const end = Evidence.endsWith(".") ? "" : ".";
    const advice = Next === "" ? "" : `${end}${beforeNext}Next: ${printable(Next)}`;
    return `${shown(Level)}  ${printable(Evidence ? `${Cause}: ${Evidence}` : Cause)}${advice}\n`;
  });
  return lines.join("") + (passed.length === 0 ? "" : `${shown("ok")}  ${passed.join(", ")}\n`);
}

/** One line for each thing that was not checked. */
export function unknownText(unknown: readonly string[]): string {
  return unknown.map((what) => `unknown  ${printable(what)}\n`).join("");
}

/** Ends the command with the status of the most severe finding, if there is one. */
export function exitBy(findings: readonly Pick<Problem, "Level">[]): void {
  const status = Math.max(0, ...findings.map(({ Level }) => EXIT[Level]));
  if (status > 0) throw new QuietExit(status);
}
