import type { Option } from "commander";
import type { SwarmCommand } from "../command.ts";
import type { ListOptions } from "../render/listing.ts";
import { boolFlag, textFlag, repeatedFlag } from "./option.ts";
import { listOutputFlag } from "./output.ts";

export interface ListFlags extends ListOptions {
  readonly filter?: Filters;
}

export function addListFlags(command: SwarmCommand, quiet = "Only display IDs"): SwarmCommand {
  return addFormatFlags(command.addOption(filterFlag()), quiet);
}

export function addFormatFlags(command: SwarmCommand, quiet: string): SwarmCommand {
  return command.addOptions(
    textFlag("format", "'table', 'table TEMPLATE', 'json', or a Go template for each row"),
    listOutputFlag(),
    boolFlag("q,quiet", quiet),
  );
}

/** `--filter key=value` pairs as collected from the command line. */
export type Filters = readonly (readonly [string, string])[];

export function filterFlag(): Option {
  return repeatedFlag("f,filter", "filter", "Filter output based on conditions provided", pair);
}

function pair(text: string): readonly [string, string] {
  const at = text.indexOf("=");
  if (at < 1) throw new Error("use key=value");
  return [text.slice(0, at).trim().toLowerCase(), text.slice(at + 1).trim()];
}

/** Groups filters by key, as the API's `filters` parameter needs them. */
export function groupFilters(filters: Filters = []): Record<string, string[]> {
  const grouped: Record<string, string[]> = {};
  for (const [key, value] of filters) (grouped[key] ??= []).push(value);
  return grouped;
}
