/** How Caddy learns the tasks of a service without a reload: it asks its node's name server, which repeats them by their turns. */
import type { Route } from "../site-lookup.ts";

/**
 * Where a task reaches that server. Caddy makes one lookup at a time for all sites. While the server restarts, a query over UDP
 * would hold them all up for five seconds, whereas a connection is refused at once.
 */
export const NAME_SERVER = "tcp/127.0.0.11:53";

/** How long Caddy uses a list of tasks. It must be less than `PROXY_LAG_MS`. */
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
