import { invalid } from "../../../lib/errors.ts";
import { readModifyWrite } from "../../../client/calls/read-modify-write.ts";
import { readService, revisionsIfKept, writeService } from "../../../client/calls/services.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { parseUint, valueFlag } from "../../flags/option.ts";
import { mustReportRollouts } from "../../../client/progress/rollouts.ts";
import { watchService } from "../../progress/watch.ts";
import { revisionBefore } from "../../../contract/views/rollback-target.ts";
import { addDetachFlags, type RunFlags } from "../../service/flags.ts";

interface RollbackFlags extends RunFlags {
  readonly to?: number;
}

export function addServiceRollback(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("rollback")
    .description("Revert changes to a service's configuration")
    .argument("SERVICE")
    .addOption(
      valueFlag(
        "to",
        "revision",
        "Revision to restore, see 'service history' (default: the previous one)",
        parseUint,
      ),
    );
  addDetachFlags(command).action(async (name: string, flags: RollbackFlags) => {
    if (flags.to === 0)
      throw invalid("revisions are numbered from 1: 'swarm service history' lists them");
    const api = await apiOf(command, context);
    if (!flags.detach) await mustReportRollouts(api);
    const id = await readModifyWrite(async () => {
      const service = await readService(api, name);
      const rollback = flags.to ?? revisionBefore(service, await revisionsIfKept(api, service.ID));
      const warnings = await writeService(api, service, service.Spec, { rollback });
      for (const warning of warnings) context.err.write(`${warning}\n`);
      return service.ID;
    }, context);
    context.out.write(`${name}\n`);
    const options = { isQuiet: flags.quiet === true, isRollback: true };
    if (!flags.detach) await watchService(api, id, context, options);
  });
}
