/**
 * The marker file of a site that must not use the proxies' connection pool. A file avoids a reload of Caddy. Looking
 * for one costs a twentieth of a request, so this one file covers both reasons:
 * - The site is closed (in maintenance, stopped or scaled to 0), and only requests that bypass the pool reach its page.
 * - The autoscaler counts connections to the service's virtual address, and would miss all pooled requests.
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
