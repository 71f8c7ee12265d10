import { startExec } from "../../../client/calls/exec.ts";
import { hasReason, invalid, SwarmError } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import type { SwarmCommand } from "../../command.ts";
import {
  addComposeCommandFlags,
  composeCommandOf,
  type ComposeCommandFlags,
} from "../../compose/command-flags.ts";
import { openProject, serviceNamed } from "../../compose/project.ts";
import { replicaAt, wantedTasks } from "../../compose/running-tasks.ts";
import type { Context } from "../../context.ts";
import { uintFlag } from "../../flags/option.ts";
import { refusedFlags } from "../../flags/refused.ts";
import { attach } from "../../task-access/attach.ts";

interface Flags extends ComposeCommandFlags {
  readonly index?: number;
}

export function addComposeExec(command: SwarmCommand, context: Context): void {
  addComposeCommandFlags(command.argument("SERVICE").argument("COMMAND")).addOptions(
    uintFlag("index", "Choose the replica with this number (default: the first that runs)"),
    ...refusedFlags({
      "-d, --detach":
        "a command ends with its connection, so that the audit log has its end. Let a shell start it: sh -c 'COMMAND >/dev/null 2>&1 &'",
      "--privileged": "a command has the privileges of its service. Add cap_add to that",
    }),
  );
  command.action(async (key: string, first: string, rest: readonly string[], flags: Flags) => {
    const run = composeCommandOf([first, ...rest], flags, context);
    if (run.words.length === 0) throw invalid("name the command to run");
    const project = await openProject(command, context, [key]).catch((error: unknown) => {
      if (!hasReason(error, "no-compose-file")) throw error;
      const other = `For a service of the swarm, use swarm service exec ${shellWord(key)} COMMAND`;
      throw new SwarmError("not-found", `${error.message}. ${other}`, { cause: error });
    });
    const service = serviceNamed(project, key);
    const { ID: taskId } = replicaAt(
      await wantedTasks(project, service),
      service,
      flags.index ?? 0,
    );
    const inTask = { ...run, taskId, container: service.container };
    const socket = await startExec(project.api, inTask, context.terminal.size(), context.client);
    await attach(socket, run, context);
  });
}
