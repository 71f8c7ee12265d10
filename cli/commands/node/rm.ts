import { segment } from "../../../client/api.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { forEachName } from "../../verbs/each.ts";

/** `swarm node rm`. */
export function addNodeRm(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("rm")
    .alias("remove")
    .description("Remove one or more nodes from the swarm")
    .argument("NODE")
    .argument("[NODE...]");
  command
    .addOption(boolFlag("f,force", "Force remove a node from the swarm"))
    .action(async (first: string, rest: readonly string[], flags: { readonly force?: boolean }) => {
      const api = await apiOf(command, context);
      await forEachName([first, ...rest], context, async (name) => {
        await api.request({
          method: "DELETE",
          path: `/nodes/${segment(name)}`,
          query: { force: flags.force ? 1 : undefined },
        });
        context.out.write(`${name}\n`);
      });
    });
}
