/** Decides whether the stored result of a site check (`SiteVisit`), the leader's test request to a site, is still valid. */
import { isUpdating } from "../../../model/update-options.ts";
import type { Service, SiteVisit } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { isAnswered } from "../serving.ts";
import { digestOf, type Route } from "../site-lookup.ts";

/**
 * A site is not checked while it is in maintenance, or while its former service still serves it until the new one is
 * ready (a handover).
 */
export function needsSiteChecks({ source, maintenance }: Route): boolean {
  return !source && !maintenance;
}

/**
 * A digest of what a check's result depends on. Unlike the host's digest, it does not change with a new certificate or
 * with the host's other paths.
 */
export function routeDigest({ address, port, service }: Route): string {
  return digestOf([service.id, address, port, { ...service.spec?.https, sites: undefined }]);
}

/** Identifies the service's release. It changes with the spec, and again when the update ends. */
export function releaseOf({ specVersion, updateStatus }: Service): string {
  return `${specVersion?.index ?? 0} ${updateStatus?.state ?? 0}`;
}

/** A text that changes when a service at host `name` gets its first ready task, loses its last one, or has a new release. */
export function stateOfName(view: StoreView, name: string): string {
  return [...view.service.by("site", name)]
    .map((service) => `${service.id} ${releaseOf(service)} ${isAnswered(view, service)}`)
    .toSorted()
    .join();
}

/**
 * The route's stored check; undefined if the route has changed since. A check that ended at a broken redirect also
 * expires when the redirect's target changes, so that a deployment does not fail for a service that only started
 * later.
 */
export function lastCheck(view: StoreView, route: Route): SiteVisit | undefined {
  const check = view.siteCertificate
    .get(route.name)
    ?.visits.find(({ path }) => path === route.path);
  if (!check || check.routeDigest !== routeDigest(route)) return undefined;
  return check.deadEnd && check.deadEndState !== stateOfName(view, check.deadEnd)
    ? undefined
    : check;
}

/** Whether a deployment must wait for a check: the route has none, or an update has ended since the last one. */
export function awaitsCheck({ service }: Route, last: SiteVisit | undefined): boolean {
  return !last || (last.release !== releaseOf(service) && !isUpdating(service));
}
