import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { boolFlag, listFlag, textFlag } from "../flags/option.ts";
import type { ApplyFlags } from "../stack/apply.ts";
import type { StackSource } from "../stack/read-stack.ts";
import { addApplyFlags, deploy } from "./stack/deploy.ts";

interface Flags extends ApplyFlags, Pick<StackSource, "profile" | "envFile" | "build"> {
  readonly file?: readonly string[];
  readonly projectName?: string;
  readonly removeOrphans?: boolean;
  readonly wait?: boolean;
}

/** `swarm up`: `stack deploy --compose` with the flags of `docker compose up`. */
export function addUp(command: SwarmCommand, context: Context): void {
  command
    .addOption(boolFlag("build", "Build all images again, not only those that are missing"))
    .addOption(listFlag("env-file", "Take variables from this file instead of .env", "strings"))
    .addOption(listFlag("f,file", 'Path to a Compose file, or "-" to read from stdin', "strings"))
    .addOption(
      listFlag(
        "https",
        "Serve a service at a name, as SERVICE=NAME:PORT. The stack remembers this",
      ),
    )
    .addOption(listFlag("profile", "Include the services of a profile", "strings"))
    .addOption(textFlag("p,project-name", "Name of the stack, by default that of the folder"))
    .addOption(boolFlag("remove-orphans", "The same as --prune"))
    .addOption(boolFlag("wait", "Wait for the services to run, even with --detach"));
  addApplyFlags(command).action((flags: Flags) => {
    const { file: composeFile, projectName = "" } = flags;
    const detach = flags.detach && !flags.wait;
    const prune = flags.prune || flags.removeOrphans;
    return deploy(
      command,
      projectName,
      { ...flags, composeFile, compose: true, detach, prune },
      context,
    );
  });
}
