import { stateRank } from "../../contract/views/lifecycle.ts";
import { printable } from "../render/printable.ts";

export const STEPS_TOTAL: number = stateRank("running") + 1;

export interface ProgressLine {
  /** `2/6` or a node's name. */
  readonly id: string;
  /** The state, or the reason why there is no progress. */
  readonly text: string;
  /** Completed steps out of {@link STEPS_TOTAL}; 0 draws no bar. */
  readonly step: number;
}

export interface ProgressView {
  readonly overall: string;
  readonly lines: readonly ProgressLine[];
  /** The message of a rollback. */
  readonly note: string | undefined;
  /**
   * What the update is doing or waits for, if it has steps, gates or unmet dependencies; or that the service is
   * stopped.
   */
  readonly release?: string | undefined;
  readonly verify: string | undefined;
}

const BAR_COLUMNS = 50;

/** Width of the longest state name, to align the bars. */
const STATE_COLUMNS = 10;

/** The lines around those with bars, and the one with the cursor. */
const OTHER_ROWS = 6;

/** Lines that have scrolled out of a terminal cannot be redrawn, so where they do not all fit, the finished ones go first. */
function fitting(lines: readonly ProgressLine[], rows: number): readonly ProgressLine[] {
  const room = Math.max(rows - OTHER_ROWS, 1);
  if (lines.length <= room) return lines;
  const isDone = ({ step }: ProgressLine): number => Number(step === STEPS_TOTAL);
  const shown = new Set(lines.toSorted((a, b) => isDone(a) - isDone(b)).slice(0, room));
  return lines.filter((line) => shown.has(line));
}

/** The lines of the view for a terminal of that size, none of them wider. */
export function progressLines(
  view: ProgressView,
  columns: number,
  rows: number = Infinity,
): readonly string[] {
  const shown = fitting(view.lines, rows);
  const hidden = view.lines.length - shown.length;
  const withBars = shown.filter(({ step }) => step > 0);
  const labelColumns = Math.max(...withBars.map((line) => labelOf(line).length));
  return [
    view.overall,
    ...shown.map((line) => barLine(line, labelColumns, columns)),
    ...(hidden > 0 ? [`and ${hidden} more`] : []),
    ...(view.note === undefined ? [] : [`rollback: ${view.note}`]),
    ...(view.release === undefined ? [] : [view.release]),
    ...(view.verify === undefined ? [] : [view.verify]),
  ].map((line) =>
    Array.from(printable(line))
      .slice(0, Math.max(columns - 1, 1))
      .join(""),
  );
}

const labelOf = ({ id, text }: ProgressLine): string =>
  `${id}: ${`${text} `.padEnd(STATE_COLUMNS)}`;

function barLine(line: ProgressLine, labelColumns: number, columns: number): string {
  const { step } = line;
  const label = labelOf(line).padEnd(labelColumns);
  const room = Math.min(BAR_COLUMNS, columns - label.length - 3);
  if (step === 0 || room < 10) return label.trimEnd();
  return label + bar(step / STEPS_TOTAL, room);
}

/** A bar with `room` characters between its brackets, filled to `share`, which is at most 1. */
export function bar(share: number, room: number): string {
  const filled = Math.max(Math.round(room * share), 1);
  return `[${"=".repeat(filled - 1)}>${" ".repeat(room - filled)}]`;
}

/** Redraws `lines` over the `drawn` lines above the cursor. */
export function redraw(lines: readonly string[], drawn: number): string {
  const up = drawn > 0 ? `\u001B[${drawn}A` : "";
  const body = lines.map((line) => `\u001B[2K${line}\n`).join("");
  const surplus = drawn > lines.length ? "\u001B[0J" : "";
  return `\r${up}${body}${surplus}`;
}

/** The lines that changed since the previous round, for output that is not a terminal. */
export function changedLines(
  view: ProgressView,
  before: ProgressView | undefined,
): readonly string[] {
  const had = new Map(before?.lines.map((line) => [line.id, line.text]));
  const changes: string[] = [];
  if (view.overall !== "" && view.overall !== before?.overall) changes.push(view.overall);
  for (const { id, text } of view.lines)
    if (text !== "" && text !== had.get(id)) changes.push(`${id}: ${text}`);
  if (view.note !== undefined && view.note !== before?.note) changes.push(`rollback: ${view.note}`);
  if (view.release !== undefined && view.release !== before?.release) changes.push(view.release);
  if (view.verify !== undefined && !sameVerify(view.verify, before?.verify))
    changes.push(view.verify);
  return changes.map(printable);
}

/** A countdown is one message, so only its first line is printed. */
function sameVerify(text: string, before: string | undefined): boolean {
  const shape = (line: string): string => line.replace(/\d+ seconds/, "");
  return before !== undefined && shape(text) === shape(before);
}
