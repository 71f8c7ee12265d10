/** Role bindings and tokens. */
import { NS_PER_MS } from "../../lib/units.ts";
import { make } from "../../proto/codec.ts";
import type { RoleGrant } from "../../proto/generated.ts";
import { issueToken } from "../access/tokens.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest } from "../request-error.ts";
import { empty, json, list, type Handlers, type Reply } from "../route.ts";
import { accessTokenJson, bindingJson } from "../translate/access.ts";

const DEFAULT_LIFETIME_MS = 90 * 86_400_000;

async function bind(
  request: ApiRequest,
  user: string,
  group: string,
  grant: RoleGrant,
): Promise<Reply<void>> {
  if ((user === "") === (group === "")) throw badRequest("name either a user or a group");
  const subject = user === "" ? `group:${group}` : `user:${user}`;
  await request.control().setRoleBinding({ spec: { subject, grant } }, request.call);
  return empty();
}

export const accessRoutes = {
  "GET /skep/v1/role-bindings": async (request) => {
    const { consistency, call } = request;
    const { bindings } = await request.control().listRoleBindings({ consistency }, call);
    return list(bindings, (slice) => slice.map(bindingJson));
  },

  "POST /skep/v1/role-bindings": (request, { body }) =>
    bind(request, body.User, body.Group, { role: body.Role, team: body.Team }),

  "DELETE /skep/v1/role-bindings": (request, { query }) =>
    bind(request, query.user, query.group, { role: "", team: query.team }),

  "GET /skep/v1/tokens": async (request) => {
    const { consistency, call } = request;
    const { tokens } = await request.control().listAccessTokens({ consistency }, call);
    return list(tokens, (slice) => slice.map(accessTokenJson));
  },

  "POST /skep/v1/tokens": async (request, { body }) => {
    const { modules, call } = request;
    const spec = make("AccessTokenSpec", {
      user: body.Name,
      grant: { role: body.Role, team: body.Team },
    });
    const lifetimeMs =
      body.Lifetime === 0 ? DEFAULT_LIFETIME_MS : Math.ceil(body.Lifetime / NS_PER_MS);
    const { token, secret } = await issueToken(
      request.control(),
      { spec, lifetimeMs },
      modules.random,
      call,
    );
    return json({ ...accessTokenJson(token), Token: secret });
  },

  "DELETE /skep/v1/tokens/:id": async (request, { id: ref }) => {
    await request.control().removeAccessToken({ ref }, request.call);
    return empty();
  },
} satisfies Handlers;
