import { send } from "../../../client/api.ts";
import type { Node } from "../../../contract/api/types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { groupFilters, addListFlags, type ListFlags } from "../../flags/list.ts";
import { nodesByVersion, someNames } from "../../../contract/views/node-versions.ts";
import { conditionLine, troublesOf } from "../../../contract/views/conditions.ts";
import { printable } from "../../render/printable.ts";
import { renderListing } from "../../render/listing.ts";
import { NODE_LISTING, nodeRows } from "../../render/node-rows.ts";

export function addNodeLs(parent: SwarmCommand, context: Context): void {
  const command = parent.command("ls").alias("list").description("List nodes in the swarm");
  addListFlags(command).action(async (flags: ListFlags) => {
    const api = await apiOf(command, context);
    const nodes = await send(api, "GET /nodes", { query: { filters: groupFilters(flags.filter) } });
    const info = flags.quiet ? undefined : await send(api, "GET /info");
    context.out.write(renderListing(NODE_LISTING, nodeRows(nodes, info?.Swarm), flags));
    if (flags.quiet || flags.format) return;
    printFaults(nodes, context);
    printVersions(nodes, context);
  });
}

/** Prints the problems of ready nodes to standard error, so that the table matches Docker's. */
function printFaults(nodes: readonly Node[], context: Context): void {
  for (const node of nodes) {
    const { ID, Description, Status } = node;
    const name = Description.Hostname || ID;
    for (const trouble of troublesOf(node))
      context.err.write(`${printable(`${name}: ${conditionLine(trouble)}`)}. Next: swarm doctor\n`);
    if (Status.State !== "ready" || !Status.Message) continue;
    context.err.write(`${name}: ${Status.Message}. Next: swarm network doctor ${name}\n`);
  }
}

/** Says on standard error which nodes run which version of Skep, if they differ. */
function printVersions(nodes: readonly Node[], context: Context): void {
  const groups = [...nodesByVersion(nodes)];
  if (groups.length < 2) return;
  const versions = groups.map(([version, group]) => `${version} (${someNames(group)})`).toSorted();
  context.err.write(`Nodes run different versions of Skep: ${versions.join(", ")}\n`);
}
