import { tellingEndedTokens } from "../../../client/access/ended-tokens.ts";
import { readLastAdminWarning } from "../../../client/access/last-admin.ts";
import { send, type Api } from "../../../client/api.ts";
import { dashboardOf } from "../../../contract/token-text.ts";
import { grantText, type RoleChange } from "../../../contract/views/roles.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import type { Context } from "../../context.ts";
import { roleFlag, roleOf, teamFlag, ttlFlag, type GrantFlags } from "../../flags/grant.ts";
import { addFormatFlags } from "../../flags/list.ts";
import { boolFlag } from "../../flags/option.ts";
import { BINDING_LISTING, bindingRow, expiryText } from "../../render/access-rows.ts";
import { renderListing, type ListOptions } from "../../render/listing.ts";
import { printable } from "../../render/printable.ts";

interface Flags extends GrantFlags {
  readonly group?: boolean;
  readonly yes?: boolean;
}

const GROUP = "NAME is a group of the identity provider";
const YES = "Do not ask before the last admin loses that role";

/** Warns before the last admin loses that role. A caller whose own role is stored in the swarm must confirm it. */
async function checkLastAdmin(
  api: Api,
  change: RoleChange,
  { yes }: Flags,
  context: Context,
): Promise<void> {
  const warning = await readLastAdminWarning(api, change);
  if (warning === undefined) return;
  context.err.write(`WARNING: ${printable(warning)}\n`);
  if (yes || !(await send(api, "GET /skep/v1/whoami")).Grants) return;
  if (!(await confirm("Go on?", "--yes", context))) throw failedPrecondition("nothing was changed");
}

async function changeRole<T>(
  { api, change, flags }: { readonly api: Api; readonly change: RoleChange; readonly flags: Flags },
  context: Context,
  apply: () => Promise<T>,
): Promise<T> {
  await checkLastAdmin(api, change, flags, context);
  const tell = (message: string): void => context.err.write(`${printable(message)}\n`);
  return tellingEndedTokens(api, change, tell, apply);
}

function addInvite(access: SwarmCommand, context: Context): void {
  access
    .command("invite")
    .description("Give a user a role, and print an invitation for one login")
    .argument("USER")
    .addOption(teamFlag())
    .addOption(roleFlag("default: the present role, or operator in a team"))
    .addOption(ttlFlag("3d"))
    .addOption(boolFlag("y,yes", YES))
    .action(async (User: string, flags: Flags, command: SwarmCommand) => {
      const body = { User, Team: flags.team, Role: flags.role, Lifetime: flags.ttl };
      const api = await apiOf(command, context);
      const invite = () => send(api, "POST /skep/v1/invitations", { body });
      const { Token, ExpiresAt, Grants } = await (flags.role
        ? changeRole({ api, change: body, flags }, context, invite)
        : invite());
      context.out.write(`${Token}\n`);
      context.err.write(
        `Send this to ${User} (${Grants.map(grantText).join(", ")}) in private, to paste into "swarm login" or ${dashboardOf(Token)}\n` +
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
    .addOption(boolFlag("y,yes", YES))
    .action(async (name: string, flags: Flags, command: SwarmCommand) => {
      const body = {
        [flags.group ? "Group" : "User"]: name,
        Role: roleOf(flags),
        Team: flags.team,
      };
      const api = await apiOf(command, context);
      await changeRole({ api, change: body, flags }, context, () =>
        send(api, "POST /skep/v1/role-bindings", { body }),
      );
      context.out.write(`${name}: ${grantText(body)}\n`);
    });
  access
    .command("revoke")
    .description(
      "Remove the roles of a user or group, and end the user's logins and the tokens they created",
    )
    .argument("NAME")
    .addOption(teamFlag("Only remove the role in this team"))
    .addOption(boolFlag("group", GROUP))
    .addOption(boolFlag("y,yes", YES))
    .action(async (name: string, flags: Flags, command: SwarmCommand) => {
      const { team, group } = flags;
      const api = await apiOf(command, context);
      const change = { [group ? "Group" : "User"]: name, Team: team };
      const query = { [group ? "group" : "user"]: name, team, all: team === undefined };
      await changeRole({ api, change, flags }, context, () =>
        send(api, "DELETE /skep/v1/role-bindings", { query }),
      );
      context.out.write(`${name}\n`);
    });
  const ls = access.command("ls").alias("list").description("List the roles of users and groups");
  addFormatFlags(ls, "Only display names").action(async (flags: ListOptions) => {
    const all = await send(await apiOf(ls, context), "GET /skep/v1/role-bindings");
    context.out.write(renderListing(BINDING_LISTING, all.map(bindingRow), flags));
  });
}
