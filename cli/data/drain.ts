/** What `node drain` does about the data on a node. */
import { send, type Api } from "../../client/api.ts";
import { planDrain } from "../../client/calls/move-plans.ts";
import type { LeftData, MovesPlan } from "../../contract/api/data-types.ts";
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import type { Context } from "../context.ts";
import { leftLines, runMove } from "./move.ts";
import type { OwnRouteKey } from "../../contract/routes/table.ts";

export interface DataFlags {
  readonly force?: boolean;
  readonly leaveData?: boolean;
  readonly quiet?: boolean;
}

/** Throws unless the caller may change nodes, so that no data is moved for a change that is then refused. */
export async function mustChangeNodes(api: Api): Promise<void> {
  const caller = await send(api, "GET /skep/v1/whoami");
  if (!caller.Allowed.includes("POST /nodes/:id/update" satisfies OwnRouteKey))
    throw new SwarmError(
      "denied",
      "a change of a node requires the role admin, so nothing was moved. To move one replica: swarm service move",
    );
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
  await mustChangeNodes(api);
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
