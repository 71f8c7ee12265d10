import { send } from "../../../client/api.ts";
import { copyLines, readNodeData, type NodeData } from "../../../client/calls/node-data.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { printable } from "../../render/printable.ts";
import { actionOnEach } from "../../verbs/each.ts";
import { rmCommand } from "../../verbs/rm.ts";

export function addNodeRm(parent: SwarmCommand, context: Context): void {
  const command = rmCommand(parent, "Remove one or more nodes from the swarm");
  command.addOption(boolFlag("f,force", "Force remove a node from the swarm"));
  actionOnEach(command, "NODE", context, async (api, name, flags: { force?: boolean }) => {
    const data = await readNodeData(api, name);
    await send(api, "DELETE /nodes/:id", {
      id: name,
      query: { force: flags.force ? 1 : undefined },
    });
    context.out.write(`${name}\n`);
    for (const line of dataNotice(name, data)) context.err.write(`${printable(line)}\n`);
  });
}

/** Lists the data that was removed from the swarm with the node. */
function dataNotice(node: string, { copies, failure }: NodeData): readonly string[] {
  if (failure !== "")
    return [`Local volumes of node ${node} stay on its disk. They could not be listed: ${failure}`];
  if (copies.length === 0) return [];
  const next = `Next: "swarm volume recover ${node}" restores them on other nodes from their backups. Keep the disk until you have checked the data.`;
  return [
    `These volumes stay on the disk of node ${node}, where the swarm cannot reach them:`,
    ...copyLines(copies).map((line) => `  ${line}`),
    ...(copies.some(({ IsProtected }) => IsProtected) ? [next] : []),
  ];
}
