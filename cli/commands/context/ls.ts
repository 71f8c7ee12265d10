import { connectionFlags, type SwarmCommand } from "../../command.ts";
import { contextName } from "../../connection.ts";
import type { Context } from "../../context.ts";
import { everyContext } from "../../contexts/every-context.ts";
import { addFormatFlags } from "../../flags/list.ts";
import { CONTEXT_LISTING, contextRows } from "../../render/context-rows.ts";
import { renderListing, type ListOptions } from "../../render/listing.ts";

export function addContextLs(parent: SwarmCommand, context: Context): void {
  const command = parent.command("ls").alias("list").description("List contexts");
  addFormatFlags(command, "Only show context names").action((flags: ListOptions) => {
    const rows = contextRows(everyContext(context), contextName(connectionFlags(command), context));
    context.out.write(renderListing(CONTEXT_LISTING, rows, flags));
  });
}
