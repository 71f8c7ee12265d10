import { send } from "../../../client/api.ts";
import { mustPlanStacks } from "../../../client/stack/deploy.ts";
import { returnText } from "../../../contract/views/rollback-target.ts";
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

const ROUTE = "POST /skep/v1/stacks/:name/rollback";

export function addStackRollback(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("rollback")
    .description("Return a stack to the release that last served well")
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
    await mustPlanStacks(api);
    const Force = flags.force;
    const plan = await send(api, ROUTE, { name, body: { Force } });
    out.write(
      isEmpty(plan)
        ? `No service of stack ${name} has to change.\n`
        : `${printable(returnText(plan))}\n${planText(plan)}\n`,
    );
    // Each entry is `SERVICE: REASON`.
    for (const entry of plan.Missing)
      err.write(`Service ${printable(entry.replace(":", " does not come back:"))}\n`);
    if (flags.plan) return out.write("Nothing was changed.\n");
    const Unattended = !(await confirmEffects(
      plan.Effects.some(({ Weight }) => Weight === "risky"),
      flags,
      context,
    ));
    const body = { Planned: plan.ID, Force, Unattended };
    const { Deployed = [], Steps = [], Warnings } = await send(api, ROUTE, { name, body });
    const { onStep, onWarning } = stackWorkOf(api, context);
    for (const warning of Warnings) onWarning(warning);
    for (const step of Steps) onStep(step);
    if (!flags.detach) await watchStack(api, Deployed, context, { isRollback: true, stack: name });
    const missing = plan.Missing.map((entry) => entry.split(":")[0]);
    if (missing.length > 0)
      throw failedPrecondition(
        `stack ${name} was rolled back without ${missing.join(", ")}: deploy the earlier files again to create what is missing`,
      );
  });
}
