import { NS_PER_MS } from "../../../lib/units.ts";
import { deadline } from "../../../lib/deadline.ts";
import { SwarmError } from "../../../lib/errors.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import type { Api } from "../../../client/api.ts";
import { readService, revisionsIfKept } from "../../../client/calls/services.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { QuietExit } from "../../exit.ts";
import { boolFlag, durationFlag } from "../../flags/option.ts";
import { awaitService, EXIT_UNPLACEABLE, Unplaceable } from "../../progress/watch.ts";
import { PLACEMENT_PATIENCE_MS } from "../../../client/progress/trouble.ts";
import { forAllNames } from "../../verbs/each.ts";

interface WaitFlags {
  readonly quiet?: boolean;
  /** Nanoseconds. */
  readonly timeout?: number;
}

export function addServiceWait(command: SwarmCommand, context: Context): void {
  command
    .readOnly()
    .addOption(boolFlag("q,quiet", "Suppress progress output"))
    .addOption(durationFlag("timeout", "Maximum time to wait (default: no limit)"))
    .actionOnNames("SERVICE", async (names, flags: WaitFlags) => {
      const { timeout = 0 } = flags;
      if (timeout === 0) return waitForAll(names, flags, command, context);
      const late = new SwarmError(
        "deadline",
        "timed out before every service converged. To see what is missing: swarm ps",
      );
      using limit = deadline(context.clock, timeout / NS_PER_MS, context.signal, late);
      const limited = { ...context, signal: limit.signal };
      await waitForAll(names, flags, command, limited);
    });
}

async function waitForAll(
  names: readonly string[],
  { quiet = false }: WaitFlags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const api = await apiOf(command, context);
  await forAllNames(names, context, async (name) => {
    const service = await readService(api, name);
    const options = {
      isQuiet: quiet,
      isRollback: await isWantedRollback(api, service),
      placementPatienceMs: PLACEMENT_PATIENCE_MS,
      ...(names.length > 1 && { label: name }),
    };
    try {
      await awaitService(api, service.ID, context, options);
    } catch (error) {
      if (!(error instanceof Unplaceable)) throw named(name, error, context);
      context.err.write(`swarm: ${name} does not fit: ${error.message}\n`);
      throw new QuietExit(EXIT_UNPLACEABLE);
    }
  });
}

/** The error with the name of the service that failed. */
function named(name: string, error: unknown, { signal }: Context): unknown {
  if (signal.aborted || !(error instanceof SwarmError)) return error;
  return new SwarmError(error.code, `${name}: ${error.message}`, { cause: error });
}

/**
 * Whether a user rolled the service back. That creates a new revision, whereas the automatic rollback of a failed
 * update returns to an earlier one.
 */
async function isWantedRollback(api: Api, service: Service): Promise<boolean> {
  if (!service.UpdateStatus?.State?.startsWith("rollback")) return false;
  return (await revisionsIfKept(api, service.ID)).at(-1)?.Current === true;
}
