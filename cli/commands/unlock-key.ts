import { failedPrecondition } from "../../lib/errors.ts";
import { updateSwarm } from "../../client/calls/swarm.ts";
import { oldKeyAdvice, readUnlockKey, unlockAdvice } from "../verbs/unlock-key.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { boolFlag } from "../flags/option.ts";

export function addUnlockKey(command: SwarmCommand, context: Context): void {
  command
    .addOption(boolFlag("q,quiet", "Only display token"))
    .addOption(boolFlag("rotate", "Rotate unlock key"))
    .action(async (flags: { readonly quiet?: boolean; readonly rotate?: boolean }) => {
      const api = await apiOf(command, context);
      const old = flags.rotate ? await readUnlockKey(api) : "";
      if (old !== "") {
        await updateSwarm(api, (spec) => spec, context, { rotateManagerUnlockKey: true });
        context.err.write(await oldKeyAdvice(api, old));
        if (!flags.quiet) context.out.write("Successfully rotated manager unlock key.\n\n");
      }
      const key = await readUnlockKey(api);
      if (key === "")
        throw failedPrecondition(
          'no unlock key is set: turn autolock on with "swarm update --autolock"',
        );
      context.out.write(flags.quiet ? `${key}\n` : unlockAdvice(key));
    });
}
