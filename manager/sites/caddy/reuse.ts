/**
 * Which requests reuse a connection to their service.
 *
 * If a reused connection breaks before the answer, Go sends a GET again, whatever Caddy's `retry_match` says. It repeats that
 * until it has to open a new connection, so with a shared pool one request can be delivered any number of times. Here each pool
 * belongs to one connection of a visitor, which has one request at a time. So the second delivery is always the last.
 * It goes to the virtual address, and so saves a request whose task has just stopped or closed the idle connection.
 */
import type { Route } from "../site-lookup.ts";

/** Matchers of the requests that need a new connection. */
export const NO_REUSE = [
  // Over HTTP/2 a visitor has several requests at a time. One that Go does not repeat would be lost with its connection.
  { not: [{ protocol: "http/1.1", method: ["GET", "HEAD"], header: { "Content-Length": null } }] },
  // A PROXY header without a port does not tell a visitor's connections apart.
  { vars: { "{http.request.remote.port}": ["0"] } },
] as const;

/** Idle connections of one proxy to one site. Each may occupy a thread of the service. */
const IDLE_MAX = 64;

/** An idle connection is closed before common servers close it: gunicorn does after two seconds. */
export const KEEP_ALIVE = {
  idle_timeout: "500ms",
  max_idle_conns: IDLE_MAX,
  max_idle_conns_per_host: 1,
} as const;

/**
 * Go has a pool for each text of an address. So the virtual address is written as IPv6 (RFC 4291, 2.5.5.2), with a zone that names
 * the pool and means nothing for IPv4. With the current second in it, no connection gets requests for longer than `PROXY_LAG_MS`.
 */
export function pooledAddress({ address, port }: Route): string {
  const pool = "{http.request.remote.host}-{http.request.remote.port}-{time.now.unix}";
  return `[::ffff:${address}%${pool}]:${port}`;
}
