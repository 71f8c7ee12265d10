import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { removeInOrder } from "../../../client/stack/intents.ts";
import { listServices } from "../../../client/calls/services.ts";
import { stackFilters } from "../../../client/stack/stack-objects.ts";
import { noteRemoval } from "../../stack/note-removal.ts";
import { stackWorkOf } from "../../stack/stack-work.ts";
import { actionOnEach } from "../../verbs/each.ts";
import { rmCommand } from "../../verbs/rm.ts";

export function addStackRm(parent: SwarmCommand, context: Context): void {
  const command = rmCommand(parent, "Remove one or more stacks").alias("down");
  command.addOption(
    boolFlag("d,detach", "Do not wait for services to stop before removing their dependencies"),
  );
  actionOnEach(command, "STACK", context, async (api, name, { detach }: { detach?: boolean }) => {
    const services = await listServices(api, stackFilters(name), false);
    await removeInOrder(stackWorkOf(api, context), { Stack: name, Immediately: detach });
    noteRemoval(name, services, { hasVolumes: true }, context);
  });
}
