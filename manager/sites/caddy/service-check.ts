/**
 * The route through which the leader checks whether the service behind a site with a password or an IP allowlist
 * answers. Even with the key of that check, a caller sees nothing of the response, and controls nothing of the request
 * except the body of a gRPC call to a method that no service has.
 */
import { createHmac } from "node:crypto";
import { HttpsProtocol, type Site } from "../../../proto/generated.ts";
import type { Host, Route } from "../site-lookup.ts";
import { USER_AGENT } from "../web.ts";
import { answer } from "./answers.ts";
import { PROOF_PATH } from "./challenge.ts";
import { isLocked } from "./guard.ts";
import { closedPages, DOWN_PAGE, FAILED_PAGE, LOCKED_PAGE } from "./pages.ts";
import { reverseProxy } from "./upstream.ts";

/** This cannot collide with a token below `PROOF_PATH`, since tokens have no slash. */
export const CHECK_PATH = `${PROOF_PATH}service/check`;
export const CHECK_HEADER = "Skep-Check";

/**
 * The method with which gRPC services are checked. Some gRPC servers abort any other kind of request, but all answer
 * that they lack this method.
 */
export const GRPC_METHOD = "/skep.Site/Check";
export const GRPC_HEADERS = { "Content-Type": "application/grpc", TE: "trailers" } as const;

/**
 * The limit for the TLS handshake, since a server without TLS may take the handshake for the start of an HTTP request,
 * and wait for ever for the end of that line.
 */
const TLS_WAIT = "3s";

const ANSWERED = answer(200, { headers: { "Skep-Proxy": ["answered"] } });

export const needsServiceCheck = ({ guard, port }: Route): boolean =>
  guard !== undefined && port !== 0;

/**
 * The key that authorizes a site's check. It is derived from the ACME account's private key, so that every leader
 * writes the same configuration.
 */
export function checkKeyOf(accountKey: string, { name, path }: Site): string {
  return createHmac("sha256", accountKey).update(`check ${name}${path}`).digest("hex");
}

const always = (handle: readonly object[]): object => ({ routes: [{ handle }] });

/**
 * Detects a service that expects TLS. Many such servers refuse plain HTTP with status 400, and Caddy cannot read the
 * body, so it retries with TLS.
 */
function ifSpeaksTls(route: Route, rewrite: object): object {
  const attempt = {
    ...reverseProxy(route),
    transport: {
      protocol: "http",
      keep_alive: { enabled: false },
      tls: { insecure_skip_verify: true, handshake_timeout: TLS_WAIT },
    },
    load_balancing: undefined,
    rewrite,
    handle_response: [always(FAILED_PAGE)],
  };
  const subroute = { handler: "subroute", ...always([attempt]), errors: always(ANSWERED) };
  return { match: { status_code: [400] }, ...always([subroute]) };
}

function handlersOf(route: Route): readonly object[] {
  if (route.guard && isLocked(route.guard)) return LOCKED_PAGE;
  if (route.address === "") return DOWN_PAGE;
  const protocol = route.service.spec?.https?.protocol ?? HttpsProtocol.HTTP;
  const isGrpc = protocol === HttpsProtocol.GRPC;
  // The question mark removes the query. For a GET, Caddy also drops the body.
  const rewrite = isGrpc
    ? { method: "POST", uri: `${route.path}${GRPC_METHOD}?` }
    : { method: "GET", uri: `${route.path || "/"}?` };
  const fixed = Object.entries({ "User-Agent": USER_AGENT, ...(isGrpc && GRPC_HEADERS) });
  const set = Object.fromEntries(fixed.map(([name, value]) => [name, [value]]));
  const refusals = protocol === HttpsProtocol.HTTP ? [ifSpeaksTls(route, rewrite)] : [];
  return [
    closedPages(route),
    // Deleting `*` removes `Host` too. It is set again, because a service may drop requests for an unknown name.
    { handler: "headers", request: { delete: ["*"], set: { Host: ["{http.request.hostport}"] } } },
    // The headers of 1xx responses are removed here, because Caddy forwards early hints before it applies `handle_response`.
    {
      handler: "headers",
      request: { set },
      response: { require: { status_code: [1] }, delete: ["*"] },
    },
    { ...reverseProxy(route), rewrite, handle_response: [...refusals, always(ANSWERED)] },
  ];
}

/** The check routes of all protected sites. They must precede the sites' own routes. */
export function checkRoutes(hosts: readonly Host[], accountKey: string): readonly object[] {
  const checks = hosts
    .flatMap(({ routes }) => routes.filter(needsServiceCheck))
    .map((route) => ({
      match: [{ host: [route.name], header: { [CHECK_HEADER]: [checkKeyOf(accountKey, route)] } }],
      handle: handlersOf(route),
    }));
  if (checks.length === 0) return [];
  const handle = [{ handler: "subroute", routes: [...checks, { handle: answer(404) }] }];
  const match = [{ path: [CHECK_PATH], header: { [CHECK_HEADER]: ["*"] } }];
  return [{ match, handle, terminal: true }];
}
