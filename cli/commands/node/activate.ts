import { setAvailability } from "../../../client/calls/availability.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { forEachName } from "../../verbs/each.ts";

/** `swarm node activate`: undoes `node drain` and `--availability pause`. */
export function addNodeActivate(command: SwarmCommand, context: Context): void {
  command
    .argument("NODE")
    .argument("[NODE...]")
    .action(async (first: string, rest: readonly string[]) => {
      const api = await apiOf(command, context);
      await forEachName([first, ...rest], context, async (name) => {
        await setAvailability(api, name, "active", context);
        context.out.write(`${name}\n`);
      });
    });
}
