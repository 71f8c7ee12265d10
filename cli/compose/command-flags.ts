/** What `compose exec` and `compose run` have in common. */
import type { Command } from "../../client/calls/exec.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { boolFlag, fromEnvironment, listFlag, textFlag } from "../flags/option.ts";
import type { CommandFlags } from "../task-access/command-flags.ts";

export interface ComposeCommandFlags extends CommandFlags {
  /** False after `--no-TTY`, as Compose used to spell it. */
  readonly TTY: boolean;
}

export function addComposeCommandFlags(command: SwarmCommand): SwarmCommand {
  return command
    .argument("[ARG...]")
    .passThroughOptions()
    .addOptions(
      listFlag("e,env", "Set environment variables (KEY=value, or KEY to pass on your own value)"),
      boolFlag("i,interactive", "Pass standard input to the command (default true)"),
      boolFlag("t,tty", "Allocate a pseudo-TTY if input and output are terminals (default true)"),
      boolFlag("T,no-tty", "Never allocate a pseudo-TTY"),
      boolFlag("no-TTY", "The same as --no-tty").hideHelp(),
      textFlag("u,user", "User to run as (<name|uid>[:<group|gid>])"),
      textFlag("w,workdir", "Working directory inside the task"),
    );
}

/** A TTY changes line ends and control characters, so there is none as soon as input or output is redirected. */
export function composeCommandOf(
  given: readonly string[],
  flags: ComposeCommandFlags,
  { terminal, out, env }: Context,
): Command {
  const { interactive: stdin = true, tty = true, user = "", workdir: dir = "" } = flags;
  return {
    words: given[0] === "--" ? given.slice(1) : given,
    env: fromEnvironment(flags.env ?? [], { env }),
    user,
    dir,
    stdin,
    tty: tty && flags.TTY && stdin && terminal.isInputTTY && out.isTTY,
  };
}
