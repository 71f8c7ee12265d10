import { readNode, writeNode } from "../../../client/calls/nodes.ts";
import { readModifyWrite } from "../../../client/calls/read-modify-write.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { actionOnEach } from "../../verbs/each.ts";
import { announceUpdate, yesFlag, type AnnounceFlags } from "./announce.ts";

export function addNodePromote(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("promote")
    .description("Promote one or more nodes to manager in the swarm");
  changeRole(
    command,
    context,
    "manager",
    (name) => `Node ${name} promoted to a manager in the swarm.`,
  );
}

/** Adds arguments and action to a command that gives nodes a role. `done` returns the message for a changed node. */
function changeRole(
  command: SwarmCommand,
  context: Context,
  role: "manager" | "worker",
  done: (name: string) => string,
): void {
  command.addOption(yesFlag());
  actionOnEach(command, "NODE", context, async (api, name, flags: AnnounceFlags) => {
    await announceUpdate(api, name, { role }, flags, context);
    const isChanged = await readModifyWrite(async () => {
      const node = await readNode(api, name);
      if (node.Spec.Role === role) return false;
      await writeNode(api, node, { ...node.Spec, Role: role });
      return true;
    }, context);
    context.out.write(`${isChanged ? done(name) : `Node ${name} is already a ${role}.`}\n`);
  });
}

export function addNodeDemote(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("demote")
    .description("Demote one or more nodes from manager in the swarm");
  changeRole(command, context, "worker", (name) => `Manager ${name} demoted in the swarm.`);
}
