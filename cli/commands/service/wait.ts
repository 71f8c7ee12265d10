import { NS_PER_MS } from "../../../lib/units.ts";
import { realDeadline } from "../../../lib/deadline.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { readService } from "../../../client/calls/services.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { QuietExit } from "../../exit.ts";
import { boolFlag, durationFlag } from "../../flags/option.ts";
import { mustReportRollouts } from "../../../client/progress/rollouts.ts";
import { awaitService, EXIT_UNPLACEABLE, Unplaceable } from "../../progress/watch.ts";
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
      using limit = realDeadline(context.clock, timeout / NS_PER_MS, context.signal, late);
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
  await mustReportRollouts(api);
  await forAllNames(names, context, async (name) => {
    const service = await readService(api, name);
    const options = {
      isQuiet: quiet,
      isRollback: true,
      givesUp: "at-limit" as const,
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
