import { send, type Api } from "../../client/api.ts";
import type { TaskMove, Moves } from "../../contract/api/skep-types.ts";
import type { Context } from "../context.ts";
import { moveName } from "../render/move-rows.ts";
import { polls } from "../../client/progress/poll.ts";
import { workOf } from "../work.ts";

const isOver = ({ State }: TaskMove): boolean => State === "done" || State === "given-up";

function line(move: TaskMove): string {
  const reason = move.Reason === "" ? "" : ` (${move.Reason})`;
  return `${moveName(move)}: ${move.FromHostname} -> ${move.ToHostname}: ${move.State}${reason}\n`;
}

/**
 * Follows `moves` until each is done or given up, and prints every change unless `isQuiet`.
 * @returns the moves in their final state; undefined after Ctrl-C, which prints a note that the moves continue
 */
export async function watchMoves(
  api: Api,
  moves: readonly TaskMove[],
  context: Context,
  isQuiet: boolean,
): Promise<readonly TaskMove[] | undefined> {
  const services = [...new Set(moves.map(({ ServiceID }) => ServiceID))];
  const read = (): Promise<Moves> => send(api, "GET /skep/v1/moves", { query: { services } });
  let printed: ReadonlyMap<string, string> = new Map();
  try {
    for await (const { Moves: seen } of polls(read, workOf(api, context))) {
      const latest = moves.map((move) => latestOf(move, seen));
      if (!isQuiet) printed = printChanges(latest, printed, context);
      if (latest.every(isOver)) return latest;
    }
  } catch (error) {
    if (!context.signal.aborted) throw error;
    context.err.write('\nThe moves continue in the background. "swarm service ps" shows them.\n');
  }
  return undefined;
}

/** Prints the lines that differ from `printed`. @returns every move's line, by its task */
function printChanges(
  moves: readonly TaskMove[],
  printed: ReadonlyMap<string, string>,
  { out }: Context,
): ReadonlyMap<string, string> {
  const lines = new Map(moves.map((move) => [move.TaskID, line(move)]));
  for (const [id, text] of lines) if (printed.get(id) !== text) out.write(text);
  return lines;
}

/** The current state of the move. A move that is no longer listed has ended. */
function latestOf(move: TaskMove, seen: readonly TaskMove[]): TaskMove {
  const now = seen.find((each) => each.TaskID === move.TaskID);
  if (!now) return { ...move, State: "given-up", Reason: "the task is gone" };
  // A node that no longer exists is named as in the first response.
  return { ...now, FromHostname: now.FromHostname || move.FromHostname };
}
