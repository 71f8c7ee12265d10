import { networkNames } from "../../../client/calls/networks.ts";
import { readRevisions } from "../../../client/calls/services.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";
import { listOutputFlag } from "../../flags/output.ts";
import { renderListing, type ListOptions } from "../../render/listing.ts";
import { REVISION_LISTING, revisionRows } from "../../render/revision-rows.ts";

export function addServiceHistory(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("history")
    .readOnly()
    .description("Show the revisions of a service, and their changes")
    .argument("SERVICE");
  command
    .addOption(textFlag("format", "'table', 'table TEMPLATE', 'json', or a Go template for each"))
    .addOption(listOutputFlag())
    .addOption(boolFlag("q,quiet", "Only display numbers"))
    .action(async (name: string, flags: ListOptions) => {
      const api = await apiOf(command, context);
      const revisions = await readRevisions(api, name);
      const specs = revisions.map(({ Spec }) => Spec);
      const rows = revisionRows(revisions, await networkNames(api, specs), context.clock.now());
      context.out.write(renderListing(REVISION_LISTING, rows, flags));
    });
}
