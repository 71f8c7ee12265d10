/** How Caddy treats a CDN or load balancer in front of it: which forwarded addresses and schemes it trusts. */
import { isWildcardName } from "../../../contract/sites/site-option.ts";
import type { ProxySpec } from "../../../proto/generated.ts";
import type { Host } from "../site-lookup.ts";
import { redirectToHttps } from "./redirects.ts";

const SCHEME = "X-Forwarded-Proto";

/** How long a new connection may stay silent before it counts as one without the PROXY protocol. */
const HEADER_WAIT = "5s";

/**
 * A server's settings for trusted proxies. Each proxy appends its client to `X-Forwarded-For`, and entries further
 * left may be forged by that client. So strict mode takes the rightmost address that is not a trusted proxy's.
 */
export function trustOf({ trustedProxies: ranges, acceptsProxyProtocol }: ProxySpec): object {
  if (ranges.length === 0) return {};
  // The PROXY protocol header is optional. An untrusted peer that sends one is refused, so that a missing range is noticed.
  const header = {
    wrapper: "proxy_protocol",
    allow: ranges,
    fallback_policy: "REJECT",
    timeout: HEADER_WAIT,
  };
  return {
    trusted_proxies: { source: "static", ranges },
    trusted_proxies_strict: 1,
    // The header precedes the handshake. A server without TLS ignores the second entry.
    ...(acceptsProxyProtocol && { listener_wrappers: [header, { wrapper: "tls" }] }),
  };
}

/**
 * The forwarding headers of a request to a service. They are overwritten, because Caddy would pass on all that a
 * trusted proxy sent, including values that a visitor forged.
 */
export const FORWARDED_HEADERS = {
  "X-Forwarded-For": ["{http.vars.client_ip}"],
  "X-Forwarded-Host": ["{http.request.hostport}"],
} as const;

/**
 * Matches a request whose client address is that of a trusted proxy, which means that the proxy did not forward the
 * visitor's address.
 */
export const HIDDEN_VISITOR = { vars: { hidden_visitor: ["yes"] } } as const;

/** Sets the variable that {@link HIDDEN_VISITOR} matches, so that no site has to repeat the trusted ranges. */
export function hiddenVisitorRoutes({ trustedProxies: ranges }: ProxySpec): readonly object[] {
  const handle = [{ handler: "vars", hidden_visitor: "yes" }];
  return ranges.length === 0 ? [] : [{ match: [{ client_ip: { ranges } }], handle }];
}

/** For port 80: redirects to HTTPS, unless a trusted proxy has ended TLS. Only such a request gets past these routes. */
export function redirectRoutes(
  hosts: readonly Pick<Host, "name" | "leavesTls">[],
  spec: ProxySpec,
): readonly object[] {
  const { trustedProxies: ranges } = spec;
  const host = hosts.map(({ name }) => name);
  const redirected = { handle: redirectToHttps(spec), terminal: true };
  if (ranges.length === 0) return [{ match: [{ host }], ...redirected }];
  const isTrusted = { remote_ip: { ranges } };
  const says = (scheme: string): object => ({ header: { [SCHEME]: [scheme] } });
  // A proxy may add its header without removing the visitor's, so no value may say `http`.
  const isSecure = { ...isTrusted, ...says("https"), not: [says("http")] };
  const others = { match: [{ host, not: [isSecure] }], ...redirected };
  const fronted = hosts.filter(({ leavesTls }) => leavesTls).map(({ name }) => name);
  if (fronted.length === 0) return [others];
  // Many proxies send no `X-Forwarded-Proto` by default. For sites with `skep.https.tls=front`, a missing header means HTTPS.
  // A wildcard with that option does not apply to names that have sites of their own.
  const own = hosts.flatMap(({ name, leavesTls }) =>
    leavesTls || isWildcardName(name) ? [] : name,
  );
  const silent = {
    match: [{ host: fronted, not: [{ host: own }], ...isTrusted, header: { [SCHEME]: null } }],
    handle: [{ handler: "headers", request: { set: { [SCHEME]: ["https"] } } }],
  };
  return [silent, others];
}
