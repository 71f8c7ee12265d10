import { removeVolume } from "../../../client/calls/inventory.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { actionOnEach } from "../../verbs/each.ts";
import { rmCommand } from "../../verbs/rm.ts";
import { addPlaceFlags, type PlaceFlags } from "./place.ts";

interface RmFlags extends PlaceFlags {
  readonly force?: boolean;
}

export function addVolumeRm(parent: SwarmCommand, context: Context): void {
  const command = rmCommand(parent, "Remove volumes that nothing uses, with their data");
  addPlaceFlags(command).addOption(
    boolFlag("f,force", "Also delete data that a service needs, or drop the record of a lost copy"),
  );
  actionOnEach(command, "VOLUME", context, async (api, name, { node, runtime, force }: RmFlags) => {
    await removeVolume(api, { name, node, runtime }, { force });
    context.out.write(`${name}\n`);
  });
}
