import { send } from "../../client/api.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";

export function addMaintenanceCommands(proxy: SwarmCommand, context: Context): void {
  const maintenance = proxy
    .command("maintenance")
    .description("Show visitors a maintenance page instead of a site");
  const add = (verb: "on" | "off", description: string, result: string): void => {
    const command = maintenance.command(verb).description(description).argument("SITE-OR-SERVICE");
    command.action(async (Target: string) => {
      const body = { Target, On: verb === "on" };
      const api = await apiOf(proxy, context);
      const { Sites } = await send(api, "POST /skep/v1/sites/maintenance", { body });
      for (const site of Sites) context.out.write(`${site} ${result}\n`);
    });
  };
  add("off", "Pass requests to the service again", "is open again");
  add("on", "Answer with status 503, while the tasks keep running", "shows the maintenance page");
}
