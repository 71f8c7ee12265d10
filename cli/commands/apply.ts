import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { listFlag } from "../flags/option.ts";
import { applyStack, confirmation, type ApplyFlags } from "../stack/apply.ts";
import { detailedExitFlag, withDetailedExit } from "../stack/detailed-exit.ts";
import { openStack } from "../stack/open-stack.ts";
import type { StackSource } from "../stack/read-stack.ts";
import { addApplyFlags, addReadingFlags } from "./stack/deploy.ts";

interface Flags extends ApplyFlags, Pick<StackSource, "profile" | "allowPrivileged"> {
  readonly file?: readonly string[];
  readonly detailedExit?: boolean;
}

/** `swarm apply`: `stack deploy` that shows its plan and asks first. */
export function addApply(command: SwarmCommand, context: Context): void {
  command
    .argument("[STACK]")
    .addOptions(
      listFlag("f,file", 'Path to a Compose file, or "-" to read from stdin', "strings"),
      detailedExitFlag(),
    );
  addApplyFlags(addReadingFlags(command)).action(async (name: string | undefined, flags: Flags) => {
    const source = { ...flags, ...(flags.file && { composeFile: flags.file }) };
    const { api, stack } = await openStack(
      command,
      { ...source, name: name ?? "", building: "none" },
      context,
    );
    if (stack.builds?.length)
      context.err.write(
        "Note: apply builds no images. To release new code, run: swarm up --build\n",
      );
    await withDetailedExit(flags, context, () =>
      applyStack(api, stack, flags, context, confirmation(stack.name, flags, context)),
    );
  });
}
