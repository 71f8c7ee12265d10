/**
 * Builds the JSON configuration of Caddy, the swarm's HTTPS proxy. A site is a domain, or a path of one, that it
 * serves. All user-supplied text in it has been validated by contract/sites/site-option.ts or ../passwords.ts.
 */
import { isWildcardName } from "../../../contract/sites/site-option.ts";
import { certificateFileOf, CERTIFICATES_DIR } from "../../../model/sites.ts";
import type { ProxySpec } from "../../../proto/generated.ts";
import type { DownHost } from "../down-sites.ts";
import type { Host } from "../site-lookup.ts";
import { TEMPORARY_FILE } from "../temporary-certificate.ts";
import { accessLogs } from "./access-log.ts";
import { answer } from "./answers.ts";
import { challengeRoute } from "./challenge.ts";
import { DOWN_PAGE, ERROR_PAGES } from "./pages.ts";
import { hiddenVisitorRoutes, redirectRoutes, trustOf } from "./front.ts";
import { checkRoutes } from "./service-check.ts";
import { routeOf } from "./site-route.ts";

/** The settings that apply to all sites. */
export interface Settings {
  /** The thumbprint of the ACME account's key. */
  readonly thumbprint: string;
  /**
   * The ACME account's private key. Without it, the leader cannot check the services behind sites with a password or an
   * IP allowlist.
   */
  readonly accountKey?: string;
  readonly spec: ProxySpec;
}

/** The address at which Caddy serves the certificate files to itself. Only its own container can reach it. */
const CERTIFICATES_ADDRESS = "127.0.0.1:2020";

/** The route that serves the certificate file for a handshake's server name, ignoring case, or else the temporary certificate. */
function certificateRoute(names: readonly string[]): object {
  const choice = {
    handler: "map",
    source: "{http.request.uri.query.server_name}",
    destinations: ["{file_name}", "{spare_name}"],
    // The first match counts, and an exact name wins over a wildcard.
    mappings: names
      .toSorted((a, b) => Number(isWildcardName(a)) - Number(isWildcardName(b)))
      .map((name) => ({
        input_regexp: `(?i)^${name.replaceAll(".", "[.]").replace("*", "[^.]+")}$`,
        outputs: [certificateFileOf(name), TEMPORARY_FILE],
      })),
    defaults: ["none", "none"],
  };
  const file = { handler: "file_server", root: CERTIFICATES_DIR };
  const own = [
    { handler: "rewrite", uri: "/{file_name}" },
    { ...file, pass_thru: true },
  ];
  return { handle: [choice, ...own, { handler: "rewrite", uri: "/{spare_name}" }, file] };
}

/**
 * The 503 page for the hosts of removed services. Served names are excluded, so that a removed wildcard does not
 * answer for their unknown paths.
 */
function downRoutes(down: readonly DownHost[], served: readonly string[]): readonly object[] {
  const match = [{ host: down.map(({ name }) => name), not: [{ host: served }] }];
  return down.length > 0 ? [{ match, handle: DOWN_PAGE, terminal: true }] : [];
}

/**
 * Each reload of Caddy drops the requests that arrive at that moment. So the configuration lists neither tasks nor
 * certificates: it names virtual addresses, and Caddy reads a certificate for each handshake. Only a change of the
 * sites causes a reload.
 */
export function caddyConfig(
  hosts: readonly Host[],
  settings: Settings,
  down: readonly DownHost[] = [],
): string {
  const { thumbprint, accountKey, spec } = settings;
  const names = hosts.map(({ name }) => name);
  const url = `http://${CERTIFICATES_ADDRESS}/`;
  const logs = accessLogs(hosts);
  const server = (listen: string, routes: readonly object[]): object => ({
    listen: [listen],
    routes: [...routes, { handle: answer(404) }],
    errors: ERROR_PAGES,
    protocols: ["h1", "h2"],
    automatic_https: { disable: true },
    ...logs.server,
  });
  const sites = [...hosts.flatMap(({ routes }) => routes.map(routeOf)), ...downRoutes(down, names)];
  const all = [...hosts, ...down];
  const challenges = names.length > 0 ? [challengeRoute(names, thumbprint)] : [];
  const checks = accountKey ? checkRoutes(hosts, accountKey) : [];
  const redirects = all.length > 0 ? redirectRoutes(all, spec) : [];
  // Both ports serve the same routes in the same way, so that no option of a site can be bypassed.
  const forVisitors = (listen: string, routes: readonly object[]): object => ({
    ...server(listen, [...challenges, ...hiddenVisitorRoutes(spec), ...routes]),
    ...trustOf(spec),
  });
  const servers = {
    certificates: server(CERTIFICATES_ADDRESS, [certificateRoute(all.map(({ name }) => name))]),
    http: forVisitors(":80", [...redirects, ...(spec.trustedProxies.length > 0 ? sites : [])]),
    https: { ...forVisitors(":443", [...checks, ...sites]), tls_connection_policies: [{}] },
  };
  const automation = {
    policies: [{ get_certificate: [{ via: "http", url }] }],
    // This URL answers 404, so Caddy never orders a certificate itself.
    on_demand: { permission: { module: "http", endpoint: url } },
  };
  const admin = { config: { persist: false } };
  return JSON.stringify({ admin, ...logs.root, apps: { http: { servers }, tls: { automation } } });
}
