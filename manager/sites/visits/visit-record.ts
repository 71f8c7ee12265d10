/** Whether what is stored of a site's last visit still holds. */
import { isUpdating } from "../../../model/update-options.ts";
import type { Service, SiteVisit } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { isAnswered } from "../serving.ts";
import { digestOf, type Route } from "../site-lookup.ts";

/** A site that is being handed over, or is in maintenance, is visited afterwards. */
export function needsVisits({ source, maintenance }: Route): boolean {
  return !source && !maintenance;
}

/** Unlike the digest of a host, it outlasts a renewal, and a change of the name's other paths. */
export function routeDigest({ address, port, service }: Route): string {
  return digestOf([service.id, address, port, { ...service.spec?.https, sites: undefined }]);
}

/** Changes with the spec, and again when its update ends. */
export function releaseOf({ specVersion, updateStatus }: Service): string {
  return `${specVersion?.index ?? 0} ${updateStatus?.state ?? 0}`;
}

/** Changes when a service of that name gets a ready task, loses its last one, or has a new release. */
export function stateOfName(view: StoreView, name: string): string {
  return [...view.service.by("site", name)]
    .map((service) => `${service.id} ${releaseOf(service)} ${isAnswered(view, service)}`)
    .toSorted()
    .join();
}

/** Undefined if the route has had none as it is now. A deployment must not fail for a redirect to a service that only started later. */
export function lastVisit(view: StoreView, route: Route): SiteVisit | undefined {
  const visit = view.siteCertificate
    .get(route.name)
    ?.visits.find(({ path }) => path === route.path);
  if (!visit || visit.routeDigest !== routeDigest(route)) return undefined;
  return visit.deadEnd && visit.deadEndState !== stateOfName(view, visit.deadEnd)
    ? undefined
    : visit;
}

/** Whether a deployment has to wait for a visit: the route is new, or another release answers there. */
export function awaitsVisit({ service }: Route, last: SiteVisit | undefined): boolean {
  return !last || (last.release !== releaseOf(service) && !isUpdating(service));
}
