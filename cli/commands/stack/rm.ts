import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { isInComposeMode } from "../../../client/stack/planner/mode.ts";
import { BACKUP_LABEL, sitesIn } from "../../../client/stack/planner/settings.ts";
import { removeStack } from "../../../client/stack/remove.ts";
import { listServices } from "../../../client/calls/services.ts";
import { stackFilters } from "../../../client/stack/stack-objects.ts";
import { localVolumes } from "../../../client/views/volumes.ts";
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
    await removeStack(stackWorkOf(api, context), name, detach === true);
    if (services.some(({ Spec }) => localVolumes(Spec).length > 0))
      context.err.write(`The volumes of stack ${name} stay. "swarm volume ls" lists them\n`);
    const saved = services.flatMap(({ Spec }) =>
      isInComposeMode(Spec) && Spec.Labels?.[BACKUP_LABEL] ? (Spec.Name ?? []) : [],
    );
    if (saved.length > 0)
      context.err.write(`Until the next swarm up, no backups are made of ${saved.join(", ")}\n`);
    const sites = services.flatMap(({ Spec }) => (isInComposeMode(Spec) ? sitesIn(Spec) : []));
    if (sites.length > 0)
      context.err.write(`Until the next swarm up, nothing is served at ${sites.join(", ")}\n`);
  });
}
