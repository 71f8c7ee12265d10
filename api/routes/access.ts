/** Role bindings and tokens. */
import type { NewAccessToken } from "../../contract/api/access-types.ts";
import { tokenText } from "../../contract/token-text.ts";
import { NO_PROVIDER_TOKENS } from "../../contract/views/roles.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { make, type Fields } from "../../proto/codec.ts";
import type { CreateAccessTokenRequest, RoleGrant, TokenCreator } from "../../proto/generated.ts";
import { isFromProvider, type Person } from "../access/person.ts";
import { issueToken } from "../access/tokens.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest, forbidden } from "../request-error.ts";
import { empty, json, list, type Handlers, type Reply } from "../route.ts";
import { accessTokenJson, bindingJson } from "../translate/access.ts";

const TOKEN_DAYS = 90;

/** The `Lifetime` of a request, which is 0 if it is absent. */
export function lifetimeMsOf(ns: number, defaultDays: number): number {
  return ns === 0 ? defaultDays * 86_400_000 : Math.ceil(ns / NS_PER_MS);
}

/** Stores a new token. Its text tells clients how to find and verify the access port. */
export async function newTokenJson(
  { control, modules, consistency, call }: ApiRequest,
  wanted: Fields<CreateAccessTokenRequest>,
): Promise<NewAccessToken> {
  const { addresses, pin } = await control().getAccessPort({ consistency }, call);
  const { token, secret } = await issueToken(control(), wanted, modules.random, call);
  return { ...accessTokenJson(token), Token: tokenText({ secret, pin, addresses }) };
}

/**
 * Who is recorded as the creator of a new token. If a program's token creates it, that token's own creator is.
 * Otherwise an admin who loses that role could keep access through a token that a token has created.
 */
function creatorOf({ name, nodeLogin, accessToken }: Person): TokenCreator | null {
  if (nodeLogin || !accessToken?.spec) return { user: name, hasBinding: false };
  if (accessToken.spec.grant) return accessToken.creator;
  return { user: accessToken.spec.user, hasBinding: true };
}

async function bind(
  request: ApiRequest,
  user: string,
  group: string,
  grant: RoleGrant | "none",
): Promise<Reply<void>> {
  if ((user === "") === (group === "")) throw badRequest("name either a user or a group");
  const subject = user === "" ? `group:${group}` : `user:${user}`;
  if (grant === "none") await request.control().removeSubject({ subject }, request.call);
  else await request.control().setRoleBinding({ spec: { subject, grant } }, request.call);
  return empty();
}

export const accessRoutes = {
  "GET /skep/v1/role-bindings": async ({ control, consistency, call }) => {
    const { bindings } = await control().listRoleBindings({ consistency }, call);
    return list(bindings, (slice) => slice.map(bindingJson));
  },

  "POST /skep/v1/role-bindings": (request, { body }) =>
    bind(request, body.User, body.Group, { role: body.Role, team: body.Team }),

  "DELETE /skep/v1/role-bindings": (request, { query }) => {
    const { user, group, team, all } = query;
    if (all && team !== "") throw badRequest("give either team or all");
    return bind(request, user, group, all ? "none" : { role: "", team });
  },

  "GET /skep/v1/tokens": async ({ control, consistency, call }, { query: { expiredViewers } }) => {
    const { tokens } = await control().listAccessTokens({ consistency, expiredViewers }, call);
    return list(tokens, (slice) => slice.map(accessTokenJson));
  },

  "POST /skep/v1/tokens": async (request, { body }) => {
    if (isFromProvider(request.person)) throw forbidden(NO_PROVIDER_TOKENS);
    const spec = make("AccessTokenSpec", {
      user: body.Name,
      grant: { role: body.Role, team: body.Team },
    });
    const lifetimeMs = lifetimeMsOf(body.Lifetime, TOKEN_DAYS);
    return json(
      await newTokenJson(request, { spec, lifetimeMs, creator: creatorOf(request.person) }),
    );
  },

  "DELETE /skep/v1/tokens/:id": async (request, { id: ref }) => {
    await request.control().removeAccessToken({ ref }, request.call);
    return empty();
  },
} satisfies Handlers;
