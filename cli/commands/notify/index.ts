import { send } from "../../../client/api.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { addFormatFlags } from "../../flags/list.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";
import { renderListing, type ListOptions } from "../../render/listing.ts";
import { RECEIVER_LISTING, receiverRows } from "../../render/receiver-rows.ts";
import { forEachName } from "../../verbs/each.ts";
import { addRm } from "../../verbs/rm.ts";

interface AddFlags {
  readonly heartbeat?: boolean;
  readonly name?: string;
}

async function readUrl(given: string | undefined, context: Context): Promise<string> {
  if (given !== undefined && given !== "-") return given;
  const text =
    given === "-"
      ? (await context.readFile("-")).toString()
      : await context.ask("URL: ", context.signal, true);
  if (text.trim() === "")
    throw new SwarmError(
      "invalid",
      "no URL was given: pass it on standard input, or as an argument",
    );
  return text.trim();
}

function addAdd(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("add")
    .description("Add a receiver; without URL, it is read from standard input")
    .argument("[URL|-]")
    .addOption(boolFlag("heartbeat", "Request the URL every minute instead of posting findings"))
    .addOption(textFlag("name", "Name of the receiver")) as SwarmCommand;
  command.action(async (given: string | undefined, flags: AddFlags) => {
    const body = {
      URL: await readUrl(given, context),
      Name: flags.name,
      Heartbeat: flags.heartbeat,
    };
    const api = await apiOf(command, context);
    const { ID } = await send(api, "POST /skep/v1/receivers", { body });
    context.out.write(`${ID}\n`);
  });
}

function addLs(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("ls")
    .alias("list")
    .description("List receivers with their last results") as SwarmCommand;
  addFormatFlags(command, "Only display IDs").action(async (flags: ListOptions) => {
    const api = await apiOf(command, context);
    const all = await send(api, "GET /skep/v1/receivers");
    context.out.write(
      renderListing(RECEIVER_LISTING, receiverRows(all, context.clock.now()), flags),
    );
  });
}

function addTest(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("test")
    .description("Send a test message to some receivers, or to all")
    .argument("[RECEIVER...]") as SwarmCommand;
  command.action(async (given: readonly string[]) => {
    const api = await apiOf(command, context);
    const names =
      given.length > 0
        ? given
        : (await send(api, "GET /skep/v1/receivers")).map(({ ID, Name }) => Name ?? ID);
    if (names.length === 0)
      throw new SwarmError(
        "failed-precondition",
        "there are no receivers: add one with swarm notify add",
      );
    await forEachName(names, context, async (name) => {
      await send(api, "POST /skep/v1/receivers/:id/test", { id: name });
      context.out.write(`${name}: accepted\n`);
    });
  });
}

/** `swarm notify …`. */
export function addNotifyCommands(notify: SwarmCommand, context: Context): void {
  addAdd(notify, context);
  addLs(notify, context);
  addRm(notify, context, {
    noun: "RECEIVER",
    route: "DELETE /skep/v1/receivers/:id",
    description: "Remove one or more receivers",
  });
  addTest(notify, context);
}
