import { send } from "../../../client/api.ts";
import type { ReceiverRequest } from "../../../contract/api/request-types.ts";
import { failedPrecondition, invalid } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { addFormatFlags } from "../../flags/list.ts";
import { boolFlag, choiceFlag, textFlag } from "../../flags/option.ts";
import { renderListing, type ListOptions } from "../../render/listing.ts";
import { RECEIVER_LISTING, receiverRows } from "../../render/receiver-rows.ts";
import { forEachName } from "../../verbs/each.ts";
import { addRm } from "../../verbs/rm.ts";

const FORMATS = ["json", "discord", "gotify", "teams"];

interface AddFlags {
  readonly heartbeat?: boolean;
  readonly name?: string;
  readonly format?: ReceiverRequest["Format"];
  readonly caFile?: string;
}

async function readUrl(given: string | undefined, context: Context): Promise<string> {
  if (given !== undefined && given !== "-") return given;
  const text =
    given === "-"
      ? (await context.readFile("-")).toString()
      : await context.ask("URL: ", context.signal, true);
  if (text.trim() === "")
    throw invalid("no URL was given: pass it on standard input, or as an argument");
  return text.trim();
}

function addAdd(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("add")
    .description("Add a receiver; without URL, it is read from standard input")
    .argument("[URL|-]")
    .addOption(boolFlag("heartbeat", "Request the URL every minute instead of posting findings"))
    .addOption(choiceFlag("format", `One of ${FORMATS.join(", ")} (default: by the URL)`, FORMATS))
    .addOption(textFlag("ca-file", "CA of its certificate (default: the managers' CAs)", "file"))
    .addOption(textFlag("name", "Name of the receiver"));
  command.action(async (given: string | undefined, flags: AddFlags) => {
    const ca = flags.caFile === undefined ? undefined : await context.readFile(flags.caFile);
    const body = {
      URL: await readUrl(given, context),
      Name: flags.name,
      Heartbeat: flags.heartbeat,
      Format: flags.format,
      CACert: ca && `${ca.toString()}\n`, // so that an empty file is an error, not the default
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
    .description("List receivers with their last results");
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
    .argument("[RECEIVER...]");
  command.action(async (given: readonly string[]) => {
    const api = await apiOf(command, context);
    const names =
      given.length > 0
        ? given
        : (await send(api, "GET /skep/v1/receivers")).map(({ ID, Name }) => Name ?? ID);
    if (names.length === 0)
      throw failedPrecondition("there are no receivers: add one with swarm notify add");
    await forEachName(names, context, async (name) => {
      await send(api, "POST /skep/v1/receivers/:id/test", { id: name });
      context.out.write(`${name}: accepted\n`);
    });
  });
}

function addAllow(parent: SwarmCommand, context: Context, verb: string, text: string): void {
  const command = parent.command(verb).description(text).argument("TEAM").argument("ADDRESS");
  command.action(async (name: string, Address: string) => {
    const body = { Address, Remove: verb === "disallow" };
    await send(await apiOf(parent, context), "POST /skep/v1/teams/:name/notify", { name, body });
    context.out.write(`${Address}\n`);
  });
}

export function addNotifyCommands(notify: SwarmCommand, context: Context): void {
  addAdd(notify, context);
  addAllow(notify, context, "allow", "Let a team add receivers at a host, or below a URL");
  addAllow(notify, context, "disallow", "Take an address from a team, and remove its receivers");
  addLs(notify, context);
  addRm(notify, context, {
    noun: "RECEIVER",
    route: "DELETE /skep/v1/receivers/:id",
    description: "Remove one or more receivers",
  });
  addTest(notify, context);
}
