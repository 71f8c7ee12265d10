import { BOOT_ID_FILE } from "../../../client/hosts/reboot-scripts.ts";
import { rebootNodes, type RebootForecast } from "../../../client/hosts/reboot.ts";
import type { Api } from "../../../client/api.ts";
import { forecastLoss } from "../../../client/calls/node-forecast.ts";
import { movableReplicas } from "../../../client/views/node-forecast.ts";
import { nodeName } from "../../../contract/views/swarm.ts";
import type { NodeLoss } from "../../../contract/api/skep-types.ts";
import { namesText } from "../../../lib/counted.ts";
import { failedPrecondition, invalid } from "../../../lib/errors.ts";
import { NS_PER_MS } from "../../../lib/units.ts";
import type { SwarmCommand } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { readText, type Context } from "../../context.ts";
import { boolFlag, durationFlag, textFlag } from "../../flags/option.ts";
import {
  addLoginFlags,
  hostWorkOf,
  nodeAccessOf,
  rememberLogins,
  swarmdOf,
  type LoginFlags,
} from "../../hosts.ts";
import { offerMove, yesFlag } from "./announce.ts";

const TIMEOUT_MINUTES = 15;

interface RebootFlags extends LoginFlags {
  readonly all?: boolean;
  readonly force?: boolean;
  readonly ifRequired?: boolean;
  readonly run?: string;
  readonly startOver?: boolean;
  /** Nanoseconds. */
  readonly timeout?: number;
  readonly yes?: boolean;
}

/** The services that are bound to their nodes, and have no replica left while one of the nodes reboots. */
function stoppedServices(forecasts: readonly RebootForecast[]): readonly string[] {
  const stopped = forecasts
    .flatMap(({ loss }) => loss.Services)
    .filter(
      ({ Untouched, Replicas, Volumes }) =>
        Untouched === 0 && (Replicas?.some(({ Stops }) => Stops) ?? Volumes !== undefined),
    );
  return [...new Set(stopped.map(({ Name }) => Name))];
}

/**
 * Asks for consent after the outages have been shown. It offers to move data only if a single node reboots: with
 * several, the data might go to the next one to reboot.
 */
async function askToReboot(
  api: Api,
  forecasts: readonly RebootForecast[],
  flags: RebootFlags,
  context: Context,
): Promise<void> {
  const stopped = stoppedServices(forecasts);
  // Without a terminal, only --all needs --yes: a user who names a node accepts its downtime, as with `swarm node
  // drain`.
  if (flags.all && !flags.yes && !context.terminal.isInputTTY && stopped.length > 0)
    throw failedPrecondition(
      `no node was rebooted, because services that are bound to their nodes would be down: ${namesText(stopped)}. To accept that, add --yes`,
    );
  const [only, other] = forecasts;
  if (!only || forecasts.every(({ outages }) => outages.length === 0)) return;
  if (!other && movableReplicas(only.loss).length > 0) {
    const forecast = (): Promise<NodeLoss> => forecastLoss(api, only.node.ID);
    const announcement = { node: nodeName(only.node), participle: "rebooted", forecast };
    return offerMove(api, announcement, only.loss, flags, context);
  }
  if (forecasts.some(({ loss }) => movableReplicas(loss).length > 0))
    context.err.write("To move a node's data first: swarm node drain --with-data NODE\n");
  if (flags.yes || !context.terminal.isInputTTY) return;
  if (!(await confirm("Go on?", "--yes", context)))
    throw failedPrecondition("no node was rebooted");
}

export function addNodeReboot(command: SwarmCommand, context: Context): void {
  const limit = `Maximum time for --run, and for a node to recover (default ${TIMEOUT_MINUTES}m)`;
  addLoginFlags(command.argument("[NODE...]"))
    .addOption(boolFlag("all", "Reboot all nodes"))
    .addOption(boolFlag("force", "Go on although a service falls below its skep.min-available"))
    .addOption(boolFlag("if-required", "Reboot only the machines whose updates require it"))
    .addOption(textFlag("run", "Shell command to run as root on each machine first", "command"))
    .addOption(boolFlag("start-over", "Forget an unfinished run, instead of continuing it"))
    .addOption(durationFlag("timeout", limit))
    .addOption(yesFlag())
    .action(async (names: readonly string[], flags: RebootFlags) => {
      if (Boolean(flags.all) === names.length > 0)
        throw invalid("either name the nodes to reboot, or use --all");
      // An unset variable in a script must not lead to reboots without the patches.
      if (flags.run?.trim() === "") throw invalid("--run needs a command");
      const { timeout = TIMEOUT_MINUTES * 60_000 * NS_PER_MS } = flags;
      if (timeout <= 0) throw invalid("--timeout must be more than 0");
      const api = await swarmdOf(command, context);
      context.out.write("Rebooting nodes\n");
      const rebooted = await rebootNodes(hostWorkOf(context), api, {
        ...(await nodeAccessOf(flags, api, context)),
        names,
        command: flags.run,
        ifRequired: flags.ifRequired ?? false,
        isForced: flags.force ?? false,
        startsOver: flags.startOver ?? false,
        timeoutMs: timeout / NS_PER_MS,
        onForecast: (forecasts) => askToReboot(api, forecasts, flags, context),
        // Only Linux has the file, and only Linux can be a node.
        ownBootId: (await readText(BOOT_ID_FILE, context).catch(() => "")).trim(),
      }).catch((error: unknown) => {
        if (context.signal.aborted)
          context.err.write("\nNo further node is rebooted. Repeat the command to continue.\n");
        throw error;
      });
      // Saving the SSH logins calls the API, so do it only if --ssh gave any: the machine that runs this command may be
      // rebooting by now.
      if (flags.ssh?.length) await rememberLogins(flags, api, context);
      context.out.write(`Nodes rebooted and back: ${rebooted}\n`);
    });
}
