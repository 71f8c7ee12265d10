import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { textFlag } from "../flags/option.ts";
import { objectOutputFlag } from "../flags/output.ts";
import { documentText, type OutputOptions } from "../render/document.ts";
import { compileFormat } from "../render/format.ts";

/** Formats of commands that print one response as text. */
export interface AnswerFlags extends OutputOptions {
  readonly format?: string;
}

/** Adds {@link AnswerFlags}. `--format` has a short name if docker's command has one. */
export function addAnswerFlags(command: SwarmCommand, short?: "f"): SwarmCommand {
  const name = short === undefined ? "format" : `${short},format`;
  return command
    .addOption(textFlag(name, "'json', or a Go template for the output"))
    .addOption(objectOutputFlag());
}

/** Prints a response of the API: formatted by `toText`, as one line of JSON, or with a template. */
export function printAnswer<T>(
  answer: T,
  flags: AnswerFlags,
  toText: (answer: T) => string,
  { out }: Context,
): void {
  const { format } = flags;
  const document = documentText(answer, flags);
  if (document !== undefined) out.write(document);
  else if (!format) out.write(toText(answer));
  else if (format === "json") out.write(`${JSON.stringify(answer)}\n`);
  else out.write(`${compileFormat(format)(answer)}\n`);
}
