import { send } from "../../../client/api.ts";
import { copyLines, readNodeData, type NodeData } from "../../../client/calls/node-data.ts";
import { readRemovalEffects, type RemovalEffects } from "../../../client/calls/node-removal.ts";
import { failedPrecondition, messageOf } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import type { SwarmCommand } from "../../command.ts";
import { confirm } from "../../confirm.ts";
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
    const effects = await readRemovalEffects(api, name, data.copies).catch(unknownEffects);
    const print = (lines: readonly string[]): void => {
      for (const line of lines) context.err.write(`${printable(line)}\n`);
    };
    // Scripts are not asked: they have always removed a node at once.
    const asks = effects.startsEmpty && context.terminal.isInputTTY && !flags.force;
    if (asks) {
      print([`If node ${name} is removed:`, ...effects.lines, ...recoverFirst(name, data)]);
      if (!(await confirm(`Remove node ${name}?`, "--force", context)))
        throw failedPrecondition(`node ${name} was not removed`);
    }
    await send(api, "DELETE /nodes/:id", {
      id: name,
      query: { force: flags.force ? 1 : undefined },
    });
    context.out.write(`${name}\n`);
    print([...dataNotice(name, data), ...(asks ? [] : effects.lines)]);
  });
}

/** A failure to read them does not prevent the removal. */
function unknownEffects(error: unknown): RemovalEffects {
  const line = `It is not known which services start without their data: ${messageOf(error)}`;
  return { startsEmpty: false, outcomes: [], lines: [line] };
}

function recoverFirst(node: string, { copies }: NodeData): readonly string[] {
  const line = `To restore its volumes from their backups first: swarm backup recover ${shellWord(node)}`;
  return copies.some(({ IsProtected }) => IsProtected) ? [line] : [];
}

/** Lists the data that was removed from the swarm with the node. */
function dataNotice(node: string, { copies, failure }: NodeData): readonly string[] {
  if (failure !== "")
    return [`Local volumes of node ${node} stay on its disk. They could not be listed: ${failure}`];
  if (copies.length === 0) return [];
  const next = `Next: "swarm backup recover ${node}" restores them on other nodes from their backups. Keep the disk until you have checked the data.`;
  return [
    `These volumes stay on the disk of node ${node}, where the swarm cannot reach them:`,
    ...copyLines(copies).map((line) => `  ${line}`),
    ...(copies.some(({ IsProtected }) => IsProtected) ? [next] : []),
  ];
}
