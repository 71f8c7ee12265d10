import { make } from "../../proto/codec.ts";
import type { ApiRequest } from "../api-request.ts";
import { sinceOf, strictFlag } from "../query.ts";
import { badRequest } from "../request-error.ts";
import { json, type Reply, type Route } from "../route.ts";
import { changeJson, proofJson } from "../translate/change.ts";

/** Changes made by users: `?kind=`, `?name=`, `?since=`, `?limit=`. `?verify=1` also checks the record. */
async function listChanges(request: ApiRequest): Promise<Reply> {
  const { query, consistency } = request;
  const limit = query.get("limit") ?? "0";
  if (!/^\d{1,9}$/.test(limit)) throw badRequest(`invalid limit "${limit}": use a whole number`);
  const ask = make("ListChangesRequest", {
    kind: query.get("kind") ?? "",
    name: query.get("name") ?? "",
    sinceMs: sinceOf(query),
    limit: Number(limit),
    verify: strictFlag(query, "verify"),
    consistency,
  });
  const { changes, proof } = await request.control().listChanges(ask, request.call);
  return json({ Changes: changes.map(changeJson), Proof: proof ? proofJson(proof) : undefined });
}

export const changeRoutes: readonly Route[] = [
  { method: "GET", path: "/skep/v1/changes", handle: listChanges },
];
