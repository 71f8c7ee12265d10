import { PORT_LABEL_PREFIX } from "../api/port-labels.ts";
import { nearest } from "../../lib/nearest.ts";
import type { OptionTable, SkepOption } from "./table.ts";

const ANY_PORT = "PORT/PROTOCOL";

export const isSkepLabel = (label: string): boolean => label.startsWith("skep.");

export function optionOf(table: OptionTable, label: string): SkepOption | undefined {
  return table[label.startsWith(PORT_LABEL_PREFIX) ? PORT_LABEL_PREFIX + ANY_PORT : label];
}

/** The error message for a `skep.` label that `table` lacks. Suggests the option with the nearest label or flag. */
export function unknownLabel(table: OptionTable, label: string): string {
  const spellings = new Map(Object.keys(table).map((known) => [known, known]));
  for (const [known, { flag }] of Object.entries(table))
    if (flag) spellings.set(`skep.${flag}`, known);
  const near = nearest(label.replace(/\d{1,5}\/[a-z]{3,4}$/, ANY_PORT), spellings.keys());
  const advice = near ? `did you mean ${spellings.get(near)}?` : "docs/api.md lists its labels";
  return `unknown label "${label}": the prefix skep. is reserved; ${advice}`;
}

/** Whether each container of a task has its own value of the option. */
export function isContainerOption(table: OptionTable, label: string): boolean {
  return /^task\.(container|runtime)\./.test(table[label]?.field ?? "");
}

type Labels = Readonly<Record<string, string>> | null | undefined;

/** The labels with `explicitRemoval` that `stored` has and `wanted` does not mention. */
export function omittedLabels(
  table: OptionTable,
  stored: Labels,
  wanted: Labels,
): readonly string[] {
  return Object.keys(stored ?? {}).filter(
    (label) => table[label]?.explicitRemoval && stored?.[label] && wanted?.[label] === undefined,
  );
}
