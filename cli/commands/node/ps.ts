import { readNode } from "../../../client/calls/nodes.ts";
import type { Task } from "../../../contract/api/types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { forEachName } from "../../verbs/each.ts";
import {
  addTaskListFlags,
  findTasks,
  printTasks,
  type TaskListFlags,
} from "../../verbs/list-tasks.ts";

export function addNodePs(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("ps")
    .description("List tasks running on one or more nodes, defaults to current node")
    .argument("[NODE...]");
  addTaskListFlags(command).action(async (names: readonly string[], flags: TaskListFlags) => {
    const api = await apiOf(command, context);
    const tasks: Task[] = [];
    try {
      await forEachName(names.length === 0 ? ["self"] : names, context, async (name) => {
        const node = await readNode(api, name);
        tasks.push(...(await findTasks(api, flags, { node: [node.ID] })));
      });
    } finally {
      if (tasks.length > 0 || !context.signal.aborted) await printTasks(api, tasks, flags, context);
    }
  });
}
