import { readTask } from "../../../client/calls/tasks.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { addInspect } from "../../verbs/inspect.ts";

export function addTaskInspect(parent: SwarmCommand, context: Context): void {
  addInspect(parent, context, "task", readTask);
}
