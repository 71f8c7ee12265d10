/** Invitations, and the logins of the command line. */
import { createPublicKey } from "node:crypto";
import type { Grant } from "../../contract/api/access-types.ts";
import { invitedRole } from "../../contract/views/roles.ts";
import { make } from "../../proto/codec.ts";
import { TokenPurpose, type AccessTokenSpec } from "../../proto/generated.ts";
import { digestOf } from "../access/tokens.ts";
import { localCaller, type ApiRequest } from "../api-request.ts";
import { badRequest } from "../request-error.ts";
import { empty, json, type Handlers } from "../route.ts";
import { bindingJson, grantJson } from "../translate/access.ts";
import { lifetimeMsOf, newTokenJson } from "./access.ts";

const INVITATION_DAYS = 3;
export const LOGIN_MS = 30 * 86_400_000;
const { CERTIFICATE, INVITATION, LOGIN, PROGRAM } = TokenPurpose;

/** The token of the request. Throws 400 unless it has one of `purposes`. */
function presented(
  { person }: ApiRequest,
  ...purposes: TokenPurpose[]
): { readonly id: string; readonly spec: AccessTokenSpec } {
  const { id = "", spec } = person.accessToken ?? {};
  if (spec && purposes.includes(spec.purpose)) return { id, spec };
  const others = purposes.length > 1 ? ", an invitation or a program's token" : "";
  throw badRequest(`this request must be authenticated with the token of "swarm login"${others}`);
}

function publicKeyIn(pem: string): Buffer {
  try {
    return createPublicKey(pem).export({ type: "spki", format: "der" });
  } catch {
    throw badRequest("PublicKey is not a public key in PEM format");
  }
}

export const loginRoutes = {
  "POST /skep/v1/invitations": async (request, { body }) => {
    const { User: user, Team: team } = body;
    const { consistency, call } = request;
    const control = request.control();
    if (!(await control.getAccessPort({ consistency }, call)).setting)
      throw badRequest(
        'nobody could use an invitation while the access port is closed: run "swarm access open" first',
      );
    const grants = async (): Promise<readonly Grant[]> =>
      (await control.listRoleBindings({ consistency }, call)).bindings
        .map(bindingJson)
        .flatMap(({ User, Role, Team }) => (User === user ? [{ Role, Team }] : []));
    const before = await grants();
    const keepsRoles = !body.Role && before.some(({ Team }) => team === "" || Team === team);
    if (!keepsRoles && !body.Role && team === "")
      throw badRequest(`${user} has no role yet: choose a team, or a role for the whole swarm`);
    const token = await newTokenJson(request, {
      spec: make("AccessTokenSpec", { user, purpose: INVITATION }),
      lifetimeMs: lifetimeMsOf(body.Lifetime, INVITATION_DAYS),
      binds: keepsRoles ? null : { role: body.Role || invitedRole(before, team), team },
    });
    return json({ ...token, Grants: await grants() });
  },

  "POST /skep/v1/login": async (request) => {
    const { id, spec } = presented(request, INVITATION, LOGIN, PROGRAM);
    const isKept = spec.purpose === PROGRAM;
    const token = await newTokenJson(request, {
      spec: { ...spec, purpose: LOGIN, parentId: isKept ? id : spec.parentId },
      lifetimeMs: LOGIN_MS,
      replacesId: isKept ? "" : id,
    });
    const Grants = request.person.grants?.map(grantJson) ?? [];
    return json({ ...token, Grants, ClusterID: localCaller(request.modules).clusterId });
  },

  "POST /skep/v1/login/keys": async (request, { body }) => {
    const { id, spec } = presented(request, LOGIN);
    const wanted = make("CreateAccessTokenRequest", {
      spec: { ...spec, purpose: CERTIFICATE, parentId: id },
      digest: digestOf("key", publicKeyIn(body.PublicKey)),
      lifetimeMs: LOGIN_MS,
    });
    await request.control().createAccessToken(wanted, request.call);
    return empty();
  },

  "DELETE /skep/v1/login": async (request) => {
    await request.control().removeAccessToken({ ref: presented(request, LOGIN).id }, request.call);
    return empty();
  },
} satisfies Handlers;
