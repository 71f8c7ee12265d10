import { segment } from "../../../client/api.ts";
import { CLIENT_HEADER } from "../../../lib/docker-api/extensions.ts";
import { readTask } from "../../../client/calls/tasks.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { renderTable } from "../../render/table.ts";

/** `swarm task top TASK`. */
export function addTaskTop(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("top")
    .description("Display the processes of a running task")
    .argument("TASK");
  command.action(async (name: string) => {
    const api = await apiOf(command, context);
    const { ID } = await readTask(api, name);
    const { Titles, Processes } = await api.request<{
      readonly Titles: readonly string[];
      readonly Processes: readonly (readonly string[])[];
    }>({
      method: "GET",
      path: `/skep/v1/tasks/${segment(ID)}/top`,
      headers: { [CLIENT_HEADER]: context.client },
    });
    context.out.write(renderTable([Titles, ...Processes]));
  });
}
