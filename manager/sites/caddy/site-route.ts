/** What Caddy does with a request for one site. */
import type { Route } from "../site-lookup.ts";
import { closedPages, DOWN_PAGE } from "./pages.ts";
import { redirectToName } from "./redirects.ts";
import { upstreamOf } from "./upstream.ts";

function handlersOf(route: Route): readonly object[] {
  const { name, address, port } = route;
  if (port === 0) return redirectToName(name.slice("www.".length));
  const closed = closedPages(route);
  return address === "" ? [closed, ...DOWN_PAGE] : upstreamOf(route, closed);
}

export function routeOf(route: Route): object {
  const { name, path } = route;
  const match = { host: [name], ...(path !== "" && { path: [path, `${path}/*`] }) };
  return { match: [match], handle: handlersOf(route), terminal: true };
}
