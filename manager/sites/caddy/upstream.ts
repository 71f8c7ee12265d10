/** How Caddy passes a request to a service on a new connection. `pool.ts` handles the requests that reuse connections. */
import { CERTIFICATES_DIR } from "../../../model/sites.ts";
import { HttpsProtocol } from "../../../proto/generated.ts";
import { queueFileOf } from "../queued-requests.ts";
import type { Route } from "../site-lookup.ts";
import { affinityOf, type Affinity } from "./affinity.ts";
import { FORWARDED_HEADERS } from "./front.ts";
import { tasksOf } from "./tasks.ts";
import { MAY_BUFFER_FILE } from "./version.ts";

/** A matcher that no request meets, because the empty one matches all. */
const NO_REQUEST = { not: [{}] } as const;

/** How long a request waits for a replica that accepts its connection. */
const WAIT = "10s";

/** How long a request is queued during the gap of an update, while the old task uses its grace period and the new one starts. */
const QUEUE_WAIT = "60s";

/**
 * Matches small HTTP/1.1 uploads, which are buffered first, because Caddy drops the rest of an upload when the service
 * begins to answer. The limit of a million bytes is about what a connection may hold in headers anyway.
 * `enable_full_duplex` is no alternative: with it, a body that the service does not read can crash Caddy
 * (golang/go#68560).
 */
const SMALL_UPLOAD = {
  // A matcher has only one `file` key. The double negation leaves it free for the marker file that says whether the
  // service's requests are queued.
  not: [{ protocol: "http/2+" }, { not: [hasFile(MAY_BUFFER_FILE)] }],
  header_regexp: { "Content-Length": { pattern: "^[1-9][0-9]{0,5}$" } },
} as const;
const READ_FIRST = { request_buffers: 1 << 20 } as const;

/** Keeps streams open across reloads. Otherwise adding a site would close the WebSockets of all others. */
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
 * The transport and headers of `reverse_proxy` for the service's protocol.
 * @param connections further settings of the transport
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
  // No CA would sign a task's name, so the certificate is not verified. As with plain HTTP, the overlay network
  // decides who answers.
  const tls = { insecure_skip_verify: true, server_name: route.name.replace(/^\*[.]/, "") };
  // With TLS, Caddy 2.11 would replace the visitor's Host with the service's address.
  return {
    transport: { ...transport, tls },
    headers: setting({ Host: ["{http.request.hostport}"] }),
  };
}

/** The `reverse_proxy` handler that opens a new connection for each request, so that the overlay balances every request. */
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
  const queued = hasFile(queueFileOf(route.address));
  const routes = [
    { match: [{ ...queued, ...SMALL_UPLOAD }], handle: proxyTo(route, QUEUE_WAIT, READ_FIRST) },
    { match: [queued], handle: proxyTo(route, QUEUE_WAIT) },
    { match: [SMALL_UPLOAD], handle: proxyTo(route, WAIT, READ_FIRST) },
    { handle: proxyTo(route, WAIT) },
  ];
  return [{ handler: "subroute", routes }];
}
