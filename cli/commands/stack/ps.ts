import { filtersQuery } from "../../../client/api.ts";
import type { Task } from "../../../lib/docker-api/types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { groupFilters } from "../../flags/list.ts";
import { readKnownStack } from "../../../client/stack/stack-objects.ts";
import { addTaskListFlags, printTasks, type TaskListFlags } from "../../verbs/list-tasks.ts";

/** `swarm stack ps`. */
export function addStackPs(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("ps")
    .description("List the tasks in the stack")
    .argument("STACK") as SwarmCommand;
  addTaskListFlags(command).action(async (name: string, flags: TaskListFlags) => {
    const api = await apiOf(command, context);
    const { services } = await readKnownStack(api, name);
    const filters = { ...groupFilters(flags.filter), service: services.map(({ ID }) => ID) };
    const query = { filters: filtersQuery(filters) };
    const tasks = await api.request<Task[]>({ method: "GET", path: "/tasks", query });
    await printTasks(api, tasks, flags, context);
  });
}
