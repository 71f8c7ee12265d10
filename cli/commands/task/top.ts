import { send } from "../../../client/api.ts";
import { CLIENT_HEADER } from "../../../contract/api/extensions.ts";
import { readTask } from "../../../client/calls/tasks.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { textFlag } from "../../flags/option.ts";
import { renderTable } from "../../render/table.ts";

export function addTaskTop(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("top")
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
