import type { Option } from "commander";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import type { OutputOptions } from "../render/document.ts";
import { choiceFlag } from "./option.ts";

/** Flags that also choose an output format. */
const OTHER_FORMATS = ["format", "pretty", "quiet"];

export function listOutputFlag(): Option {
  const description =
    "Print the API's objects as 'json' or 'yaml', or the table with more columns ('wide')";
  return outputFlag(description, ["json", "yaml", "wide"]);
}

export function objectOutputFlag(): Option {
  return outputFlag("Print 'json' or 'yaml'", ["json", "yaml"]);
}

function outputFlag(description: string, choices: readonly string[]): Option {
  return choiceFlag("o,output", description, choices).conflicts(OTHER_FORMATS);
}

/**
 * Completes the flags of a command that has `-o` with what its output needs, see {@link OutputOptions}. Called
 * before each command runs.
 */
export async function prepareOutput(command: SwarmCommand, { out, env }: Context): Promise<void> {
  if (!command.options.some((option) => option.long === "--output")) return;
  const set = (options: OutputOptions): void => {
    for (const [name, value] of Object.entries(options)) command.setOptionValue(name, value);
  };
  if (out.isTTY && !env["NO_COLOR"]) set({ isColoured: true });
  if (command.opts<OutputOptions>().output !== "yaml") return;
  set({ toYaml: (await import("../render/yaml.ts")).toYaml });
}
