import { make } from "../../proto/codec.ts";
import { sinceOf } from "../query.ts";
import { json, type Handlers } from "../route.ts";
import { changeJson, proofJson } from "../translate/change.ts";

export const changeRoutes = {
  "GET /skep/v1/changes": async (request, { query }) => {
    const { kind, name, limit, verify } = query;
    const sinceMs = sinceOf(request.query);
    const { control, consistency, call, person } = request;
    const wanted = { kind, name, sinceMs, limit, verify, consistency, team: person.team ?? "" };
    const ask = make("ListChangesRequest", wanted);
    const { changes, proof } = await control().listChanges(ask, call);
    return json({ Changes: changes.map(changeJson), Proof: proof ? proofJson(proof) : undefined });
  },
} satisfies Handlers;
