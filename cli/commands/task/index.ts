import { send } from "../../../client/api.ts";
import { readTask } from "../../../client/calls/tasks.ts";
import { CLIENT_HEADER } from "../../../contract/api/extensions.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { textFlag } from "../../flags/option.ts";
import { renderTable } from "../../render/table.ts";
import { addInspect } from "../../verbs/inspect.ts";
import { addTaskListFlags, listTasks, type TaskListFlags } from "../../verbs/list-tasks.ts";
import { addExec } from "../service/exec.ts";
import { addLogs } from "../service/logs.ts";
import { addTaskStats } from "./stats.ts";
import { addTaskWhy, addTaskWhyNot } from "./why.ts";

/** `swarm task …`. Docker shows tasks only by service and by node. */
export function addTaskCommands(task: SwarmCommand, context: Context): void {
  addExec(task, context, "TASK");
  addInspect(task, context, "task", readTask);
  addLogs(task, context, "TASK");
  addTaskLs(task, context);
  addTaskStats(task, context);
  addTaskTop(task, context);
  addTaskWhy(task, context);
  addTaskWhyNot(task, context);
}

function addTaskLs(parent: SwarmCommand, context: Context): void {
  const command = parent.command("ls").alias("list").description("List the tasks of the swarm");
  addTaskListFlags(command).action(async (flags: TaskListFlags) => {
    await listTasks([], flags, await apiOf(command, context), context);
  });
}

function addTaskTop(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("top")
    .readOnly()
    .description("Display the processes of a running task")
    .argument("TASK")
    .addOption(textFlag("container", "Show this sidecar or init step (default main)"));
  command.action(async (name: string, { container }: { readonly container?: string }) => {
    const api = await apiOf(command, context);
    const { ID } = await readTask(api, name);
    const { Titles, Processes } = await send(api, "GET /skep/v1/tasks/:id/top", {
      id: ID,
      query: { container },
      headers: { [CLIENT_HEADER]: context.client },
    });
    context.out.write(renderTable([Titles, ...Processes]));
  });
}
