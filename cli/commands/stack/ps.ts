import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { readKnownStack } from "../../../client/stack/stack-objects.ts";
import {
  addTaskListFlags,
  findTasks,
  printTasks,
  type TaskListFlags,
} from "../../verbs/list-tasks.ts";

export function addStackPs(parent: SwarmCommand, context: Context): void {
  const command = parent.command("ps").description("List the tasks in the stack").argument("STACK");
  addTaskListFlags(command).action(async (name: string, flags: TaskListFlags) => {
    const api = await apiOf(command, context);
    const { services } = await readKnownStack(api, name);
    const tasks = await findTasks(api, flags, { service: services.map(({ ID }) => ID) });
    await printTasks(api, tasks, flags, context);
  });
}
