import { apiOf, UsageError, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { forEachName } from "../../verbs/each.ts";
import { send, type Api } from "../../../client/api.ts";
import { forecastLoss } from "../../../client/calls/node-forecast.ts";
import { readNode } from "../../../client/calls/nodes.ts";
import { evictionLines } from "../../../client/views/node-forecast.ts";
import { nodeName } from "../../../contract/views/swarm.ts";
import type { NodeLoss } from "../../../contract/api/skep-types.ts";
import { announce, yesFlag, type AnnounceFlags } from "./announce.ts";

/** Whether the eviction starts a replica without its data, or beside a writer on a machine that may only be cut off. */
function risksData({ Services }: NodeLoss): boolean {
  return Services.some(
    ({ NeedsEviction, Replicas = [] }) =>
      NeedsEviction || Replicas.some(({ Waits, MayWait }) => !Waits && !MayWait),
  );
}

async function announceEviction(
  api: Api,
  name: string,
  flags: AnnounceFlags,
  context: Context,
): Promise<void> {
  const node = await readNode(api, name);
  // The managers refuse to evict a node that is connected. A lost manager is still listed as ready just after a recovery.
  const isLost = node.Spec.Role === "manager" && node.ManagerStatus?.Reachability !== "reachable";
  if (node.Status.State === "ready" && !isLost) return;
  const forecast = (): Promise<NodeLoss> => forecastLoss(api, node.ID);
  const announcement = {
    node: nodeName(node),
    participle: "evicted",
    forecast,
    linesOf: evictionLines,
    needsConsent: risksData,
    isIrreversible: true,
  };
  await announce(api, announcement, flags, context);
}

/** `swarm node evict`: stops waiting for unreachable nodes. */
export function addNodeEvict(command: SwarmCommand, context: Context): void {
  command
    .argument("[NODE...]")
    .addOption(boolFlag("held", "Mark the nodes as down that are held after a mass disconnection"))
    .addOption(yesFlag())
    .action(
      async (names: readonly string[], flags: AnnounceFlags & { readonly held?: boolean }) => {
        const { held = false } = flags;
        if (held === names.length > 0) throw new UsageError(command, "name nodes, or give --held");
        const api = await apiOf(command, context);
        const evict = (Nodes: readonly string[]): Promise<{ readonly Nodes: readonly string[] }> =>
          send(api, "POST /skep/v1/nodes/evict", { body: { Nodes } });
        if (held) {
          const times = await send(api, "GET /skep/v1/nodes/times");
          for (const { ID } of times.filter(({ Held }) => Held))
            await announceEviction(api, ID, flags, context);
          const { Nodes } = await evict([]);
          if (Nodes.length === 0) context.err.write("No node is held.\n");
          for (const id of Nodes) context.out.write(`${id}\n`);
        }
        await forEachName(names, context, async (name) => {
          await announceEviction(api, name, flags, context);
          await evict([name]);
          context.out.write(`${name}\n`);
        });
      },
    );
}
