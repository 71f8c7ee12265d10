import { connectionFlags, type SwarmCommand } from "../../command.ts";
import { contextName } from "../../connection.ts";
import type { Context } from "../../context.ts";
import { findContext } from "../../contexts/every-context.ts";
import { contextObject, type ContextObject } from "../../render/context-rows.ts";
import { addInspectFlags, inspectEach, type InspectFlags } from "../../verbs/inspect.ts";

export function addContextInspect(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("inspect")
    .description("Display detailed information on one or more contexts (default: the current one)")
    .argument("[CONTEXT...]");
  addInspectFlags(command, false).action(async (given: readonly string[], flags: InspectFlags) => {
    const names = given.length === 0 ? [contextName(connectionFlags(command), context)] : given;
    const read = async (name: string): Promise<ContextObject> =>
      contextObject(name, findContext(name, context));
    await inspectEach(names, flags, { read }, context);
  });
}
