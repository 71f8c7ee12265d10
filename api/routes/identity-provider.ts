import { CALLBACK_PATH } from "../../contract/dashboard-login.ts";
import type { IdentityProvider } from "../../contract/api/oidc-types.ts";
import type { IdentityProviderSpec } from "../../proto/generated.ts";
import { badRequest, RequestError } from "../request-error.ts";
import { empty, json, type Handlers } from "../route.ts";
import { some } from "../translate/common.ts";
import { originOf } from "./dashboard.ts";

const SETTINGS_CHARS_MAX = 64 * 1024;

function providerJson(spec: IdentityProviderSpec): IdentityProvider {
  return {
    Issuer: spec.issuer,
    ClientID: spec.clientId,
    Origin: spec.origin,
    CACert: some(spec.caCert),
    GroupsClaim: spec.groupsClaim,
    NameClaim: some(spec.nameClaim),
    Scopes: some(spec.scopes),
    ClientAuth: some(spec.clientAuth),
    RedirectURI: spec.origin + CALLBACK_PATH,
  };
}

export const identityProviderRoutes = {
  "GET /skep/v1/oidc": async ({ control, consistency, call }) => {
    const { provider } = await control().getIdentityProvider({ consistency }, call);
    if (!provider?.spec)
      throw new RequestError(
        404,
        "this swarm has no identity provider: see swarm access oidc set --help",
      );
    return json(providerJson(provider.spec));
  },

  "POST /skep/v1/oidc": async (request, { body }) => {
    const control = request.control();
    const { Issuer: issuer, ClientID: clientId, ClientSecret: clientSecret, CACert: caCert } = body;
    if (JSON.stringify(body).length > SETTINGS_CHARS_MAX)
      throw badRequest(`the provider's settings are larger than ${SETTINGS_CHARS_MAX >> 10} KiB`);
    // Given the URL of the metadata (`/.well-known/…`) as the issuer, openid-client would not check the issuer's name.
    if (!/^https:\/\/[^\s@?#]+$/.test(issuer) || issuer.includes("/.well-known/"))
      throw badRequest("invalid issuer: use https://HOST[:PORT][/PATH], without /.well-known/");
    if (clientId === "" || clientSecret === "")
      throw badRequest("give the client's ID and its secret");
    if (caCert !== "" && (!caCert.includes("BEGIN CERTIFICATE") || caCert.includes("PRIVATE KEY")))
      throw badRequest("invalid CA: give certificates in PEM, without a private key");
    const groupsClaim = body.GroupsClaim || "groups";
    const { Scopes: scopes, ClientAuth: clientAuth, NameClaim: nameClaim } = body;
    // RFC 6749, section 3.3.
    if (!scopes.every((scope) => /^[!#-[\]-~]+$/.test(scope)))
      throw badRequest("invalid scope: give each by itself, without spaces or quotes");
    if (!["", "basic", "post"].includes(clientAuth))
      throw badRequest("invalid client authentication: use basic or post");
    const origin = originOf(body.Origin);
    const spec = { issuer, clientId, origin, caCert, groupsClaim, nameClaim, scopes, clientAuth };
    const { OidcClient } = await import("../access/oidc.ts");
    const untested = await OidcClient.test(spec, clientSecret);
    await control.setIdentityProvider({ spec, clientSecret }, request.call);
    return json({ ...providerJson(spec), Untested: untested });
  },

  "DELETE /skep/v1/oidc": async (request) => {
    await request.control().setIdentityProvider({ spec: null, clientSecret: "" }, request.call);
    return empty();
  },
} satisfies Handlers;
