import { prepareRollback, rollbackPlan, rollBackStack } from "../../../client/stack/rollback.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { printable } from "../../render/printable.ts";
import { confirmEffects } from "../../stack/answers.ts";
import { isEmpty, planText } from "../../stack/plan-text.ts";
import { stackWorkOf } from "../../stack/stack-work.ts";
import { watchStack } from "../../stack/watch-stack.ts";

interface Flags {
  readonly detach?: boolean;
  readonly force?: boolean;
  readonly plan?: boolean;
  readonly yes?: boolean;
}

export function addStackRollback(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("rollback")
    .description("Return a stack to its previous deployment")
    .argument("STACK")
    .addOptions(
      boolFlag("d,detach", "Exit immediately instead of waiting for the services to run"),
      boolFlag("force", "Also undo later changes, stop jobs, or return to a failed release"),
      boolFlag("plan", "Show what would change, and change nothing"),
      boolFlag("y,yes", "Agree that data is left behind, or that backups or a site end"),
    );
  command.action(async (name: string, flags: Flags) => {
    const { out, err } = context;
    const api = await apiOf(command, context);
    const rollback = await prepareRollback(api, name, flags.force === true);
    const { previous, missing } = rollback;
    const plan = await rollbackPlan(api, rollback);
    if (previous.Skipped > 0)
      out.write(
        `This undoes the last ${previous.Skipped + 1} deployments, because those before the last had not succeeded.\n`,
      );
    out.write(
      isEmpty(plan) ? `No service of stack ${name} has to change.\n` : `${planText(plan)}\n`,
    );
    for (const [service, why] of missing)
      err.write(`${printable(`Service ${service} does not come back: ${why}`)}\n`);
    if (flags.plan) return out.write("Nothing was changed.\n");
    const isConfirmed = await confirmEffects(rollback.effects, flags, context);
    const deployed = await rollBackStack(stackWorkOf(api, context), rollback, isConfirmed);
    if (!flags.detach) await watchStack(api, deployed, context, { isRollback: true, stack: name });
    if (missing.size > 0)
      throw failedPrecondition(
        `stack ${name} was rolled back without ${[...missing.keys()].join(", ")}: deploy the earlier files again to create what is missing`,
      );
  });
}
