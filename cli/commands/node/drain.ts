import { NS_PER_MS } from "../../../lib/units.ts";
import { realDeadline } from "../../../lib/deadline.ts";
import type { Node } from "../../../contract/api/types.ts";
import { invalid } from "../../../lib/errors.ts";
import { send, type Api } from "../../../client/api.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import { setAvailability } from "../../../client/calls/availability.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { moveAllData, type DataFlags } from "../../data/drain.ts";
import { forceStopFlag } from "../../flags/force-stop.ts";
import { boolFlag, durationFlag } from "../../flags/option.ts";
import { watchDrain } from "../../progress/drain.ts";
import { forEachName } from "../../verbs/each.ts";
import { announceUpdate, printLines, yesFlag } from "./announce.ts";

interface DrainFlags extends DataFlags {
  /** Nanoseconds. */
  readonly deadline?: number;
  readonly wait?: boolean;
  readonly withData?: boolean;
  readonly yes?: boolean;
}

export function addNodeDrain(command: SwarmCommand, context: Context): void {
  command
    .addOptions(
      durationFlag("deadline", "Maximum time to wait; the drain continues afterwards"),
      forceStopFlag(),
      boolFlag("leave-data", "With --with-data: drain although some data cannot be moved"),
      boolFlag("q,quiet", "Suppress progress output"),
      boolFlag("wait", "Wait until the nodes have no tasks left"),
      boolFlag("with-data", "First move the replicas that have local volumes, with their data"),
      yesFlag(),
    )
    .actionOnNames("NODE", (names, flags: DrainFlags) => runDrain(names, flags, command, context));
}

async function runDrain(
  names: readonly string[],
  flags: DrainFlags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const api = await apiOf(command, context);
  if (flags.withData && names.length > 1)
    throw invalid("--with-data drains one node at a time: name one");
  if (flags.leaveData && !flags.withData)
    throw invalid("--leave-data needs --with-data: without it, no data is moved");
  const nodes: Node[] = [];
  await forEachName(names, context, async (name) => {
    if (flags.withData) await moveAllData(api, name, flags, context);
    else await announceUpdate(api, name, { availability: "drain" }, flags, context);
    nodes.push(await setAvailability(api, name, "drain", context, flags.force));
    context.out.write(`${name}\n`);
  });
  const isQuiet = flags.quiet === true;
  if (flags.deadline !== undefined) {
    using limit = realDeadline(context.clock, flags.deadline / NS_PER_MS, context.signal);
    await watchDrain(api, nodes, { ...context, signal: limit.signal }, isQuiet);
  } else if (flags.wait) await watchDrain(api, nodes, context, isQuiet);
  else return;
  printLines(await waitLines(api, nodes), context);
}

/**
 * The replicas that wait for the drained nodes because their data is there. The forecast misses one that wrote its
 * first files only while it stopped.
 */
async function waitLines(api: Api, nodes: readonly Node[]): Promise<readonly string[]> {
  const services = await send(api, "GET /services", { query: { status: true } });
  return services.flatMap((service) =>
    (service.ServiceStatus?.Waits ?? [])
      .filter(({ NodeID }) => nodes.some(({ ID }) => ID === NodeID))
      .map(
        ({ Slot, Reason, Next }) =>
          `${serviceName(service)}.${Slot} waits for ${Reason}. Next: ${Next}`,
      ),
  );
}
