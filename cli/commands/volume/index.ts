import { listVolumes, removeVolume } from "../../../client/calls/inventory.ts";
import { isUnused } from "../../../contract/views/inventory.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { warnOfSkipped } from "../../data/inventory.ts";
import { addFormatFlags } from "../../flags/list.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";
import { VOLUME_LISTING, volumeRows } from "../../render/data-rows.ts";
import { renderListing, type ListOptions } from "../../render/listing.ts";
import { readNodeNames } from "../../../client/calls/nodes.ts";
import { actionOnEach } from "../../verbs/each.ts";
import { rmCommand } from "../../verbs/rm.ts";
import { backupAdvice } from "../backup/index.ts";
import { addPlaceFlags, type PlaceFlags } from "./place.ts";

interface LsFlags extends ListOptions {
  readonly node?: string;
  readonly size?: boolean;
  readonly unused?: boolean;
}

export function addVolumeCommands(volume: SwarmCommand, context: Context): void {
  volume.explainUnknown = backupAdvice;
  volume.later("choose", "Make one copy of a volume the current one", async (command) => {
    (await import("./choose.ts")).addVolumeChoose(command, context);
  });
  addLs(volume, context);
  volume.later("prune", "Remove superseded and abandoned copies of volumes", async (command) => {
    (await import("./prune.ts")).addVolumePrune(command, context);
  });
  addVolumeRm(volume, context);
}

function addLs(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("ls")
    .alias("list")
    .description("List the volumes of all nodes, and what uses them")
    .argument("[VOLUME]", "list only the copies of this one")
    .addOptions(
      textFlag("node", "List only those of this node"),
      boolFlag("no-size", "Do not measure them, which is faster"),
      boolFlag("unused", "List only those that no service or container needs"),
    );
  addFormatFlags(command, "Only display volume names").action(
    async (name: string | undefined, flags: LsFlags) => {
      const api = await apiOf(command, context);
      const [{ Volumes, SkippedNodes }, nameOf] = await Promise.all([
        listVolumes(api, {
          name,
          node: flags.node,
          size: flags.size !== false && !flags.quiet,
          partial: true,
        }),
        readNodeNames(api),
      ]);
      const rows = volumeRows(
        flags.unused ? Volumes.filter(isUnused) : Volumes,
        nameOf,
        context.clock.now(),
      );
      context.out.write(renderListing(VOLUME_LISTING, rows, flags));
      warnOfSkipped(SkippedNodes, context);
    },
  );
}

interface RmFlags extends PlaceFlags {
  readonly force?: boolean;
}

function addVolumeRm(parent: SwarmCommand, context: Context): void {
  const command = rmCommand(parent, "Remove volumes that nothing uses, with their data");
  addPlaceFlags(command).addOption(
    boolFlag("f,force", "Also delete data that a service needs, or drop the record of a lost copy"),
  );
  actionOnEach(command, "VOLUME", context, async (api, name, { node, runtime, force }: RmFlags) => {
    await removeVolume(api, { name, node, runtime }, { force });
    context.out.write(`${name}\n`);
  });
}
