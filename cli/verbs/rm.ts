import { send } from "../../client/api.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { actionOnEach } from "./each.ts";
import type { RouteKey } from "../../contract/routes/table.ts";

export interface Removable {
  /** Upper-case noun for the usage line, such as SERVICE. */
  readonly noun: string;
  readonly route: Extract<RouteKey, `DELETE ${string}/:id`>;
  readonly description: string;
}

export function rmCommand(parent: SwarmCommand, description: string): SwarmCommand {
  return parent.command("rm").alias("remove").description(description);
}

/** Adds `rm NAME…` for objects that are removed by a plain DELETE. */
export function addRm(parent: SwarmCommand, context: Context, what: Removable): void {
  const command = rmCommand(parent, what.description);
  actionOnEach(command, what.noun, context, async (api, name) => {
    await send(api, what.route, { id: name });
    context.out.write(`${name}\n`);
  });
}
