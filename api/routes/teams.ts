import { assert } from "../../lib/assert.ts";
import type * as Json from "../../lib/docker-api/access-types.ts";
import { make } from "../../proto/codec.ts";
import type { Team } from "../../proto/generated.ts";
import { empty, json, type Handlers } from "../route.ts";
import { metaJson } from "../translate/common.ts";

function teamJson({ id, meta, spec }: Team): Json.Team {
  return { ID: id, ...metaJson(meta), Name: spec?.annotations?.name ?? "" };
}

export const teamRoutes = {
  "GET /skep/v1/teams": async (request) => {
    const { consistency, call, person } = request;
    const { teams } = await request.control().listTeams({ consistency }, call);
    const isShown = ({ Name }: Json.Team): boolean =>
      person.label === "" || (person.grants ?? []).some(({ team }) => team === "" || team === Name);
    return json(teams.map(teamJson).filter(isShown));
  },

  "POST /skep/v1/teams": async (request, { body }) => {
    const spec = make("TeamSpec", { annotations: { name: body.Name, labels: {} } });
    const { team } = await request.control().createTeam({ spec }, request.call);
    assert(team, "a response to createTeam has a team");
    return json(teamJson(team));
  },

  "DELETE /skep/v1/teams/:name": async (request, { name }) => {
    await request.control().removeTeam({ name }, request.call);
    return empty();
  },
} satisfies Handlers;
