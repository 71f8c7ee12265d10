import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { boolFlag } from "../flags/option.ts";
import { printable } from "../render/printable.ts";
import { send, type Api } from "../../client/api.ts";
import { forecastLoss } from "../../client/calls/node-forecast.ts";
import type { NodeLoss } from "../../contract/api/skep-types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { announce, yesFlag, type AnnounceFlags } from "./node/announce.ts";

async function readOwnLoss(
  api: Api,
  isForced: boolean,
): Promise<{ readonly node: string; readonly loss: NodeLoss } | undefined> {
  const { Name: node = "", Swarm } = await send(api, "GET /info");
  // A manager leaves only with --force.
  if (Swarm.LocalNodeState !== "active" || (Swarm.ControlAvailable && !isForced)) return undefined;
  return { node, loss: await forecastLoss(api, Swarm.NodeID) };
}

/** A node that gets no forecast is cut off or was removed, so leaving stops nothing that the swarm still counts on. */
async function announceLeave(
  api: Api,
  { force, yes }: AnnounceFlags,
  context: Context,
): Promise<void> {
  const own = await readOwnLoss(api, force === true).catch((error: unknown) => {
    if (context.signal.aborted || !isSwarmError(error)) throw error;
    return undefined;
  });
  if (!own) return;
  const announcement = {
    node: own.node,
    participle: "taken out of the swarm",
    forecast: () => Promise.resolve(own.loss),
    moveCommand: `use swarm node retire ${shellWord(own.node)} on a manager instead`,
    cannotMove: true,
  };
  await announce(api, announcement, { yes }, context);
}

export function addLeave(command: SwarmCommand, context: Context): void {
  command
    .addOption(boolFlag("f,force", "Leave even as a manager, ignoring warnings"))
    .addOption(yesFlag())
    .action(async (flags: AnnounceFlags) => {
      const api = await apiOf(command, context);
      await announceLeave(api, flags, context);
      const query = { force: flags.force ? 1 : undefined } as const;
      const reply = await send(api, "POST /swarm/leave", { query });
      context.out.write("Node left the swarm.\n");
      for (const warning of reply?.Warnings ?? []) context.err.write(`${printable(warning)}\n`);
    });
}
