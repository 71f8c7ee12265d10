import { readTask } from "../../../client/calls/tasks.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { addInspect } from "../../verbs/inspect.ts";
import { addTaskListFlags, listTasks, type TaskListFlags } from "../../verbs/list-tasks.ts";
import { addExec } from "../service/exec.ts";
import { addLogs } from "../service/logs.ts";
import { addTaskStats } from "./stats.ts";
import { addTaskTop } from "./top.ts";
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
