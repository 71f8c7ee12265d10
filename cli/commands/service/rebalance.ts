import { failedPrecondition, invalid } from "../../../lib/errors.ts";
import { send, type Api } from "../../../client/api.ts";
import { readService } from "../../../client/calls/services.ts";
import type { TaskMove } from "../../../contract/api/skep-types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag, textFlag, uintFlag } from "../../flags/option.ts";
import { listOutputFlag } from "../../flags/output.ts";
import { watchMoves } from "../../progress/moves.ts";
import { renderListing, type ListOptions } from "../../render/listing.ts";
import { MOVE_LISTING, moveRows } from "../../render/move-rows.ts";

interface RebalanceFlags extends ListOptions {
  readonly detach?: boolean;
  readonly dryRun?: boolean;
  readonly maxMoves?: number;
}

export function addServiceRebalance(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("rebalance")
    .description("Move tasks to the nodes where they would be placed now")
    .argument("[SERVICE...]")
    .addOptions(
      boolFlag("d,detach", "Exit immediately instead of waiting for the moves"),
      boolFlag("dry-run", "Print the moves without making them"),
      textFlag("format", "'table', 'table TEMPLATE', 'json', or a Go template for each"),
      uintFlag(
        "max-moves",
        "Maximum number of tasks to move (default: all that would be placed better)",
      ),
      listOutputFlag(),
      boolFlag("q,quiet", "Only display task IDs; no progress"),
    );
  command.action(async (names: readonly string[], flags: RebalanceFlags) => {
    // To the API, 0 means no limit.
    if (flags.maxMoves === 0)
      throw invalid("--max-moves must be above 0: for no limit, leave it out");
    const api = await apiOf(command, context);
    const services: string[] = [];
    for (const name of names) services.push((await readService(api, name)).ID);
    const moves = await requestMoves(api, services, flags);
    if (flags.dryRun || flags.detach || moves.length === 0) print(moves, flags, context);
    else await follow(api, moves, flags, context);
  });
}

async function requestMoves(
  api: Api,
  services: readonly string[],
  flags: RebalanceFlags,
): Promise<readonly TaskMove[]> {
  const { dryRun = false, maxMoves = 0 } = flags;
  const body = { Services: services, MaxMoves: maxMoves, DryRun: dryRun };
  return (await send(api, "POST /skep/v1/services/rebalance", { body })).Moves;
}

const isPlain = ({ format, output, quiet }: RebalanceFlags): boolean =>
  !format && !output && !quiet;

function print(moves: readonly TaskMove[], flags: RebalanceFlags, context: Context): void {
  if (moves.length === 0 && isPlain(flags)) context.out.write("Nothing to move.\n");
  else context.out.write(renderListing(MOVE_LISTING, moveRows(moves), flags));
  if (flags.dryRun && isPlain(flags)) context.out.write("\nNothing was changed.\n");
}

async function follow(
  api: Api,
  moves: readonly TaskMove[],
  flags: RebalanceFlags,
  context: Context,
): Promise<void> {
  const ended = await watchMoves(api, moves, context, !isPlain(flags));
  if (!ended) return;
  const done = ended.filter(({ State }) => State === "done").length;
  if (!isPlain(flags)) print(ended, flags, context);
  else if (done > 0) context.out.write(`${done} of ${ended.length} tasks moved.\n`);
  if (done < ended.length)
    throw failedPrecondition(`${ended.length - done} of ${ended.length} tasks were not moved`);
}
