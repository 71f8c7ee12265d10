import { assert } from "../../lib/assert.ts";
import type * as Json from "../../contract/api/access-types.ts";
import {
  parseAmount,
  QUOTA_RESOURCES,
  type QuotaRequest,
  type QuotaUse,
} from "../../contract/api/quotas.ts";
import { make } from "../../proto/codec.ts";
import type { ResourceAmount, Team } from "../../proto/generated.ts";
import { listExceptions } from "../access/exceptions.ts";
import { badRequest } from "../request-error.ts";
import { empty, json, type Handlers } from "../route.ts";
import { metaJson, some } from "../translate/common.ts";

function teamJson({ id, meta, spec }: Team, used: readonly ResourceAmount[] = []): Json.Team {
  const Quota = QUOTA_RESOURCES.map((Resource): QuotaUse => {
    const amountIn = (all: typeof used = []): number | undefined =>
      all.find(({ resource }) => resource === Resource)?.amount;
    return { Resource, Used: amountIn(used) ?? 0, Limit: amountIn(spec?.quota) };
  });
  return {
    ID: id,
    ...metaJson(meta),
    Name: spec?.annotations?.name ?? "",
    Quota,
    NotifyAddresses: some(spec?.notifyAddresses),
    Domains: some(spec?.domains),
  };
}

/** The limits that a request names; -1 for `none`. */
function readQuota(given: QuotaRequest = {}): readonly ResourceAmount[] {
  return QUOTA_RESOURCES.flatMap((resource) => {
    const text = given[resource];
    return text ? { resource, amount: text === "none" ? -1 : parseAmount(resource, text) } : [];
  });
}

export const teamRoutes = {
  "GET /skep/v1/teams": async ({ control, consistency, call, person }) => {
    const { teams, usage } = await control().listTeams({ consistency, withUsage: true }, call);
    const isShown = ({ Name }: Json.Team): boolean =>
      person.label === "" || (person.grants ?? []).some(({ team }) => team === "" || team === Name);
    return json(teams.map((team, at) => teamJson(team, usage[at]?.used)).filter(isShown));
  },

  "POST /skep/v1/teams": async (request, { body }) => {
    const quota = readQuota(body.Quota).filter(({ amount }) => amount >= 0);
    const spec = make("TeamSpec", { annotations: { name: body.Name, labels: {} }, quota });
    const { team } = await request.control().createTeam({ spec }, request.call);
    assert(team, "a response to createTeam has a team");
    return json(teamJson(team));
  },

  "POST /skep/v1/teams/:name/quota": async (request, { name, body }) => {
    const limits = readQuota(body);
    if (limits.length === 0) throw badRequest(`name a limit: ${QUOTA_RESOURCES.join(", ")}`);
    await request.control().setQuota({ name, limits }, request.call);
    return empty();
  },

  "POST /skep/v1/teams/:name/domains": async ({ control, call }, { name, body }) => {
    await control().grantDomains({ team: name, add: body.Add, remove: body.Remove }, call);
    return empty();
  },

  "GET /skep/v1/rule-exceptions": async (request, { query }) =>
    json(await listExceptions(request, query.stack)),

  "DELETE /skep/v1/teams/:name": async (request, { name }) => {
    await request.control().removeTeam({ name }, request.call);
    return empty();
  },
} satisfies Handlers;
