/** How Caddy passes a request to a service on a connection of its own. Those in `pool.ts` share theirs. */
import { CERTIFICATES_DIR } from "../../../model/sites.ts";
import { HttpsProtocol } from "../../../proto/generated.ts";
import { holdFileOf } from "../held-requests.ts";
import type { Route } from "../site-lookup.ts";
import { affinityOf, type Affinity } from "./affinity.ts";
import { FORWARDED_HEADERS } from "./front.ts";
import { tasksOf } from "./tasks.ts";
import { MAY_BUFFER_FILE } from "./version.ts";

/** A matcher that no request meets, because the empty one matches all. */
const NO_REQUEST = { not: [{}] } as const;

/** How long a request waits for a replica that accepts its connection. */
const WAIT = "10s";

/** The same during the gap of an update, in which a program uses its grace period, and another starts. */
const HOLD = "60s";

/**
 * Over HTTP/1.1, Caddy drops the rest of an upload when the service begins to answer. So it first reads a body that announces less
 * than a million bytes, which is about what a connection may hold in headers anyway. `enable_full_duplex` is no alternative: with it,
 * a body that the service does not read can crash Caddy (golang/go#68560).
 */
const SMALL_UPLOAD = {
  // The double negation leaves `file` free for a second file that must exist too.
  not: [{ protocol: "http/2+" }, { not: [hasFile(MAY_BUFFER_FILE)] }],
  header_regexp: { "Content-Length": { pattern: "^[1-9][0-9]{0,5}$" } },
} as const;
const READ_FIRST = { request_buffers: 1 << 20 } as const;

/** Otherwise a new site would close the WebSockets of all others. */
export const KEEPS_STREAMS = { stream_close_delay: "720h" } as const;

const NEW_CONNECTIONS = { keep_alive: { enabled: false } } as const;

const protocolOf = ({ service, source }: Route): HttpsProtocol =>
  (source?.handover.https ?? service.spec?.https)?.protocol ?? HttpsProtocol.HTTP;

export const speaksH2c = (route: Route): boolean =>
  protocolOf(route) === HttpsProtocol.H2C || protocolOf(route) === HttpsProtocol.GRPC;

function setting(more: object = {}): object {
  return { request: { set: { ...FORWARDED_HEADERS, ...more } } };
}

/**
 * The part of `reverse_proxy` that speaks the service's protocol.
 * @param connections more settings of its transport
 */
export function speaking(route: Route, connections: object): object {
  const transport = { protocol: "http", ...connections };
  if (speaksH2c(route))
    return {
      transport: { ...transport, versions: ["h2c"] },
      // Caddy 2.8 ignores `keep_alive` for h2c, and would stay with one task. Go obeys this header, and does not send it.
      headers: setting({ Connection: ["close"] }),
    };
  if (protocolOf(route) !== HttpsProtocol.HTTPS) return { transport, headers: setting() };
  // A task has no name that a CA would sign. The overlay decides who answers, as it does for plain HTTP.
  const tls = { insecure_skip_verify: true, server_name: route.name.replace(/^\*[.]/, "") };
  // With TLS, Caddy 2.11 would replace the visitor's Host with the service's address.
  return {
    transport: { ...transport, tls },
    headers: setting({ Host: ["{http.request.hostport}"] }),
  };
}

/** Each request has a new connection, which the overlay passes to the task whose turn it is. */
export function reverseProxy(route: Route, duration = WAIT, affinity?: Affinity): object {
  return {
    handler: "reverse_proxy",
    upstreams: [{ dial: `${route.address}:${route.port}` }],
    dynamic_upstreams: affinity && tasksOf(route),
    ...speaking(route, NEW_CONNECTIONS),
    load_balancing: {
      selection_policy: affinity?.policy,
      // A refused connection is tried again, which bridges the gap between a stopped task and its successor.
      try_duration: duration,
      try_interval: "250ms",
      // By default Caddy also repeats a GET that was delivered, so one that crashes its server would stop every replica.
      retry_match: [NO_REQUEST],
    },
    ...KEEPS_STREAMS,
  };
}

function proxyTo(route: Route, duration: string, more: object = {}): readonly object[] {
  const affinity = affinityOf(route);
  return [...(affinity?.before ?? []), { ...reverseProxy(route, duration, affinity), ...more }];
}

export function hasFile(name: string): object {
  return { file: { root: CERTIFICATES_DIR, try_files: [`/${name}`] } };
}

export function upstreamOf(route: Route): readonly object[] {
  const held = hasFile(holdFileOf(route.address));
  const routes = [
    { match: [{ ...held, ...SMALL_UPLOAD }], handle: proxyTo(route, HOLD, READ_FIRST) },
    { match: [held], handle: proxyTo(route, HOLD) },
    { match: [SMALL_UPLOAD], handle: proxyTo(route, WAIT, READ_FIRST) },
    { handle: proxyTo(route, WAIT) },
  ];
  return [{ handler: "subroute", routes }];
}
