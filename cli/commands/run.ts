import { runExec, startRun } from "../../client/calls/exec.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { QuietExit } from "../exit.ts";
import { addCommandFlags, commandOf, type CommandFlags } from "../task-access/command-flags.ts";

/** `swarm run SERVICE COMMAND`. */
export function addRun(command: SwarmCommand, context: Context): void {
  command.argument("SERVICE");
  addCommandFlags(command).action(
    async (service: string, program: string, args: readonly string[], flags: CommandFlags) => {
      const { terminal, client, signal } = context;
      const run = commandOf([program, ...args], flags, context);
      const api = await apiOf(command, context);
      const socket = await startRun(api, { ...run, service }, terminal.size(), client);
      const code = await runExec(socket, run, terminal, signal);
      if (code !== 0) throw new QuietExit(code);
    },
  );
}
