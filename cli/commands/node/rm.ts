import { send, type Api } from "../../../client/api.ts";
import {
  copyLines,
  isRecoverable,
  readNodeData,
  type NodeData,
} from "../../../client/calls/node-data.ts";
import { forecastChange } from "../../../client/calls/node-forecast.ts";
import { readNode } from "../../../client/calls/nodes.ts";
import { setsOnlyOn } from "../../../client/views/only-sets.ts";
import type { NodeLoss } from "../../../contract/api/skep-types.ts";
import type { Node } from "../../../contract/api/types.ts";
import { namesText } from "../../../lib/counted.ts";
import { hasReason, isSwarmError } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { actionOnEach } from "../../verbs/each.ts";
import { rmCommand } from "../../verbs/rm.ts";
import { announce, mayAsk, printLines, yesFlag } from "./announce.ts";

const ATTEMPTS_MAX = 5;

interface RmFlags {
  readonly force?: boolean;
  readonly yes?: boolean;
}

export function addNodeRm(parent: SwarmCommand, context: Context): void {
  const command = rmCommand(parent, "Remove one or more nodes from the swarm");
  command.addOptions(boolFlag("f,force", "Force remove a node from the swarm"), yesFlag());
  actionOnEach(command, "NODE", context, async (api, name, flags: RmFlags) => {
    const node = await readNode(api, name);
    // The managers refuse to remove a manager, or a ready node without --force. In those cases, skip the prompt, which
    // offers to move the node's data first.
    const isRemovable = !node.ManagerStatus && (flags.force || node.Status.State !== "ready");
    const agreed = isRemovable ? await announceRemoval(api, name, node, flags, context) : undefined;
    const data = await remove(api, name, flags, agreed);
    context.out.write(`${name}\n`);
    printLines(dataNotice(name, data), context);
  });
}

/**
 * Returns the data that has left the swarm with the node. The removal fails if that is not what the user has `agreed`
 * to lose. If nobody was asked, changed data is read again.
 */
async function remove(
  api: Api,
  name: string,
  { force }: RmFlags,
  agreed: NodeData | undefined,
): Promise<NodeData> {
  for (let attempt = 1; ; attempt++) {
    const data = agreed ?? (await readNodeData(api, name));
    const query = { force: force ? 1 : undefined, seen: data.fingerprint } as const;
    try {
      await send(api, "DELETE /nodes/:id", { id: name, query });
      return data;
    } catch (error) {
      if (agreed || attempt === ATTEMPTS_MAX || !hasReason(error, "changed-meanwhile")) throw error;
    }
  }
}

/** Returns the node's data at the time of the last forecast, if the user has been asked. */
async function announceRemoval(
  api: Api,
  name: string,
  { ID: id, Status }: Node,
  { force, yes }: RmFlags,
  context: Context,
): Promise<NodeData | undefined> {
  const isUp = Status.State === "ready";
  // Only a node that is up needs --force. For one that is down, the flag is the consent.
  const consent = { yes: yes || (force && !isUp) };
  let agreed: NodeData | undefined;
  const announcement = {
    node: name,
    participle: "removed",
    forecast: async (): Promise<NodeLoss> => {
      if (mayAsk(consent, context)) agreed = await readNodeData(api, name);
      return await forecastChange(api, id, { remove: true });
    },
    notes: [...(await removalNotes(api, name, isUp)), ...(await lostSetNotes(api, id, isUp))],
    needsConsent: () => true,
    isIrreversible: true,
    // Data cannot be moved off a removed node, so suggest `node retire`, which moves the data and then removes the
    // node.
    moveCommand: `use swarm node retire ${shellWord(name)} instead`,
  };
  await announce(api, announcement, consent, context);
  return agreed;
}

/** What a user has to know before the removal, apart from the forecast for services. */
async function removalNotes(api: Api, node: string, isUp: boolean): Promise<readonly string[]> {
  const { copies } = await readNodeData(api, node);
  const recover = `To restore its volumes from their backups: swarm backup recover ${shellWord(node)}`;
  return !isUp && copies.some(isRecoverable) ? [recover] : [];
}

/**
 * Warns of the backup sets (each is one backup of all volumes of a replica) that only this node stores. A failure to
 * list them does not prevent the removal.
 */
async function lostSetNotes(api: Api, nodeId: string, isUp: boolean): Promise<readonly string[]> {
  try {
    const [{ Backups: backups }, services, nodes] = await Promise.all([
      send(api, "GET /skep/v1/volume-backups"),
      send(api, "GET /services"),
      send(api, "GET /nodes"),
    ]);
    const sets = setsOnlyOn(nodeId, { backups, services, nodeIds: nodes.map(({ ID }) => ID) });
    if (sets.length === 0) return [];
    const next = isUp
      ? 'To keep one: "swarm backup ls", then "swarm backup save BACKUP FILE"'
      : "It may have older sets too. To make a new set: swarm backup create SERVICE";
    return [`The swarm loses the only copy of these backup sets: ${namesText(sets)}. ${next}`];
  } catch (error) {
    if (!isSwarmError(error) || error.code === "cancelled") throw error;
    return [`It is not known whether it has the only copy of a backup: ${error.message}`];
  }
}

/** Lists the data that was removed from the swarm with the node. */
function dataNotice(node: string, { copies, rejoinedAs, failure }: NodeData): readonly string[] {
  if (failure !== "")
    return [`Local volumes of node ${node} stay on its disk. They could not be listed: ${failure}`];
  const rejoined = rejoinedAs
    ? [
        `Its machine has joined again as node ${rejoinedAs}, where the replicas go on with their data.`,
      ]
    : [];
  if (copies.length === 0) return rejoined;
  const next = `Next: "swarm backup recover ${node}" restores them on other nodes from their backups. Keep the disk until you have checked the data.`;
  return [
    ...rejoined,
    `These volumes stay on the disk of node ${node}, where the swarm cannot reach them:`,
    ...copyLines(copies).map((line) => `  ${line}`),
    ...(copies.some(isRecoverable) ? [next] : []),
  ];
}
