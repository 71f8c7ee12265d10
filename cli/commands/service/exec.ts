import { SwarmError } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { QuietExit } from "../../exit.ts";
import { boolFlag, listFlag, textFlag } from "../../flags/option.ts";
import { choiceFlags, findTask, type ChoiceFlags } from "../../task-access/find-task.ts";
import { runExec, startExec, type TaskCommand } from "../../../client/calls/exec.ts";

interface ExecFlags extends ChoiceFlags {
  readonly env?: readonly string[];
  readonly interactive?: boolean;
  readonly tty?: boolean;
  readonly user?: string;
  readonly workdir?: string;
}

/** `swarm service exec SERVICE|TASK COMMAND` and `swarm task exec TASK COMMAND`. */
export function addExec(parent: SwarmCommand, context: Context, noun: "SERVICE|TASK" | "TASK") {
  const command = parent
    .command("exec")
    .description("Run a command in a running task, wherever it runs")
    .argument(noun)
    .argument("COMMAND")
    .argument("[ARG...]")
    .passThroughOptions();
  command
    .addOption(
      listFlag("e,env", "Set environment variables (KEY=value, or KEY to pass on your own value)"),
    )
    .addOption(boolFlag("i,interactive", "Pass standard input to the command"))
    .addOption(boolFlag("t,tty", "Allocate a pseudo-TTY"))
    .addOption(textFlag("u,user", "User to run as (<name|uid>[:<group|gid>])"))
    .addOption(textFlag("w,workdir", "Working directory inside the task"));
  if (noun !== "TASK") for (const flag of choiceFlags()) command.addOption(flag);
  command.action(
    async (name: string, program: string, args: readonly string[], flags: ExecFlags) => {
      const words = program === "--" ? args : [program, ...args];
      await exec(name, words, flags, command, context);
    },
  );
}

/**
 * `KEY` without a value takes the value from this process's environment, and is dropped when it is not set there.
 */
function environment(entries: readonly string[], env: Context["env"]): readonly string[] {
  return entries.flatMap((entry) => {
    if (entry.includes("=")) return [entry];
    const value = env[entry];
    return value === undefined ? [] : [`${entry}=${value}`];
  });
}

async function exec(
  name: string,
  words: readonly string[],
  flags: ExecFlags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const { terminal } = context;
  const stdin = flags.interactive ?? false;
  const tty = flags.tty ?? false;
  if (words.length === 0) throw new SwarmError("invalid", "name the command to run");
  if (stdin && tty && !terminal.isInputTTY)
    throw new SwarmError("invalid", "the input is not a terminal: omit --tty");
  const api = await apiOf(command, context);
  const task = await findTask(api, name, flags);
  const run: TaskCommand = {
    taskId: task.ID,
    words,
    env: environment(flags.env ?? [], context.env),
    user: flags.user ?? "",
    dir: flags.workdir ?? "",
    stdin,
    tty,
  };
  const socket = await startExec(api, run, terminal.size(), context.client);
  const code = await runExec(socket, run, terminal, context.signal);
  if (code !== 0) throw new QuietExit(code);
}
