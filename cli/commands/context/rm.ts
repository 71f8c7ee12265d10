import { failedPrecondition, invalid } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { everyContext } from "../../contexts/every-context.ts";
import { currentContext, DEFAULT_CONTEXT } from "../../contexts/saved-context.ts";
import { removeContext, useContext } from "../../contexts/write-context.ts";
import { boolFlag } from "../../flags/option.ts";
import { forEachName } from "../../verbs/each.ts";
import { rmCommand } from "../../verbs/rm.ts";

export function addContextRm(parent: SwarmCommand, context: Context): void {
  rmCommand(parent, "Remove one or more contexts")
    .addOption(boolFlag("f,force", "Remove the context even if it is the one in use"))
    .actionOnNames("CONTEXT", (names, flags: { readonly force?: boolean }) =>
      forEachName(names, context, async (name) => {
        const { configDir, out } = context;
        const isCurrent = currentContext(configDir) === name;
        if (name === DEFAULT_CONTEXT)
          throw invalid(`context ${name} cannot be removed: it has no file`);
        if (isCurrent && !flags.force)
          throw failedPrecondition(
            `context ${name} is in use: choose another with "swarm context use", or use --force`,
          );
        const saved = everyContext(context).get(name);
        if (saved && "login" in saved)
          throw failedPrecondition(
            `context ${name} is a login, which would stay valid: run "swarm logout --context ${name}"`,
          );
        removeContext(configDir, name);
        if (isCurrent) useContext(configDir, DEFAULT_CONTEXT);
        out.write(`${name}\n`);
      }),
    );
}
