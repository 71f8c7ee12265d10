import { send } from "../../../client/api.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { roleFlag, roleOf, teamFlag, ttlFlag, type GrantFlags } from "../../flags/grant.ts";
import { addFormatFlags } from "../../flags/list.ts";
import { boolFlag } from "../../flags/option.ts";
import { BINDING_LISTING, bindingRow, expiryText, grantText } from "../../render/access-rows.ts";
import { renderListing, type ListOptions } from "../../render/listing.ts";

interface Flags extends GrantFlags {
  readonly group?: boolean;
}

const GROUP = "NAME is a group of the identity provider";

function addInvite(access: SwarmCommand, context: Context): void {
  access
    .command("invite")
    .description("Give a user a role, and print an invitation for one login")
    .argument("USER")
    .addOption(teamFlag())
    .addOption(roleFlag())
    .addOption(ttlFlag("3d"))
    .action(async (User: string, { team, role, ttl }: Flags, command: SwarmCommand) => {
      const body = { User, Team: team, Role: role, Lifetime: ttl };
      const { Token, ExpiresAt, Grants } = await send(
        await apiOf(command, context),
        "POST /skep/v1/invitations",
        { body },
      );
      context.out.write(`${Token}\n`);
      context.err.write(
        `Send this to ${User} (${Grants.map(grantText).join(", ")}) in private, to paste into "swarm login" or the dashboard.\n` +
          `It works once, and expires ${expiryText(ExpiresAt, context.clock.now())}.\n`,
      );
    });
}

export function addRoleCommands(access: SwarmCommand, context: Context): void {
  addInvite(access, context);
  access
    .command("grant")
    .description("Give a user or group a role, or change it")
    .argument("NAME")
    .addOption(teamFlag())
    .addOption(roleFlag())
    .addOption(boolFlag("group", GROUP))
    .action(async (name: string, flags: Flags, command: SwarmCommand) => {
      const body = {
        [flags.group ? "Group" : "User"]: name,
        Role: roleOf(flags),
        Team: flags.team,
      };
      await send(await apiOf(command, context), "POST /skep/v1/role-bindings", { body });
      context.out.write(`${name}: ${grantText(body)}\n`);
    });
  access
    .command("revoke")
    .description("Remove the roles of a user or group, and end the user's logins")
    .argument("NAME")
    .addOption(teamFlag("Only remove the role in this team"))
    .addOption(boolFlag("group", GROUP))
    .action(async (name: string, { team, group }: Flags, command: SwarmCommand) => {
      const query = { [group ? "group" : "user"]: name, team, all: team === undefined };
      await send(await apiOf(command, context), "DELETE /skep/v1/role-bindings", { query });
      context.out.write(`${name}\n`);
    });
  const ls = access.command("ls").alias("list").description("List the roles of users and groups");
  addFormatFlags(ls, "Only display names").action(async (flags: ListOptions) => {
    const all = await send(await apiOf(ls, context), "GET /skep/v1/role-bindings");
    context.out.write(renderListing(BINDING_LISTING, all.map(bindingRow), flags));
  });
}
