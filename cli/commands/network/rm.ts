import { failedPrecondition } from "../../../lib/errors.ts";
import { ifFound, send } from "../../../client/api.ts";
import { readNetwork } from "../../../client/calls/networks.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { actionOnEach } from "../../verbs/each.ts";
import { rmCommand } from "../../verbs/rm.ts";

const INGRESS_WARNING =
  "WARNING! Before removing the routing-mesh network, make sure all the nodes in your swarm run " +
  "the same version. Services that publish ports lose them until there is a new one.\n" +
  "Are you sure you want to continue? [y/N] ";

export function addNetworkRm(parent: SwarmCommand, context: Context): void {
  const command = rmCommand(parent, "Remove one or more networks");
  command.addOption(boolFlag("f,force", "Do not error if the network does not exist"));
  actionOnEach(command, "NETWORK", context, async (api, name, flags: { force?: boolean }) => {
    const reading = readNetwork(api, name);
    const network = await (flags.force ? ifFound(reading) : reading);
    if (!network) return;
    if (network.Ingress) {
      const answer = await context.ask(INGRESS_WARNING, context.signal);
      if (answer === "" && !context.terminal.isInputTTY)
        throw failedPrecondition(
          "removing the routing-mesh network must be confirmed: answer with y, " +
            `or in a script: echo y | swarm network rm ${name}`,
        );
      if (!/^y(es)?$/i.test(answer.trim())) return;
    }
    await send(api, "DELETE /networks/:id", { id: network.Id });
    context.out.write(`${name}\n`);
  });
}
