import { assert } from "../../lib/assert.ts";
import { commonFilter, parseFilters } from "../filters.ts";
import { empty, json, list, type Handlers } from "../route.ts";
import { joinTokenJson, readJoinToken } from "../translate/join-token.ts";

const FILTER_KEYS = ["id", "name", "label"];

/** Join tokens created by users; the cluster's own two are in `GET /swarm`. */
export const joinTokenRoutes = {
  "GET /skep/v1/join-tokens": async (request) => {
    const control = request.control();
    const filter = commonFilter(parseFilters(request.query, FILTER_KEYS));
    const { consistency, call } = request;
    const { joinTokens } = await control.listJoinTokens({ filter, page: null, consistency }, call);
    return list(joinTokens, (slice) => slice.map(joinTokenJson));
  },

  "POST /skep/v1/join-tokens": async (request, { body }) => {
    const control = request.control();
    const wanted = readJoinToken(body);
    const { joinToken, token } = await control.createJoinToken(wanted, request.call);
    assert(joinToken, "a response to createJoinToken has a join token");
    return json({ ...joinTokenJson(joinToken), Token: token });
  },

  "DELETE /skep/v1/join-tokens/:id": async (request, { id: ref }) => {
    await request.control().removeJoinToken({ ref }, request.call);
    return empty();
  },
} satisfies Handlers;
