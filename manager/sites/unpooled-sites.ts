/**
 * Which sites must not use the proxies' kept connections. That must not reload Caddy, so each proxy has a file for such a site. A look
 * for a file costs a twentieth of a request, so this one stands for both reasons:
 * - The site is closed, and only the way past the pool leads to its page.
 * - The autoscaler counts its service's connections to the virtual address, and would miss all requests in the pool.
 */
import { countsConnections } from "../../model/scale.ts";
import type { Site } from "../../proto/generated.ts";
import { isClosed, keyOf } from "./closed-sites.ts";
import type { Host } from "./site-lookup.ts";

export const unpooledFileOf = (site: Site): string => `unpooled@${keyOf(site)}`;

/** The files that each proxy should have now. */
export function unpooledFilesOf(hosts: readonly Host[]): readonly string[] {
  return hosts
    .flatMap(({ routes }) => routes)
    .filter((route) => route.port !== 0 && (isClosed(route) || countsConnections(route.service)))
    .map(unpooledFileOf);
}
