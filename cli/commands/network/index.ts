import { ifFound, send } from "../../../client/api.ts";
import { listNetworks, readNetwork, scarcityWarnings } from "../../../client/calls/networks.ts";
import type { Network } from "../../../contract/api/types.ts";
import { failedPrecondition, invalid } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { groupFilters, addListFlags, type ListFlags } from "../../flags/list.ts";
import { boolFlag, listFlag } from "../../flags/option.ts";
import { renderListing } from "../../render/listing.ts";
import { NETWORK_LISTING, networkRows } from "../../render/network-rows.ts";
import { actionOnEach } from "../../verbs/each.ts";
import { addInspectFlags, inspectEach, type InspectFlags } from "../../verbs/inspect.ts";
import { rmCommand } from "../../verbs/rm.ts";
import { addNetworkCreate } from "./create.ts";

export function addNetworkCommands(network: SwarmCommand, context: Context): void {
  addNetworkCreate(network, context);
  network.later("doctor", "Diagnose the overlay networks of nodes", async (command) => {
    (await import("./doctor.ts")).addNetworkDoctor(command, context);
  });
  addNetworkInspect(network, context);
  addNetworkLs(network, context);
  addNetworkRm(network, context);
  addNetworkUpdate(network, context);
}

function addNetworkInspect(parent: SwarmCommand, context: Context): void {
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

function addNetworkLs(parent: SwarmCommand, context: Context): void {
  const command = parent.command("ls").alias("list").description("List networks");
  addListFlags(command, "Only display network IDs")
    .addOption(boolFlag("no-trunc", "Do not truncate the output"))
    .action(async (flags: ListFlags & { readonly trunc?: boolean }) => {
      const api = await apiOf(command, context);
      const { networks, missing } = await listNetworks(api, groupFilters(flags.filter));
      if (missing !== "") context.err.write(`WARNING: ${missing}\n`);
      const rows = networkRows(networks, flags.trunc === false);
      context.out.write(renderListing(NETWORK_LISTING, rows, flags));
      if (!flags.quiet) context.err.write(await scarcityWarnings(api));
    });
}

interface NetworkUpdateFlags {
  readonly subnetAdd?: readonly string[];
}

function addNetworkUpdate(parent: SwarmCommand, context: Context): void {
  const command = parent.command("update").description("Update a network").argument("NETWORK");
  command
    .addOption(listFlag("subnet-add", "Add a subnet in CIDR format", "strings"))
    .action(async (name: string, { subnetAdd = [] }: NetworkUpdateFlags) => {
      if (subnetAdd.length === 0)
        throw invalid("nothing to update: name a subnet with --subnet-add");
      const api = await apiOf(command, context);
      await send(api, "POST /skep/v1/networks/:id/update", {
        id: name,
        body: { AddSubnets: subnetAdd.map((Subnet) => ({ Subnet })) },
      });
      context.out.write(`${name}\n`);
    });
}

const INGRESS_WARNING =
  "WARNING! Before removing the routing-mesh network, make sure all the nodes in your swarm run " +
  "the same version. Services that publish ports lose them until there is a new one.\n" +
  "Are you sure you want to continue? [y/N] ";

function addNetworkRm(parent: SwarmCommand, context: Context): void {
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
