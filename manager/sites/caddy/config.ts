/** Caddy's JSON for the swarm's sites. Users contribute only names, paths and ports that contract/sites/site-option.ts has accepted. */
import { CERTIFICATES_DIR } from "../../../model/sites.ts";
import type { ProxySpec } from "../../../proto/generated.ts";
import type { Host } from "../site-lookup.ts";
import { answer } from "./answers.ts";
import { challengeRoute } from "./challenge.ts";
import { ERROR_PAGES } from "./pages.ts";
import { redirectToHttps } from "./redirects.ts";
import { routeOf } from "./site-route.ts";

/** What holds for all sites. */
export interface Settings {
  /** Of the ACME account's key. */
  readonly thumbprint: string;
  readonly spec: ProxySpec;
}

/** Where Caddy serves those files to itself. Only its own container can reach that. */
const CERTIFICATES_ADDRESS = "127.0.0.1:2020";

function plainRoutes(names: readonly string[], { thumbprint, spec }: Settings): readonly object[] {
  const others = {
    match: [{ host: names }],
    handle: redirectToHttps(spec),
    terminal: true,
  };
  return names.length > 0 ? [challengeRoute(names, thumbprint), others] : [];
}

/** Finds the file for the name in a handshake, which clients may send in any case. */
function certificateRoute(names: readonly string[]): object {
  const choice = {
    handler: "map",
    source: "{http.request.uri.query.server_name}",
    destinations: ["{file_name}"],
    mappings: names.map((name) => ({
      input_regexp: `(?i)^${name.replaceAll(".", "[.]")}$`,
      outputs: [name],
    })),
    defaults: ["none"],
  };
  const file = { handler: "file_server", root: CERTIFICATES_DIR };
  return { handle: [choice, { handler: "rewrite", uri: "/{file_name}" }, file] };
}

/**
 * Each reload drops the requests that arrive at that moment. So the configuration has neither tasks nor certificates: it
 * names virtual addresses, and Caddy reads a certificate for each handshake. Only a change of the sites reloads it.
 */
export function caddyConfig(hosts: readonly Host[], settings: Settings): string {
  const names = hosts.map(({ name }) => name);
  const url = `http://${CERTIFICATES_ADDRESS}/`;
  const server = (listen: string, routes: readonly object[]): object => ({
    listen: [listen],
    routes: [...routes, { handle: answer(404) }],
    errors: ERROR_PAGES,
    protocols: ["h1", "h2"],
    automatic_https: { disable: true },
  });
  const sites = hosts.flatMap(({ routes }) => routes.map(routeOf));
  const servers = {
    certificates: server(CERTIFICATES_ADDRESS, [certificateRoute(names)]),
    http: server(":80", plainRoutes(names, settings)),
    // Without full duplex, Caddy cuts an upload over HTTP/1.1 off if the service begins to answer before it has all of it.
    https: { ...server(":443", sites), enable_full_duplex: true, tls_connection_policies: [{}] },
  };
  const automation = {
    policies: [{ get_certificate: [{ via: "http", url }] }],
    // This URL answers 404, so Caddy never orders a certificate itself.
    on_demand: { permission: { module: "http", endpoint: url } },
  };
  const admin = { config: { persist: false } };
  return JSON.stringify({ admin, apps: { http: { servers }, tls: { automation } } });
}
