import type { Api } from "../../client/api.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { boolFlag, textFlag } from "../flags/option.ts";
import { objectOutputFlag } from "../flags/output.ts";
import { documentText, type OutputOptions } from "../render/document.ts";
import { compileFormat } from "../render/format.ts";
import { forEachName } from "./each.ts";

export interface InspectFlags extends OutputOptions {
  readonly format?: string;
  readonly pretty?: boolean;
}

export function addInspectFlags(command: SwarmCommand, hasPretty: boolean): SwarmCommand {
  command.addOption(textFlag("f,format", "'json', or a Go template for each object"));
  command.addOption(objectOutputFlag());
  if (hasPretty)
    command.addOption(
      boolFlag("pretty", "Print the information in a human friendly format").conflicts("format"),
    );
  return command;
}

/** Reads one kind of object, and formats it for `--pretty`. */
export interface Inspected<T> {
  readonly read: (name: string) => Promise<T>;
  readonly pretty?: (object: T) => string | Promise<string>;
}

/** Adds `inspect NAME…` for objects that the server has. */
export function addInspect<T>(
  parent: SwarmCommand,
  context: Context,
  kind: string,
  read: (api: Api, name: string) => Promise<T>,
  pretty?: (object: T, api: Api) => string | Promise<string>,
): void {
  const command = parent
    .command("inspect")
    .readOnly()
    .description(`Display detailed information on one or more ${kind}s`);
  addInspectFlags(command, pretty !== undefined);
  command.actionOnNames(kind.toUpperCase(), async (names, flags: InspectFlags) => {
    const api = await apiOf(command, context);
    const inspected: Inspected<T> = {
      read: (name) => read(api, name),
      pretty: pretty && ((object) => pretty(object, api)),
    };
    await inspectEach(names, flags, inspected, context);
  });
}

/** Prints the objects found: as a JSON array, with a template for each, or as text. */
export async function inspectEach<T>(
  names: readonly string[],
  flags: InspectFlags,
  { read, pretty: formatPretty }: Inspected<T>,
  context: Context,
): Promise<void> {
  const { format, pretty } = flags;
  const template = format === undefined || format === "json" ? undefined : compileFormat(format);
  const found: T[] = [];
  try {
    await forEachName(names, context, async (name) => {
      found.push(await read(name));
    });
  } finally {
    if (pretty && formatPretty)
      for (const object of found) context.out.write(`${await formatPretty(object)}\n`);
    else if (template) for (const object of found) context.out.write(`${template(object)}\n`);
    else if (format === "json") context.out.write(`${JSON.stringify(found)}\n`);
    else context.out.write(documentText(found, { output: "json", ...flags }) ?? "");
  }
}
