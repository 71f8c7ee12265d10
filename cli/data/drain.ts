/** What `node drain` does about the data on a node. */
import { send, type Api } from "../../client/api.ts";
import { planDrain } from "../../client/calls/move-plans.ts";
import type { LeftData, MovesPlan } from "../../contract/api/data-types.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import type { Context } from "../context.ts";
import { leftLines, runMove } from "./move.ts";
import type { OwnRouteKey } from "../../contract/routes/table.ts";

export interface DataFlags {
  readonly force?: boolean;
  readonly leaveData?: boolean;
  readonly quiet?: boolean;
}

/** Lists the replicas that a drain without data separates from their volumes. The result does not affect the drain. */
export async function leftDataText(api: Api, node: string, context: Context): Promise<string> {
  const plan = await planDrain(api, node, false).catch((error: unknown) => {
    if (context.signal.aborted || !isSwarmError(error)) throw error;
    return undefined;
  });
  if (!plan?.Left.length) return "";
  const hasVolumes = plan.Left.some(({ Kind }) => !Kind.endsWith("-bind"));
  const forVolumes = hasVolumes ? "To move the volumes instead, use --with-data.\n" : "";
  const forDirectories = plan.Left.some(({ Kind }) => Kind.endsWith("-bind"))
    ? "Skep copies no directories. To move one, stop its service, copy the files, and run: swarm volume choose DIRECTORY --node NODE\n"
    : "";
  return `Data stays on ${node}:\n${leftLines(plan.Left)}${forVolumes}${forDirectories}To undo the drain: swarm node activate ${shellWord(node)}\n`;
}

/** What is on the node according to `plan`. */
function remaining({ Moves, Left }: MovesPlan): readonly LeftData[] {
  const unmoved = Moves.flatMap(({ Replicas, Volumes, LeavesData }) => {
    const Reason = LeavesData
      ? "other data would stay behind"
      : "it has arrived or changed during the drain, so run the command again";
    const { Service = "", Slot = 0 } = Replicas[0] ?? {};
    return Volumes.map((Name) => ({ Kind: "blocked", Name, Service, Slot, Reason }));
  });
  return [...Left, ...unmoved];
}

/**
 * Moves the node's replicas with data, one group after another. The first failure leaves the rest where they are.
 * Throws if data remains on the node, unless `leaveData` is set.
 */
export async function moveAllData(
  api: Api,
  node: string,
  flags: DataFlags,
  context: Context,
): Promise<void> {
  const caller = await send(api, "GET /skep/v1/whoami");
  if (!caller.Allowed.includes("POST /nodes/:id/update" satisfies OwnRouteKey))
    throw new SwarmError(
      "denied",
      "a drain requires the role admin, so nothing was moved. To move one replica: swarm service move",
    );
  const plan = await planDrain(api, node, true);
  let hasMoved = false;
  for (const { Replicas, LeavesData } of plan.Moves) {
    const [first] = Replicas;
    if (!first || (LeavesData && !flags.leaveData)) continue;
    const replica = { service: first.Service, slot: first.Slot };
    await runMove(api, replica, flags, context);
    hasMoved = true;
  }
  const left = remaining(hasMoved ? await planDrain(api, node, true) : plan);
  if (left.length === 0) return;
  context.err.write(`Data stays on ${node}:\n${leftLines(left)}`);
  if (flags.leaveData) return;
  throw failedPrecondition(
    `${node} was not drained. Move, back up or remove this data, or go on without it: ` +
      `swarm node drain --with-data --leave-data ${shellWord(node)}`,
  );
}
