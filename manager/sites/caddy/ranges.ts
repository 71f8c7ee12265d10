/** The routes that admit only some addresses, and that tell the leader's test request whose address they have judged. */
import { USER_AGENT } from "../web.ts";
import { answer } from "./answers.ts";
import { HIDDEN_VISITOR } from "./front.ts";

/** Set if the client is a proxy that is not trusted. */
export const UNTRUSTED_HEADER = "Skep-Untrusted";

/** Set if no proxy has named a visitor: the peer's address, a space, and its port. */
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

/** The first of several entries is the leader. If Caddy takes another for the client, that is a proxy which it does not trust. */
const STRANGER_IN_CHAIN = {
  match: [{ header_regexp: { [FORWARDED]: { name: "first", pattern: "^([0-9.]+|[0-9a-f:]+)," } } }],
  handle: subroute({
    match: [{ not: [{ vars: { client_ip: ["{http.regexp.first.1}"] } }] }],
    handle: UNTRUSTED,
  }),
} as const;

/** The test request has no `X-Forwarded-For` of its own. */
const FOR_THE_LEADER = {
  match: [{ header: { "User-Agent": [USER_AGENT] } }],
  handle: subroute(NOT_FORWARDED, FORWARDED_BY_STRANGER, STRANGER_IN_CHAIN),
} as const;

function refusal(kind: string, text: string): readonly object[] {
  const body = `This site admits only some addresses, and yours is ${text}.\n`;
  return answer(403, { headers: { "Skep-Proxy": [kind] }, body });
}

/** A range that has a balancer's own address would otherwise admit all its visitors. */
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
