import type { Command } from "../../client/calls/exec.ts";
import { invalid } from "../../lib/errors.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { boolFlag, fromEnvironment, listFlag, textFlag } from "../flags/option.ts";

export interface CommandFlags {
  readonly env?: readonly string[];
  readonly interactive?: boolean;
  readonly tty?: boolean;
  readonly user?: string;
  readonly workdir?: string;
}

/** Adds the command's words as the last arguments, and {@link CommandFlags}. `first` may make the words optional. */
export function addCommandFlags(
  command: SwarmCommand,
  first: "COMMAND" | "[COMMAND]" = "COMMAND",
): SwarmCommand {
  return command
    .argument(first)
    .argument("[ARG...]")
    .passThroughOptions()
    .addOptions(
      listFlag("e,env", "Set environment variables (KEY=value, or KEY to pass on your own value)"),
      boolFlag("i,interactive", "Pass standard input to the command"),
      boolFlag("t,tty", "Allocate a pseudo-TTY"),
      boolFlag("T,no-tty", "Allocate no pseudo-TTY, which is the default"),
      textFlag("u,user", "User to run as (<name|uid>[:<group|gid>])"),
      textFlag("w,workdir", "Working directory inside the task"),
    );
}

/** The command that the user means. Its words may begin with `--`. */
export function commandOf(
  given: readonly string[],
  flags: CommandFlags,
  { terminal, env }: Context,
): Command {
  const words = given[0] === "--" ? given.slice(1) : given;
  const { interactive: stdin = false, tty = false, user = "", workdir: dir = "" } = flags;
  if (words.length === 0) throw invalid("name the command to run");
  if (stdin && tty && !terminal.isInputTTY)
    throw invalid("the input is not a terminal: omit --tty");
  return { words, env: fromEnvironment(flags.env ?? [], { env }), user, dir, stdin, tty };
}
