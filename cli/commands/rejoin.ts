import type { AddressChange } from "../../contract/api/skep-types.ts";
import { invalid } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addPlaceFlags, placeBody, type PlaceFlags } from "../daemon/membership.ts";
import { send } from "../../client/api.ts";

const NO_LEADER =
  "This manager has moved, but the swarm has no leader yet. Move the other managers too, and name the new " +
  "addresses of all:\n\n    swarm rejoin --advertise-addr ADDRESS MANAGER...\n";

function report(
  { Connected, SoleManagerAddr, ForeignAddresses }: AddressChange,
  context: Context,
): void {
  for (const address of ForeignAddresses)
    context.err.write(
      `WARNING: ${address} is not an address of this machine: other nodes can connect only if it is forwarded here.\n`,
    );
  context.out.write(Connected ? "This node has moved. Its tasks kept running.\n" : NO_LEADER);
  if (SoleManagerAddr)
    context.out.write(
      `On each worker that does not become Ready, run:\n\n    swarm rejoin ${SoleManagerAddr}\n`,
    );
}

/** `swarm rejoin`: gives a node the new addresses of its managers, or its own. */
export function addRejoin(command: SwarmCommand, context: Context): void {
  addPlaceFlags(command, "unchanged")
    .argument("[HOST:PORT...]")
    .action(async (Addrs: readonly string[], flags: PlaceFlags) => {
      const isMove = Boolean(flags.advertiseAddr || flags.dataPathAddr || flags.listenAddr);
      if (!isMove && Addrs.length === 0)
        throw invalid(
          "name the new address of a manager, or this node's own with --advertise-addr",
        );
      const api = await apiOf(command, context);
      if (isMove) {
        const body = { ...placeBody(flags), ListenAddr: flags.listenAddr ?? "", Addrs };
        return report(await send(api, "POST /skep/v1/addresses", { body }), context);
      }
      await send(api, "POST /skep/v1/managers", { body: { Addrs } });
      context.out.write("This node has reconnected to its swarm. Its tasks kept running.\n");
    });
}
