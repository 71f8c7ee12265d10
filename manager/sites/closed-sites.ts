/**
 * The closed sites, which show a page instead of calling their service: in maintenance, stopped or scaled to 0.
 * Closing a site must not reload Caddy, so each proxy has a marker file for each closed site.
 */
import { createHash } from "node:crypto";
import { isStoppedOrAtZero } from "../../model/scale.ts";
import type { Site } from "../../proto/generated.ts";
import type { Host, Route } from "./site-lookup.ts";

/** A short digest of the site, since a host name with its path can be too long for a file name. */
export function keyOf({ name, path }: Site): string {
  return createHash("sha256").update(`${name}${path}`).digest("hex").slice(0, 32);
}

export const closedFileOf = (site: Site): string => `closed@${keyOf(site)}`;

/** If this file exists beside the `closed@` file, Caddy shows the maintenance page instead of the page for a stopped service. */
export const maintenanceFileOf = (site: Site): string => `maintenance@${keyOf(site)}`;

export function isClosed({ maintenance, source, service }: Route): boolean {
  return Boolean(maintenance) || (!source && isStoppedOrAtZero(service));
}

/**
 * Files are written in this order and removed in alphabetical order, so a site in maintenance never briefly shows the
 * page for a stopped service.
 */
function filesOf(route: Route): readonly string[] {
  if (route.maintenance) return [maintenanceFileOf(route), closedFileOf(route)];
  return isClosed(route) ? [closedFileOf(route)] : [];
}

/** The files that each proxy should have now. */
export function closedFilesOf(hosts: readonly Host[]): readonly string[] {
  return hosts.flatMap(({ routes }) => routes.filter(({ port }) => port !== 0).flatMap(filesOf));
}
