import { merge } from "node-diff3";

const LABELS = { a: "your draft", b: "deployed" };

/** Begins lines that both sides of a merge have changed. */
export const CONFLICT_START = `<<<<<<< ${LABELS.a}`;

export const splitLines = (text: string): string[] => text.split(/\r?\n/);

/** `base` with the changes of both sides. Where they overlap or touch, both versions appear between markers, as in Git. */
export function mergeText(base: string, mine: string, theirs: string): string {
  const { result } = merge(splitLines(mine), splitLines(base), splitLines(theirs), {
    label: LABELS,
  });
  return result.join("\n");
}
