import { setAvailability } from "../../../client/calls/availability.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { actionOnEach } from "../../verbs/each.ts";

/** `swarm node activate`: undoes `node drain` and `--availability pause`. */
export function addNodeActivate(command: SwarmCommand, context: Context): void {
  actionOnEach(command, "NODE", context, async (api, name) => {
    await setAvailability(api, name, "active", context);
    context.out.write(`${name}\n`);
  });
}
