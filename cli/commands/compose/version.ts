import { buildVersion } from "../../../lib/version.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag, choiceFlag } from "../../flags/option.ts";

/** Scripts run it to see whether the command exists, so it needs no swarm. */
export function addComposeVersion(command: SwarmCommand, { out }: Context): void {
  command.addOptions(
    choiceFlag("f,format", "Print 'pretty' (the default) or 'json'", ["pretty", "json"]),
    boolFlag("short", "Print only the number"),
  );
  command.action(({ format, short }: { readonly format?: string; readonly short?: boolean }) => {
    const version = buildVersion();
    const long =
      format === "json" ? JSON.stringify({ version }) : `Skep Compose version ${version}`;
    out.write(`${short ? version : long}\n`);
  });
}
