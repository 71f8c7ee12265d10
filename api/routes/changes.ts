import { make } from "../../proto/codec.ts";
import { sinceOf } from "../query.ts";
import { json, type Handlers } from "../route.ts";
import { changeJson, proofJson } from "../translate/change.ts";

export const changeRoutes = {
  "GET /skep/v1/changes": async (request, { query }) => {
    const { kind, name, limit, verify } = query;
    const [sinceMs, { consistency }] = [sinceOf(request.query), request];
    const { team = "" } = request.person;
    const ask = make("ListChangesRequest", {
      kind,
      name,
      sinceMs,
      limit,
      verify,
      consistency,
      team,
    });
    const { changes, proof } = await request.control().listChanges(ask, request.call);
    return json({ Changes: changes.map(changeJson), Proof: proof ? proofJson(proof) : undefined });
  },
} satisfies Handlers;
