import { BOOT_ID_FILE } from "../../../client/hosts/reboot-scripts.ts";
import { rebootNodes } from "../../../client/hosts/reboot.ts";
import { invalid } from "../../../lib/errors.ts";
import { NS_PER_MS } from "../../../lib/units.ts";
import type { SwarmCommand } from "../../command.ts";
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

const TIMEOUT_MINUTES = 15;

interface RebootFlags extends LoginFlags {
  readonly all?: boolean;
  readonly force?: boolean;
  readonly ifRequired?: boolean;
  readonly run?: string;
  readonly startOver?: boolean;
  /** Nanoseconds. */
  readonly timeout?: number;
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
        // Only Linux has the file, and only Linux can be a node.
        ownBootId: (await readText(BOOT_ID_FILE, context).catch(() => "")).trim(),
      }).catch((error: unknown) => {
        if (context.signal.aborted)
          context.err.write("\nNo further node is rebooted. Repeat the command to continue.\n");
        throw error;
      });
      // Without --ssh nothing more is asked, because this machine may be going down.
      if (flags.ssh?.length) await rememberLogins(flags, api, context);
      context.out.write(`Nodes rebooted and back: ${rebooted}\n`);
    });
}
