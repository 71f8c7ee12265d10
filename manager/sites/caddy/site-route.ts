/** What Caddy does with a request for one site. */
import type { Route } from "../site-lookup.ts";
import { logRoutes } from "./access-log.ts";
import { COMPRESSION_ROUTE } from "./compression.ts";
import { guardRoutes } from "./guard.ts";
import { closedPages, DOWN_PAGE } from "./pages.ts";
import { poolOf } from "./pool.ts";
import { redirectToName } from "./redirects.ts";
import { upstreamOf } from "./upstream.ts";

function handlersOf(route: Route): readonly object[] {
  const { name, address, port } = route;
  if (port === 0) return redirectToName(name.slice("www.".length));
  if (address === "") return [closedPages(route), ...DOWN_PAGE];
  return [...poolOf(route), closedPages(route), ...upstreamOf(route)];
}

/** The routes for the site's options, which run before it answers: logging, access control and compression. */
function optionRoutes(route: Route): readonly object[] {
  const { guard, port, service } = route;
  return [
    ...logRoutes(route),
    // A redirect from `www` (port 0) needs no password: it shows nothing, and its target asks for the password.
    ...(guard ? guardRoutes(port === 0 ? { allow: guard.allow } : guard) : []),
    ...(service.spec?.https?.compresses ? [COMPRESSION_ROUTE] : []),
  ];
}

/** Caddy matches a path without regard to case, after it has decoded it and resolved `..` and `//`. */
function matchersOf({ name, path, guard, except }: Route): readonly object[] {
  const host = { host: [name], ...(except && { not: [{ host: except }] }) };
  if (path === "") return [host];
  const plain = { ...host, path: [path, `${path}/*`] };
  // To some servers, `/admin;x` and `/admin\x` are below `/admin`. So a protected path matches them too: they must not
  // reach the service of an unprotected parent path.
  const pattern = `(?i)^${path.replaceAll(".", "[.]")}[;\\\\]`;
  return guard ? [plain, { ...host, path_regexp: { pattern } }] : [plain];
}

export function routeOf(route: Route): object {
  const [before, last] = [optionRoutes(route), handlersOf(route)];
  const all = { handler: "subroute", routes: [...before, { handle: last }] };
  return { match: matchersOf(route), handle: before.length > 0 ? [all] : last, terminal: true };
}
