/**
 * The routes that enforce a site's IP allowlist. For the leader's site check, its test request to the site, they add
 * headers that say which address the allowlist was applied to.
 */
import { USER_AGENT } from "../web.ts";
import { answer } from "./answers.ts";
import { HIDDEN_VISITOR } from "./front.ts";

/** A response header, set if the client address belongs to a proxy that is not trusted. */
export const UNTRUSTED_HEADER = "Skep-Untrusted";

/** A response header, set if the request has no `X-Forwarded-For`. Its value is the peer's address, a space, and its port. */
export const PEER_HEADER = "Skep-Peer";

const FORWARDED = "X-Forwarded-For";

function setting(name: string, value: string): readonly object[] {
  return [{ handler: "headers", response: { set: { [name]: [value] } } }];
}

const subroute = (...routes: readonly object[]): readonly object[] => [
  { handler: "subroute", routes },
];

const UNTRUSTED = setting(UNTRUSTED_HEADER, "true");

/** In Caddy's matcher, null stands for a header that is absent, and an empty list for one with any value. */
const NOT_FORWARDED = {
  match: [{ header: { [FORWARDED]: null } }],
  handle: setting(PEER_HEADER, "{http.request.remote.host} {http.request.remote.port}"),
} as const;

const FORWARDED_BY_STRANGER = {
  match: [{ header: { [FORWARDED]: [] }, vars: { trusted_proxy: ["false"] } }],
  handle: UNTRUSTED,
} as const;

/**
 * In a site check, the first entry of `X-Forwarded-For` is the leader. If Caddy takes a later entry as the client,
 * that entry is an untrusted proxy.
 */
const STRANGER_IN_CHAIN = {
  match: [{ header_regexp: { [FORWARDED]: { name: "first", pattern: "^([0-9.]+|[0-9a-f:]+)," } } }],
  handle: subroute({
    match: [{ not: [{ vars: { client_ip: ["{http.regexp.first.1}"] } }] }],
    handle: UNTRUSTED,
  }),
} as const;

/**
 * Adds the diagnostic headers for a site check. The leader sends no `X-Forwarded-For`, so any entry comes from a proxy
 * in front.
 */
const FOR_THE_LEADER = {
  match: [{ header: { "User-Agent": [USER_AGENT] } }],
  handle: subroute(NOT_FORWARDED, FORWARDED_BY_STRANGER, STRANGER_IN_CHAIN),
} as const;

function refusal(kind: string, text: string): readonly object[] {
  const body = `This site admits only some addresses, and yours is ${text}.\n`;
  return answer(403, { headers: { "Skep-Proxy": [kind] }, body });
}

/**
 * Refuses requests whose visitor address is unknown. Otherwise a range that includes a load balancer's address would
 * admit all its visitors.
 */
const NOT_HIDDEN = {
  match: [HIDDEN_VISITOR],
  handle: refusal(
    "hidden",
    "not known: the request comes from a trusted proxy that has named no visitor outside the trusted ranges",
  ),
} as const;

export function rangeRoutes(allow: readonly string[]): readonly object[] {
  const isOutside = { not: [{ client_ip: { ranges: allow } }] };
  const strangers = { match: [isOutside], handle: refusal("refused", "not among them") };
  return [FOR_THE_LEADER, NOT_HIDDEN, strangers];
}
