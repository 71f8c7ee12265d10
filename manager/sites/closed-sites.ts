/**
 * Which sites show a page instead of calling their service. That must not reload Caddy, so each proxy has a file for such a site.
 */
import { createHash } from "node:crypto";
import { isStoppedOrAtZero } from "../../model/scale.ts";
import type { Site } from "../../proto/generated.ts";
import type { Host, Route } from "./site-lookup.ts";

/** A name with its path is too long for a file. */
export function keyOf({ name, path }: Site): string {
  return createHash("sha256").update(`${name}${path}`).digest("hex").slice(0, 32);
}

export const closedFileOf = (site: Site): string => `closed@${keyOf(site)}`;

/** Beside the other file, it chooses the page. */
export const maintenanceFileOf = (site: Site): string => `maintenance@${keyOf(site)}`;

export function isClosed({ maintenance, source, service }: Route): boolean {
  return Boolean(maintenance) || (!source && isStoppedOrAtZero(service));
}

/** Files are written in this order, and removed by the alphabet, so maintenance never shows the other page. */
function filesOf(route: Route): readonly string[] {
  if (route.maintenance) return [maintenanceFileOf(route), closedFileOf(route)];
  return isClosed(route) ? [closedFileOf(route)] : [];
}

/** The files that each proxy should have now. */
export function closedFilesOf(hosts: readonly Host[]): readonly string[] {
  return hosts.flatMap(({ routes }) => routes.filter(({ port }) => port !== 0).flatMap(filesOf));
}
