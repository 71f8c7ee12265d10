import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";
import { changedLines, progressLines, redraw, type ProgressView } from "./render.ts";

export interface Display {
  show(view: ProgressView): void;
  /** Prints lines that stay; the progress continues below them. */
  print(lines: readonly string[]): void;
}

/**
 * On a terminal the lines are redrawn in place. Other outputs, and those that several services share, get one line
 * for each change.
 */
export function openDisplay({ out }: Context, label?: string): Display {
  const prefix = label === undefined ? "" : `${label}: `;
  let drawn: readonly string[] = [];
  let before: ProgressView | undefined;
  return {
    show(view) {
      if (out.isTTY && label === undefined) {
        const lines = progressLines(view, out.columns, out.rows);
        if (lines.join("\n") !== drawn.join("\n")) out.write(redraw(lines, drawn.length));
        drawn = lines;
      } else for (const line of changedLines(view, before)) out.write(`${prefix}${line}\n`);
      before = view;
    },
    print(lines) {
      out.write(`\n${lines.map(printable).join("\n")}\n\n`);
      drawn = [];
    },
  };
}
