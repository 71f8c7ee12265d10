import { filtersQuery } from "../../../client/api.ts";
import { scarcityWarnings } from "../../../client/calls/networks.ts";
import type { Network } from "../../../lib/docker-api/types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { groupFilters, addListFlags, type ListFlags } from "../../flags/list.ts";
import { boolFlag } from "../../flags/option.ts";
import { renderListing } from "../../render/listing.ts";
import { NETWORK_LISTING, networkRows } from "../../render/network-rows.ts";

/** `swarm network ls`. */
export function addNetworkLs(parent: SwarmCommand, context: Context): void {
  const command = parent.command("ls").alias("list").description("List networks");
  addListFlags(command, "Only display network IDs")
    .addOption(boolFlag("no-trunc", "Do not truncate the output"))
    .action(async (flags: ListFlags & { readonly trunc?: boolean }) => {
      const api = await apiOf(command, context);
      const networks = await api.request<Network[]>({
        method: "GET",
        path: "/networks",
        query: { filters: filtersQuery(groupFilters(flags.filter)) },
      });
      const rows = networkRows(networks, flags.trunc === false);
      context.out.write(renderListing(NETWORK_LISTING, rows, flags));
      if (!flags.quiet) context.err.write(await scarcityWarnings(api));
    });
}
