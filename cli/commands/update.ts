import { updateSwarm } from "../../client/calls/swarm.ts";
import { oldKeyAdvice, readUnlockKey, unlockAdvice } from "../verbs/unlock-key.ts";
import { apiOf, givenFlags, UsageError, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addSwarmFlags, applySwarmFlags, type SwarmFlags } from "../flags/swarm.ts";

export function addUpdate(command: SwarmCommand, context: Context): void {
  addSwarmFlags(command).action(async (flags: SwarmFlags) => {
    if (givenFlags(command).length === 0)
      throw new UsageError(command, "nothing to update: give a flag");
    const api = await apiOf(command, context);
    const old = flags.autolock === false ? await readUnlockKey(api) : "";
    await updateSwarm(api, (spec) => applySwarmFlags(spec, flags), context);
    if ("offsiteMinAge" in flags)
      context.err.write(
        "From the next off-site copy on, older copies are deleted unless their service keeps them. To see which: swarm volume backups\n",
      );
    context.out.write("Swarm updated.\n");
    context.err.write(await oldKeyAdvice(api, old));
    if (flags.autolock) context.out.write(unlockAdvice(await readUnlockKey(api)));
  });
}
