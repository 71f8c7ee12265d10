import { printable, printableLines } from "./printable.ts";

/** A line of output. Undefined lines are omitted. */
export type Line = string | undefined;

/** `label: value`; undefined without a value. */
export function field(label: string, value: string | number | undefined): Line {
  if (value === undefined || value === "") return undefined;
  return `${label}: ${printableLines(String(value))}`;
}

/** `title` above `lines`, which are indented by one space; nothing without lines. */
export function block(title: string, lines: readonly Line[]): readonly string[] {
  const shown = lines.filter((line) => line !== undefined);
  return shown.length === 0 ? [] : [`${title}:`, ...shown.map((line) => ` ${line}`)];
}

/** One line for each pair of a map, sorted by key. */
export function pairs(map: Readonly<Record<string, string>> | null | undefined): readonly string[] {
  return Object.entries(map ?? {})
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => printable(`${key}${value === "" ? "" : `=${value}`}`));
}
