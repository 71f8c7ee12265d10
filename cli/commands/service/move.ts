import type { Api } from "../../../client/api.ts";
import type { Replica } from "../../../client/calls/inventory.ts";
import { planMove } from "../../../client/calls/move-plans.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { confirm } from "../../confirm.ts";
import { leftLines, runMove, type MoveOptions } from "../../data/move.ts";
import { replicaNamed } from "../../data/replica-name.ts";
import { forceStopFlag } from "../../flags/force-stop.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";

export function addServiceMove(command: SwarmCommand, context: Context): void {
  command
    .argument("SERVICE", "or SERVICE.SLOT for one of several replicas")
    .addOptions(
      forceStopFlag(),
      boolFlag("leave-data", "Go on although some of the replica's data cannot be copied"),
      boolFlag(
        "overwrite",
        "Replace other data in the target's volumes, and keep it under a new name",
      ),
      boolFlag("q,quiet", "Suppress progress output"),
      textFlag("to", "Node to move it to (default: the one with the fewest tasks)", "node"),
    )
    .action(async (name: string, flags: MoveOptions) => {
      const api = await apiOf(command, context);
      const replica = replicaNamed(name);
      const leaveData = flags.leaveData || (await askToLeaveData(api, replica, flags, context));
      await runMove(api, replica, { ...flags, leaveData }, context);
    });
}

/** On a terminal, shows the data that the move would leave behind. Returns true if the user accepts leaving some. */
async function askToLeaveData(
  api: Api,
  replica: Replica,
  { to }: MoveOptions,
  context: Context,
): Promise<boolean> {
  if (!context.terminal.isInputTTY) return false;
  const { Left } = await planMove(api, replica, to);
  if (Left.length === 0) return false;
  context.err.write(`This move leaves data behind:\n${leftLines(Left)}`);
  if (await confirm("Move without it?", "--leave-data", context)) return true;
  throw failedPrecondition("nothing was moved");
}
