import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { applyStack } from "../../stack/apply.ts";
import { openStack } from "../../stack/open-stack.ts";
import type { StackSource } from "../../stack/read-stack.ts";
import { addSourceFlags } from "./deploy.ts";

export function addStackDiff(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("diff")
    .description("Show what deploying a stack would change")
    .argument("[STACK]");
  addSourceFlags(command).action(async (name: string | undefined, flags: StackSource) => {
    const { api, stack } = await openStack(
      command,
      { ...flags, name: name ?? "", building: "none" },
      context,
    );
    await applyStack(api, stack, { ...flags, plan: true, resolveImage: "changed" }, context);
  });
}
