import { startExec } from "../../../client/calls/exec.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { textFlag } from "../../flags/option.ts";
import { attach, warnOfDroppedInput } from "../../task-access/attach.ts";
import { addCommandFlags, commandOf, type CommandFlags } from "../../task-access/command-flags.ts";
import { choiceFlags, findTask, type ChoiceFlags } from "../../task-access/find-task.ts";

export function addExec(parent: SwarmCommand, context: Context, noun: "SERVICE|TASK" | "TASK") {
  const command = parent
    .command("exec")
    .description("Run a command in a running task, wherever it runs")
    .argument(noun);
  addCommandFlags(command);
  command.addOption(textFlag("container", "Run it in this sidecar or init step (default main)"));
  if (noun !== "TASK") for (const flag of choiceFlags()) command.addOption(flag);
  command.action(
    async (
      name: string,
      program: string,
      args: readonly string[],
      flags: CommandFlags & ChoiceFlags & { readonly container?: string },
    ) => {
      const { terminal, client } = context;
      const run = commandOf([program, ...args], flags, context);
      const api = await apiOf(command, context);
      const { ID: taskId } = await findTask(api, name, flags);
      const inTask = { ...run, taskId, container: flags.container };
      const socket = await startExec(api, inTask, terminal.size(), client);
      try {
        await attach(socket, run, context);
      } finally {
        await warnOfDroppedInput(flags, context);
      }
    },
  );
}
