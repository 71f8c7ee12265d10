import { wcswidth } from "simple-wcswidth";
import { printable } from "./printable.ts";

/** Minimum width of a column, as in docker's tables. */
const COLUMN_WIDTH_MIN = 10;

const COLUMN_GAP = 3;

/** Draws the text of a cell, without changing its width. `column` counts from 0. */
export type DrawCell = (text: string, column: number) => string;

/**
 * Formats rows of cells as a table without borders. The last cell of a row is not padded, and does not count for
 * the width of its column. `draw` adds colours below the first row.
 */
export function renderTable(
  texts: readonly (readonly string[])[],
  draw: DrawCell = (text) => text,
): string {
  const rows = texts.map((row) => row.map(printable));
  const widths: number[] = [];
  for (const row of rows)
    for (const [column, cell] of row.slice(0, -1).entries())
      widths[column] = Math.max(widths[column] ?? COLUMN_WIDTH_MIN, wcswidth(cell) + COLUMN_GAP);
  return rows
    .map((row, at) =>
      row
        .map((cell, column) => {
          const drawn = at === 0 ? cell : draw(cell, column);
          if (column === row.length - 1) return drawn;
          return drawn + " ".repeat((widths[column] ?? 0) - wcswidth(cell));
        })
        .join(""),
    )
    .map((line) => `${line}\n`)
    .join("");
}
