import { apiOf, UsageError, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { forEachName } from "../../verbs/each.ts";
import { send } from "../../../client/api.ts";

/** `swarm node evict`: stops waiting for unreachable nodes. */
export function addNodeEvict(command: SwarmCommand, context: Context): void {
  command
    .argument("[NODE...]")
    .addOption(boolFlag("held", "Mark the nodes as down that are held after a mass disconnection"))
    .action(async (names: readonly string[], { held = false }: { readonly held?: boolean }) => {
      if (held === names.length > 0) throw new UsageError(command, "name nodes, or give --held");
      const api = await apiOf(command, context);
      const evict = (Nodes: readonly string[]): Promise<{ readonly Nodes: readonly string[] }> =>
        send(api, "POST /skep/v1/nodes/evict", { body: { Nodes } });
      if (held) {
        const { Nodes } = await evict([]);
        if (Nodes.length === 0) context.err.write("No node is held.\n");
        for (const id of Nodes) context.out.write(`${id}\n`);
      }
      await forEachName(names, context, async (name) => {
        await evict([name]);
        context.out.write(`${name}\n`);
      });
    });
}
