/**
 * Caddy writes the requests of all sites to its own output, which no team may read, and whose size the Docker Engine
 * limits. Each line names its service, and manager/logs/requests.ts shows it to the readers of that service's log.
 */
import { ACCESS_LOGGER, loggerOf } from "../../../model/sites.ts";
import type { Host, Route } from "../site-lookup.ts";

/**
 * Log sampling for each service on each proxy: 100 lines a second, and then one in a hundred. A flood on one site does
 * not displace other sites' lines.
 */
const SAMPLING = { interval: 1e9, first: 100, thereafter: 100 } as const;

const DELETE = { filter: "delete" } as const;

/** A log filter that truncates a value, and cuts off its query string, which may contain passwords. */
const cutAt = (charsMax: number): object => ({
  filter: "regexp",
  regexp: `(?s)^([^?]{0,${charsMax}}).*`,
  value: "$1",
});

const FIELDS = {
  "request>headers": DELETE,
  "request>tls": DELETE,
  resp_headers: DELETE,
  "request>method": cutAt(20),
  "request>host": cutAt(260),
  "request>uri": cutAt(500),
};

const ENCODER = { format: "filter", wrap: { format: "json" }, fields: FIELDS } as const;

const ERROR_LOGGER = "http.log.error";

const isLogged = ({ service }: Route): boolean => service.spec?.https?.logs ?? false;

export function logRoutes(route: Route): readonly object[] {
  const naming = { handler: "vars", access_logger_names: [route.service.id] };
  return isLogged(route) ? [{ handle: [naming] }] : [];
}

/** Caddy lowers an error for which it shows a page to the level `DEBUG`. Admins still need its cause. */
const FAILURES = {
  include: [ERROR_LOGGER],
  level: "DEBUG",
  encoder: ENCODER,
  sampling: SAMPLING,
} as const;

const UPSTREAM_LOGGER = "http.handlers.reverse_proxy";

/**
 * The reverse proxy's log, without the request field and sampled. Caddy encodes that field for every request even if
 * it logs nothing, and logs each request that finds no task, which could displace the lines of other sites.
 */
const UPSTREAMS = {
  include: [UPSTREAM_LOGGER],
  encoder: { ...ENCODER, fields: { request: DELETE } },
  sampling: { ...SAMPLING, first: 10 },
} as const;

/** The logging settings for the root of Caddy's configuration, and for each server. */
export function accessLogs(hosts: readonly Host[]): {
  readonly root: object;
  readonly server: object;
} {
  const logged = hosts.flatMap(({ routes }) => routes.filter(isLogged));
  const logOf = (id: string): object => ({
    include: [loggerOf(id)],
    writer: { output: "stdout" },
    encoder: ENCODER,
    sampling: SAMPLING,
  });
  const own = Object.fromEntries(logged.map(({ service: { id } }) => [`site-${id}`, logOf(id)]));
  const logs = {
    default: { exclude: [ACCESS_LOGGER, ERROR_LOGGER, UPSTREAM_LOGGER], encoder: ENCODER },
    failures: FAILURES,
    upstreams: UPSTREAMS,
    ...own,
  };
  return { root: { logging: { logs } }, server: logged.length > 0 ? { logs: {} } : {} };
}
