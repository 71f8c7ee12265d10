import { readNode } from "../../../client/calls/nodes.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { nodeText } from "../../render/node-text.ts";
import { addInspectFlags, inspectEach, type InspectFlags } from "../../verbs/inspect.ts";
import { addNodeLs } from "./ls.ts";
import { addNodeDemote, addNodePromote } from "./role.ts";
import { addNodePs } from "./ps.ts";
import { addNodeRm } from "./rm.ts";
import { addNodeUpdate } from "./update.ts";
import { addNodeWhatIf } from "./what-if.ts";

export function addNodeCommands(node: SwarmCommand, context: Context): void {
  node.later("activate", "Make nodes available for tasks again", async (command) => {
    (await import("./activate.ts")).addNodeActivate(command, context);
  });
  node.later("add", "Install Skep on machines over SSH, and join them", async (command) => {
    (await import("./add.ts")).addNodeAdd(command, context);
  });
  addNodeDemote(node, context);
  node.later("drain", "Move all tasks away from nodes", async (command) => {
    (await import("./drain.ts")).addNodeDrain(command, context);
  });
  node.later(
    "evict",
    "Replace the tasks of disconnected nodes without waiting",
    async (command) => {
      (await import("./evict.ts")).addNodeEvict(command, context);
    },
  );
  addNodeInspect(node, context);
  addNodeLs(node, context);
  addNodePromote(node, context);
  addNodePs(node, context);
  node.later("reboot", "Patch and reboot machines over SSH, one at a time", async (command) => {
    (await import("./reboot.ts")).addNodeReboot(command, context);
  });
  node.later("retire", "Move a node's data and tasks away, and remove it", async (command) => {
    (await import("./retire.ts")).addNodeRetire(command, context);
  });
  addNodeRm(node, context);
  addNodeUpdate(node, context);
  addNodeWhatIf(node, context);
}

function addNodeInspect(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("inspect")
    .description("Display detailed information on one or more nodes")
    .argument("self|NODE")
    .argument("[NODE...]");
  addInspectFlags(command, true).action(
    async (first: string, rest: readonly string[], flags: InspectFlags) => {
      const api = await apiOf(command, context);
      await inspectEach(
        [first, ...rest],
        flags,
        { read: (name) => readNode(api, name), pretty: nodeText },
        context,
      );
    },
  );
}
