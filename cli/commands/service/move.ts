import { moveReplica } from "../../../client/calls/volumes.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { replicaNamed } from "../../data/replica-name.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";

interface MoveFlags {
  readonly overwrite?: boolean;
  readonly quiet?: boolean;
  readonly to?: string;
}

/** `swarm service move SERVICE[.SLOT]`. */
export function addServiceMove(command: SwarmCommand, context: Context): void {
  command
    .argument("SERVICE", "or SERVICE.SLOT for one of several replicas")
    .addOption(boolFlag("overwrite", "Replace the data of volumes that the other node has already"))
    .addOption(boolFlag("q,quiet", "Suppress progress output"))
    .addOption(
      textFlag("to", "Node to move it to (default: the one with the fewest tasks)", "node"),
    )
    .action(async (name: string, flags: MoveFlags) => {
      using work = dataWorkOf(await apiOf(command, context), context, flags);
      await moveReplica(work, replicaNamed(name), flags);
    });
}
