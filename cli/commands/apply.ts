import { isRetryable, isSwarmError, messageOf } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { QuietExit } from "../exit.ts";
import { boolFlag, listFlag } from "../flags/option.ts";
import { applyStack, type ApplyFlags, type Confirm } from "../stack/apply.ts";
import { planText } from "../stack/plan-text.ts";
import { readStack, type StackSource } from "../stack/read-stack.ts";
import { addApplyFlags, addReadingFlags } from "./stack/deploy.ts";

/** `EX_TEMPFAIL` of sysexits.h. */
const EXIT_TRY_AGAIN = 75;

interface Flags extends ApplyFlags, Pick<StackSource, "profile" | "allowPrivileged"> {
  readonly file?: readonly string[];
  readonly yes?: boolean;
  readonly detailedExit?: boolean;
}

/** `swarm apply`: `stack deploy` that shows its plan and asks first. */
export function addApply(command: SwarmCommand, context: Context): void {
  command
    .argument("[STACK]")
    .addOption(listFlag("f,file", 'Path to a Compose file, or "-" to read from stdin', "strings"))
    .addOption(
      boolFlag("detailed-exit", "Exit with 75 if the swarm is unavailable or the token has ended"),
    )
    .addOption(boolFlag("y,yes", "Do not ask for confirmation"));
  addApplyFlags(addReadingFlags(command)).action(async (name: string | undefined, flags: Flags) => {
    const source = { ...flags, ...(flags.file && { composeFile: flags.file }) };
    const stack = await readStack(name ?? "", source, context);
    const api = await apiOf(command, context);
    try {
      await applyStack(api, stack, flags, context, confirmation(stack.name, flags, context));
    } catch (error) {
      const mayPassLater =
        isRetryable(error) || isSwarmError(error, "unauthenticated", "out-of-sequence");
      if (!flags.detailedExit || !mayPassLater) throw error;
      context.err.write(`swarm: ${messageOf(error)}\n`);
      throw new QuietExit(EXIT_TRY_AGAIN);
    }
  });
}

/** Shows the plan, and asks for confirmation unless a flag gave it. */
function confirmation(stack: string, { yes }: Flags, context: Context): Confirm {
  return async (plan) => {
    context.out.write(`${planText(plan)}\n`);
    if (yes) return true;
    const flags = `--yes, or --planned ${plan.ID} for this plan only`;
    return confirm(`Apply this to stack ${stack}?`, flags, context);
  };
}
