import { listServices } from "../../../client/calls/services.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { addListFlags, groupFilters, type ListFlags } from "../../flags/list.ts";
import { renderListing } from "../../render/listing.ts";
import { SERVICE_LISTING, serviceRows } from "../../render/service-rows.ts";
import { readKnownStack, stackFilters } from "../../../client/stack/stack-objects.ts";

export function addStackServices(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("services")
    .description("List the services in the stack")
    .argument("STACK");
  addListFlags(command).action(async (name: string, flags: ListFlags) => {
    const api = await apiOf(command, context);
    await readKnownStack(api, name);
    const given = groupFilters(flags.filter);
    const filters = {
      ...given,
      label: [...(given["label"] ?? []), ...(stackFilters(name)["label"] ?? [])],
    };
    const services = await listServices(api, filters, !flags.quiet);
    context.out.write(renderListing(SERVICE_LISTING, serviceRows(services), flags));
  });
}
