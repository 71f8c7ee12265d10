import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { addStackConfig, addStackDeploy, addStackDiff } from "./deploy.ts";
import { addStackInspect } from "./inspect.ts";
import { addStackLs } from "./ls.ts";
import { addStackCat, addStackLogs, addStackPs, addStackServices } from "./show.ts";
import { addStackRm } from "./rm.ts";
import { addStackRollback } from "./rollback.ts";

export function addStackCommands(stack: SwarmCommand, context: Context): void {
  addStackCat(stack, context);
  addStackConfig(stack, context);
  addStackDeploy(stack, context);
  addStackDiff(stack, context);
  addStackInspect(stack, context);
  addStackLogs(stack, context);
  addStackLs(stack, context);
  addStackPs(stack, context);
  addStackRm(stack, context);
  addStackRollback(stack, context);
  addStackServices(stack, context);
}
