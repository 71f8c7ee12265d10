/**
 * How Caddy learns a service's tasks without a reload: it queries its node's DNS server, which lists each task in
 * proportion to its weight.
 */
import type { Route } from "../site-lookup.ts";

/**
 * The address of the node's DNS server inside a task. Caddy makes one lookup at a time for all sites, so TCP is used:
 * while the server restarts, a UDP query would block them all for five seconds, but a connection is refused at once.
 */
export const NAME_SERVER = "tcp/127.0.0.11:53";

/**
 * How long Caddy uses a list of tasks. It must be less than `PROXY_LAG_MS`, the time for which a proxy may still use a
 * task that was taken out of rotation.
 */
const REFRESH = "250ms";

export const servingIdOf = ({ service, source }: Route): string =>
  source?.handover.id ?? service.id;

/** The `dynamic_upstreams` of `reverse_proxy`. If no task serves, or no name server answers, Caddy takes its `upstreams`. */
export function tasksOf(route: Route): object {
  return {
    source: "a",
    name: `tasks.${servingIdOf(route)}.`,
    port: `${route.port}`,
    refresh: REFRESH,
    resolver: { addresses: [NAME_SERVER] },
    versions: { ipv4: true, ipv6: false },
  };
}
