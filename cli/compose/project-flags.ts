/** The flags that say which project a command means. */
import type { Command, Option } from "commander";
import type { SwarmCommand } from "../command.ts";
import { listFlag, textFlag } from "../flags/option.ts";
import type { StackSource } from "../stack/read-stack.ts";

interface Flags {
  readonly file?: readonly string[];
  readonly projectName?: string;
  readonly projectDirectory?: string;
  readonly profile?: readonly string[];
  readonly envFile?: readonly string[];
}

/** The files of a project. `name` is empty unless the user has given one. */
export type ProjectSource = StackSource & { readonly name: string };

function projectOptions(): readonly Option[] {
  return [
    listFlag("env-file", "Take variables from this file instead of .env", "strings"),
    listFlag("f,file", 'Path to a Compose file, or "-" to read from stdin', "strings"),
    listFlag("profile", "Include the services of a profile", "strings"),
    textFlag(
      "project-directory",
      "Folder that paths are relative to, by default that of the first file",
    ),
    textFlag("p,project-name", "Name of the stack, by default that of the folder"),
  ];
}

/**
 * Adds the flags to `swarm compose`, or to a short form such as `swarm up`, which has no place for them before its
 * name. Call it after adding the command's own flags.
 */
export function addProjectFlags(command: SwarmCommand): SwarmCommand {
  for (const option of projectOptions()) {
    const { short, long, flags } = option;
    if (command.options.some((own) => own.long === long)) continue;
    if (short && command.options.some((own) => own.short === short))
      Object.assign(option, { short: undefined, flags: flags.replace(`${short}, `, "") });
    command.addOption(option);
  }
  return command;
}

/** Reads the project's flags from `swarm compose`, or from a short form such as `swarm up` itself. */
export function projectSourceOf(command: Command): ProjectSource {
  const holder = command.parent?.name() === "compose" ? command.parent : command;
  const { file, projectName = "", projectDirectory, profile, envFile } = holder.opts<Flags>();
  return {
    name: projectName,
    composeFile: file,
    projectDirectory,
    profile,
    envFile,
    compose: true,
  };
}
