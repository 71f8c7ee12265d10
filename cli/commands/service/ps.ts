import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { addTaskListFlags, listTasks, type TaskListFlags } from "../../verbs/list-tasks.ts";

export function addServicePs(parent: SwarmCommand, context: Context): void {
  const command = parent.command("ps").description("List the tasks of one or more services");
  addTaskListFlags(command).actionOnNames("SERVICE", async (names, flags: TaskListFlags) => {
    await listTasks(names, flags, await apiOf(command, context), context);
  });
}
