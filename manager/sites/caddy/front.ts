/** What Caddy takes from a CDN or balancer in front of it. */
import { isWildcardName } from "../../../contract/sites/site-option.ts";
import type { ProxySpec } from "../../../proto/generated.ts";
import type { Host } from "../site-lookup.ts";
import { redirectToHttps } from "./redirects.ts";

const SCHEME = "X-Forwarded-Proto";

/** How long a new connection may stay silent before it counts as one without the PROXY protocol. */
const HEADER_WAIT = "5s";

/**
 * The settings of a server. A proxy adds its client to the right of `X-Forwarded-For`, and what stands further left may be that
 * client's invention. So the strict mode takes the last address that is not a trusted proxy's.
 */
export function trustOf({ trustedProxies: ranges, acceptsProxyProtocol }: ProxySpec): object {
  if (ranges.length === 0) return {};
  // The header is optional for everybody. A stranger that sends one is refused, so that a missing range is noticed.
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
 * The headers of a request to a service. Caddy would pass on all that a trusted proxy has sent, and with it what that proxy has
 * passed on from a visitor.
 */
export const FORWARDED_HEADERS = {
  "X-Forwarded-For": ["{http.vars.client_ip}"],
  "X-Forwarded-Host": ["{http.request.hostport}"],
} as const;

/** Matches a request whose client is still a trusted proxy, which has therefore not named its visitor. */
export const HIDDEN_VISITOR = { vars: { hidden_visitor: ["yes"] } } as const;

/** Marks those requests, so that no site has to repeat the ranges. */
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
  // A proxy may add its own header to the visitor's.
  const isSecure = { ...isTrusted, ...says("https"), not: [says("http")] };
  const others = { match: [{ host, not: [isSecure] }], ...redirected };
  const fronted = hosts.filter(({ leavesTls }) => leavesTls).map(({ name }) => name);
  if (fronted.length === 0) return [others];
  // Many proxies name no scheme unless they are told to. For these sites the user has named it.
  // A wildcard among them does not speak for a name that has a site of its own.
  const own = hosts.flatMap(({ name, leavesTls }) =>
    leavesTls || isWildcardName(name) ? [] : name,
  );
  const silent = {
    match: [{ host: fronted, not: [{ host: own }], ...isTrusted, header: { [SCHEME]: null } }],
    handle: [{ handler: "headers", request: { set: { [SCHEME]: ["https"] } } }],
  };
  return [silent, others];
}
