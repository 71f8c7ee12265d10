import { NS_PER_MS } from "../../../lib/units.ts";
import { deadline } from "../../../lib/deadline.ts";
import type { Node } from "../../../lib/docker-api/types.ts";
import { SwarmError } from "../../../lib/errors.ts";
import type { Api } from "../../../client/api.ts";
import { setAvailability } from "../../../client/calls/availability.ts";
import { listVolumes, replicasUsing } from "../../../client/calls/inventory.ts";
import { moveReplica } from "../../../client/calls/volumes.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { boolFlag, durationFlag } from "../../flags/option.ts";
import { watchDrain } from "../../progress/drain.ts";
import { forEachName } from "../../verbs/each.ts";

interface DrainFlags {
  /** Nanoseconds. */
  readonly deadline?: number;
  readonly quiet?: boolean;
  readonly wait?: boolean;
  readonly withData?: boolean;
}

/** `swarm node drain`. */
export function addNodeDrain(command: SwarmCommand, context: Context): void {
  command
    .argument("NODE")
    .argument("[NODE...]")
    .addOption(durationFlag("deadline", "Maximum time to wait; the drain continues afterwards"))
    .addOption(boolFlag("q,quiet", "Suppress progress output"))
    .addOption(boolFlag("wait", "Wait until the nodes have no tasks left"))
    .addOption(
      boolFlag("with-data", "First move the replicas that have local volumes, with their data"),
    )
    .action((first: string, rest: readonly string[], flags: DrainFlags) =>
      runDrain([first, ...rest], flags, command, context),
    );
}

/** Moves the node's replicas with data one after another. The first failure leaves the rest where they are. */
async function moveData(
  api: Api,
  node: string,
  flags: DrainFlags,
  context: Context,
): Promise<void> {
  const { Volumes, Unasked } = await listVolumes(api, { node, size: false });
  if (Unasked[0]) throw new SwarmError("unavailable", Unasked[0].Reason);
  using work = dataWorkOf(api, context, flags);
  for (const replica of await replicasUsing(api, Volumes)) await moveReplica(work, replica, {});
}

async function runDrain(
  names: readonly string[],
  flags: DrainFlags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const api = await apiOf(command, context);
  if (flags.withData && names.length > 1)
    throw new SwarmError("invalid", "--with-data drains one node at a time: name one");
  const nodes: Node[] = [];
  await forEachName(names, context, async (name) => {
    if (flags.withData) await moveData(api, name, flags, context);
    nodes.push(await setAvailability(api, name, "drain", context));
    context.out.write(`${name}\n`);
  });
  const isQuiet = flags.quiet === true;
  if (flags.deadline === undefined) {
    if (flags.wait) await watchDrain(api, nodes, context, isQuiet);
    return;
  }
  using limit = deadline(context.clock, flags.deadline / NS_PER_MS, context.signal);
  await watchDrain(api, nodes, { ...context, signal: limit.signal }, isQuiet);
}
