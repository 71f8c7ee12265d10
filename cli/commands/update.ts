import { updateSwarm } from "../../client/calls/swarm.ts";
import { oldKeyAdvice, readUnlockKey, unlockAdvice } from "../verbs/unlock-key.ts";
import { apiOf, givenFlags, UsageError, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addSwarmFlags, applySwarmFlags, type SwarmFlags } from "../flags/swarm.ts";
import { send } from "../../client/api.ts";
import { serviceName } from "../../client/views/swarm.ts";

export function addUpdate(command: SwarmCommand, context: Context): void {
  addSwarmFlags(command).action(
    async (flags: SwarmFlags & { readonly backupSchedule?: string }) => {
      if (givenFlags(command).length === 0)
        throw new UsageError(command, "nothing to update: give a flag");
      const api = await apiOf(command, context);
      const old = flags.autolock === false ? await readUnlockKey(api) : "";
      const isEnding = flags.backupSchedule === "";
      const before = isEnding ? await send(api, "GET /services") : [];
      await updateSwarm(api, (spec) => applySwarmFlags(spec, flags), context);
      if ("offsiteMinAge" in flags)
        context.err.write(
          "From the next off-site copy on, older copies are deleted unless their service keeps them. To see which: swarm volume backups\n",
        );
      context.out.write("Swarm updated.\n");
      const ended = before
        .filter(({ BackupCoverage }) => BackupCoverage?.Schedule)
        .map(serviceName);
      if (ended.length > 0)
        context.err.write(
          `Warning: the swarm no longer backs up the volumes of ${ended.join(", ")}. The backups that were made stay.\n`,
        );
      context.err.write(await oldKeyAdvice(api, old));
      if (flags.autolock) context.out.write(unlockAdvice(await readUnlockKey(api)));
    },
  );
}
