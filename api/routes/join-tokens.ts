import { assert } from "../../lib/assert.ts";
import type { ApiRequest } from "../api-request.ts";
import { commonFilter, parseFilters } from "../filters.ts";
import { empty, json, list, param, type Reply, type Route } from "../route.ts";
import { joinTokenJson, readJoinToken } from "../translate/join-token.ts";

const FILTER_KEYS = ["id", "name", "label"];

async function listAll(request: ApiRequest): Promise<Reply> {
  const control = request.control();
  const filter = commonFilter(parseFilters(request.query, FILTER_KEYS));
  const { consistency, call } = request;
  const { joinTokens } = await control.listJoinTokens({ filter, page: null, consistency }, call);
  return list(joinTokens, (slice) => slice.map(joinTokenJson));
}

/** The response contains the token itself, which is never shown again. */
async function create(request: ApiRequest): Promise<Reply> {
  const control = request.control();
  const wanted = readJoinToken(request.body);
  const { joinToken, token } = await control.createJoinToken(wanted, request.call);
  assert(joinToken, "a response to createJoinToken has a join token");
  return json({ ...joinTokenJson(joinToken), Token: token }, 201);
}

async function remove(request: ApiRequest): Promise<Reply> {
  await request.control().removeJoinToken({ ref: param(request, "id") }, request.call);
  return empty(204);
}

/** Join tokens created by users; the cluster's own two are in `GET /swarm`. */
export const joinTokenRoutes: readonly Route[] = [
  { method: "GET", path: "/skep/v1/join-tokens", handle: listAll },
  { method: "POST", path: "/skep/v1/join-tokens", handle: create },
  { method: "DELETE", path: "/skep/v1/join-tokens/:id", handle: remove },
];
