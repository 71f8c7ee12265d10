import { send } from "../../client/api.ts";
import { secretOf } from "../../contract/token-text.ts";
import { grantText } from "../../contract/views/roles.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { roleFlag, roleOf, teamFlag, ttlFlag, type GrantFlags } from "../flags/grant.ts";
import { addFormatFlags } from "../flags/list.ts";
import { expiryText, TOKEN_LISTING, tokenRow } from "../render/access-rows.ts";
import { renderListing, type ListOptions } from "../render/listing.ts";
import { addRm } from "../verbs/rm.ts";

export function addTokenCommands(token: SwarmCommand, context: Context): void {
  const { out, err, clock } = context;
  token
    .command("create")
    .description("Print a new token for a program, such as a CI job")
    .argument("NAME")
    .addOption(teamFlag())
    .addOption(roleFlag())
    .addOption(ttlFlag("90d"))
    .action(async (Name: string, flags: GrantFlags, command: SwarmCommand) => {
      const body = { Name, Role: roleOf(flags), Team: flags.team, Lifetime: flags.ttl };
      const { Token, ExpiresAt } = await send(
        await apiOf(command, context),
        "POST /skep/v1/tokens",
        { body },
      );
      out.write(`${Token}\n`);
      err.write(
        `This token (${grantText(body)}) is shown only once, and expires ${expiryText(ExpiresAt, clock.now())}.\n`,
      );
      err.write(
        secretOf(Token) === Token
          ? 'It contains no address, because the access port is closed: see "swarm access open".\n'
          : "Give it to the program as SWARM_ACCESS_TOKEN.\n",
      );
    });
  const ls = token
    .command("ls")
    .alias("list")
    .description("List unexpired tokens, invitations and logins");
  addFormatFlags(ls, "Only display IDs").action(async (flags: ListOptions) => {
    const all = await send(await apiOf(ls, context), "GET /skep/v1/tokens");
    out.write(
      renderListing(
        TOKEN_LISTING,
        all.map((one) => tokenRow(one, clock.now())),
        flags,
      ),
    );
  });
  addRm(token, context, {
    noun: "TOKEN",
    route: "DELETE /skep/v1/tokens/:id",
    description: "Revoke tokens, invitations or logins, by ID or name",
  });
}
