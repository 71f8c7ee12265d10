import { send } from "../../../client/api.ts";
import type { IdentityProvider } from "../../../contract/api/oidc-types.ts";
import { textOf } from "../../../lib/text-file.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { choiceFlag, listFlag, textFlag } from "../../flags/option.ts";

interface SetFlags {
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecretFile: string;
  readonly origin: string;
  readonly caFile?: string;
  readonly groupsClaim?: string;
  readonly nameClaim?: string;
  readonly scope?: readonly string[];
  readonly clientAuth?: string;
}

function providerText(provider: IdentityProvider): string {
  return [
    `Issuer:        ${provider.Issuer}`,
    `Client ID:     ${provider.ClientID}`,
    `Redirect URI:  ${provider.RedirectURI}`,
    `Name claim:    ${provider.NameClaim ?? "the verified address, or else the subject"}`,
    `Groups claim:  ${provider.GroupsClaim}`,
    `Scopes:        ${provider.Scopes?.join(" ") ?? "the usual ones that the provider lists"}`,
    `Client auth:   ${provider.ClientAuth ?? "as the provider lists"}`,
    `CA:            ${provider.CACert ? "from --ca-file" : "public"}\n`,
  ].join("\n");
}

function addSet(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("set")
    .description("Test and set the provider; the logins of the previous setting end")
    .addOptions(
      textFlag("issuer", "URL of the provider", "url").makeOptionMandatory(),
      textFlag("client-id", "ID of the swarm at the provider").makeOptionMandatory(),
      textFlag(
        "client-secret-file",
        "File with its secret; - for standard input",
        "file",
      ).makeOptionMandatory(),
      textFlag(
        "origin",
        "Address at which browsers reach the dashboard",
        "url",
      ).makeOptionMandatory(),
      textFlag("ca-file", "CA of the provider's certificate (default: public CAs)", "file"),
      listFlag("scope", 'Scope to ask for besides "openid", instead of the usual ones'),
      choiceFlag("client-auth", 'How the secret is sent ("basic", "post")', ["basic", "post"]),
      textFlag("name-claim", "Claim that names a user; users must not be able to edit it"),
      textFlag("groups-claim", 'Claim that lists the groups of a user (default "groups")'),
    );
  const read = async (file: string): Promise<string> =>
    textOf(await context.readFile(file), file).trim();
  command.action(async (flags: SetFlags) => {
    const body = {
      Issuer: flags.issuer,
      ClientID: flags.clientId,
      ClientSecret: await read(flags.clientSecretFile),
      Origin: flags.origin,
      CACert: flags.caFile === undefined ? undefined : `${await read(flags.caFile)}\n`,
      GroupsClaim: flags.groupsClaim,
      NameClaim: flags.nameClaim,
      Scopes: flags.scope,
      ClientAuth: flags.clientAuth,
    };
    const api = await apiOf(command, context);
    const provider = await send(api, "POST /skep/v1/oidc", { body });
    context.out.write(providerText(provider));
    for (const what of provider.Untested ?? []) context.err.write(`Not tested: ${what}.\n`);
    context.err.write(
      "Give a group a role, and try a login: swarm access grant --group GROUP --team TEAM\n",
    );
  });
}

export function addOidcCommands(access: SwarmCommand, context: Context): void {
  const oidc = access.command("oidc").description("Manage the login by OpenID Connect");
  addSet(oidc, context);
  const show = oidc.command("show").description("Show the provider, without the secret");
  show.action(async () => {
    context.out.write(providerText(await send(await apiOf(show, context), "GET /skep/v1/oidc")));
  });
  const rm = oidc
    .command("rm")
    .alias("remove")
    .description("Remove the provider, and end its logins");
  rm.action(async () => {
    await send(await apiOf(rm, context), "DELETE /skep/v1/oidc");
    context.out.write("The identity provider is removed, and its logins have ended.\n");
  });
}
