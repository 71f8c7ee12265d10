import { colouredState } from "../render/colours.ts";
import { QuietExit } from "../exit.ts";
import type { Finding } from "./check.ts";

/** Exit statuses for scripts; 0 means that no problem was found. */
const EXIT: Readonly<Record<Finding["level"], number>> = {
  warning: 1,
  broken: 2,
  mended: 0,
  note: 0,
};

/** One line for each finding, and one for what is fine. */
export function findingsText(
  findings: readonly Finding[],
  well: readonly string[],
  isColoured = false,
): string {
  const shown = (level: string): string => {
    const text = level.padEnd("warning".length);
    return isColoured ? colouredState(text) : text;
  };
  const lines = findings.map(({ level, cause, evidence, next }) => {
    // Docker's own messages end with a full stop.
    const end = evidence.endsWith(".") ? "" : ".";
    const advice = next === "" ? "" : `${end} Next: ${next}`;
    return `${shown(level)}  ${cause}: ${evidence}${advice}\n`;
  });
  return lines.join("") + (well.length === 0 ? "" : `${shown("ok")}  ${well.join(", ")}\n`);
}

/** Findings in the JSON output. */
export function findingsJson(findings: readonly Finding[]): readonly object[] {
  return findings.map(({ level, cause, evidence, next }) => ({
    Level: level,
    Cause: cause,
    Evidence: evidence,
    Next: next,
  }));
}

/** Ends the command with the status of the most severe finding, if there is one. */
export function exitBy(findings: readonly Finding[]): void {
  const status = Math.max(0, ...findings.map(({ level }) => EXIT[level]));
  if (status > 0) throw new QuietExit(status);
}
