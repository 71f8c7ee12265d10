/** Caddy's JSON for the swarm's sites. Users contribute only names, paths and ports that contract/sites/site-option.ts has accepted. */
import { createHash, createPublicKey } from "node:crypto";
import { CERTIFICATES_DIR } from "../../model/sites.ts";
import type { Host, Route } from "./site-lookup.ts";
import { holdFileOf } from "./held-requests.ts";

export const CHALLENGE_PATH = "/.well-known/acme-challenge/";

/** Where Caddy serves those files to itself. Only its own container can reach that. */
const CERTIFICATES_ADDRESS = "127.0.0.1:2020";

/** A matcher that no request meets, because the empty one matches all. */
const NO_REQUEST = { not: [{}] } as const;

/** How long a request waits for a replica that accepts its connection. */
const WAIT = "10s";

/** The same during the gap of an update, in which a program uses its grace period, and another starts. */
const HOLD = "60s";

/** What follows the token in the answer to an HTTP challenge: the thumbprint of the account's key (RFC 7638). */
export function thumbprintOf(accountKey: string): string {
  const { crv, kty, x, y } = createPublicKey(accountKey).export({ format: "jwk" });
  return createHash("sha256").update(JSON.stringify({ crv, kty, x, y })).digest("base64url");
}

function answer(status: number, more: object = {}): readonly object[] {
  return [{ handler: "static_response", status_code: status, ...more }];
}

function redirect(host: string): readonly object[] {
  return answer(308, { headers: { Location: [`https://${host}{http.request.uri}`] } });
}

function handlersOf({ name, address, port }: Route): readonly object[] {
  if (port === 0) return redirect(name.slice("www.".length));
  if (address === "") return answer(503);
  const proxy = (duration: string): object => ({
    handler: "reverse_proxy",
    upstreams: [{ dial: `${address}:${port}` }],
    // The swarm balances connections. One that was reused would miss a canary, and break when its task stops.
    transport: { protocol: "http", keep_alive: { enabled: false } },
    // A refused connection is tried again, which bridges the gap between a stopped task and its successor.
    // By default Caddy also repeats a GET that was delivered, so one that crashes its server would stop every replica.
    load_balancing: { try_duration: duration, try_interval: "250ms", retry_match: [NO_REQUEST] },
    // Otherwise a new site would close the WebSockets of all others.
    stream_close_delay: "720h",
  });
  const file = { root: CERTIFICATES_DIR, try_files: [`/${holdFileOf(address)}`] };
  const routes = [{ match: [{ file }], handle: [proxy(HOLD)] }, { handle: [proxy(WAIT)] }];
  return [{ handler: "subroute", routes }];
}

function routeOf(route: Route): object {
  const { name, path } = route;
  const match = { host: [name], ...(path !== "" && { path: [path, `${path}/*`] }) };
  return { match: [match], handle: handlersOf(route), terminal: true };
}

/** The answer to a challenge depends only on its token, so every proxy has it without being told (RFC 8555, 8.3). */
function plainRoutes(names: readonly string[], thumbprint: string): readonly object[] {
  const pattern = `^${CHALLENGE_PATH.replace(".", "[.]")}([A-Za-z0-9_-]+)$`;
  const challenge = {
    match: [{ host: names, path_regexp: { name: "token", pattern } }],
    handle: answer(200, { body: `{http.regexp.token.1}.${thumbprint}` }),
    terminal: true,
  };
  const others = {
    match: [{ host: names }],
    handle: redirect("{http.request.host}"),
    terminal: true,
  };
  return names.length > 0 ? [challenge, others] : [];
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
export function caddyConfig(hosts: readonly Host[], thumbprint: string): string {
  const names = hosts.map(({ name }) => name);
  const url = `http://${CERTIFICATES_ADDRESS}/`;
  const server = (listen: string, routes: readonly object[]): object => ({
    listen: [listen],
    routes: [...routes, { handle: answer(404) }],
    protocols: ["h1", "h2"],
    automatic_https: { disable: true },
  });
  const sites = hosts.flatMap(({ routes }) => routes.map(routeOf));
  const servers = {
    certificates: server(CERTIFICATES_ADDRESS, [certificateRoute(names)]),
    http: server(":80", plainRoutes(names, thumbprint)),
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
