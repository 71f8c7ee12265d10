import { readNetwork, scarcityWarnings } from "../../../client/calls/networks.ts";
import type { Network } from "../../../contract/api/types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { addInspectFlags, inspectEach, type InspectFlags } from "../../verbs/inspect.ts";

export function addNetworkInspect(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("inspect")
    .description("Display detailed information on one or more networks");
  addInspectFlags(command, false)
    .addOption(boolFlag("v,verbose", "Verbose output for diagnostics"))
    .actionOnNames("NETWORK", async (names, flags: InspectFlags & { verbose?: boolean }) => {
      const api = await apiOf(command, context);
      const read = (name: string): Promise<Network> => readNetwork(api, name, flags.verbose);
      await inspectEach(names, flags, { read }, context);
      for (const name of names) context.err.write(await scarcityWarnings(api, name));
    });
}
