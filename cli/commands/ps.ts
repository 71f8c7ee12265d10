import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addTaskListFlags, listTasks, type TaskListFlags } from "../verbs/list-tasks.ts";

/** `swarm ps`: the tasks of the swarm, or of some of its services. */
export function addPs(command: SwarmCommand, context: Context): void {
  command.argument("[SERVICE...]");
  addTaskListFlags(command).action(async (names: readonly string[], flags: TaskListFlags) => {
    await listTasks(names, flags, await apiOf(command, context), context);
  });
}
