/** Admits the sites of a service. The store checks the claims again when it applies the change. */
import { failedPrecondition, invalid, SwarmError } from "../../../lib/errors.ts";
import { parseSite, siteText } from "../../../contract/sites/site-option.ts";
import { shellWord } from "../../../lib/words.ts";
import { ownerOf } from "../../../model/owner.ts";
import { foreignSite, hasSite, isGranted, sitesOf, withSiteParts } from "../../../model/sites.ts";
import { isJob } from "../../../model/workload.ts";
import {
  EndpointSpecMode,
  HttpsAffinity,
  HttpsProtocol,
  type Service,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { ownCertificate } from "../../sites/own-certificate.ts";
import { NAMES_MAX, proxyOf } from "../../sites/site-lookup.ts";
import type { StoreView } from "../../store/tables.ts";
import { checkEnum, duplicate } from "../validate/check.ts";
import { checkFront } from "./trusted-proxies.ts";

const SITES_MAX = 50;

const UNAVAILABLE = { details: { reason: "site-unavailable" } } as const;

/** `spec` with what its sites need. Throws `failed-precondition` if it has any, and the swarm has no proxy. */
export function behindProxy(view: StoreView, spec: ServiceSpec): ServiceSpec {
  const proxy = proxyOf(view);
  if (spec.https?.sites.length && !proxy)
    throw failedPrecondition(
      "skep.https needs the swarm's proxy. Next, as an admin: swarm proxy enable",
      UNAVAILABLE,
    );
  return withSiteParts(spec, proxy?.networkId ?? "");
}

/** Why the proxy could not reach the service; empty if it can. */
function obstacleIn(view: StoreView, spec: ServiceSpec): string {
  const own = spec.task?.networks.filter(({ forSites }) => !forSites) ?? [];
  if (isJob(spec)) return "a job has no address";
  if (spec.endpoint?.mode === EndpointSpecMode.DNSRR)
    return "the proxy needs its virtual address, so remove the endpoint mode dnsrr";
  if (spec.autoscale && spec.autoscale.replicasMin === 0 && !spec.autoscale.metric)
    return "requests through the proxy start no task, so autoscale needs min=1";
  if (own.some(({ nodeNetwork }) => nodeNetwork !== ""))
    return "it is on a network of the node, so give it an overlay instead";
  // The proxy's network would give it a way out.
  if (own.length > 0 && own.every(({ target }) => view.network.get(target)?.spec?.internal))
    return "all its networks are internal, so add one that is not";
  return "";
}

/** A name that the service has already stays its own, also if the grant has been withdrawn. */
function checkClaims(view: StoreView, spec: ServiceSpec, selfId: string): void {
  const owner = ownerOf(spec);
  const [team] = view.team.named(owner);
  const holdersOf = (name: string): readonly Service[] => [...view.service.by("site", name)];
  for (const { name } of owner === "" ? [] : sitesOf(spec))
    if (
      !isGranted(name, team?.spec?.domains ?? []) &&
      !holdersOf(name).some(({ id }) => id === selfId)
    )
      throw new SwarmError(
        "denied",
        `team ${owner} may not use the name ${name}. Next, as an admin: swarm team update ${shellWord(owner)} --domain ${name}`,
      );
  const foreign = foreignSite({ id: selfId, spec }, holdersOf);
  if (foreign)
    throw failedPrecondition(
      `the name ${foreign.name} has another owner, and all its paths must have the same. An admin sees it in swarm proxy ls`,
      UNAVAILABLE,
    );
  for (const site of sitesOf(spec)) {
    const other = holdersOf(site.name).find((one) => one.id !== selfId && hasSite(one.spec, site));
    if (other)
      throw failedPrecondition(
        `service ${other.spec?.annotations?.name} is served at ${site.name}${site.path} already`,
        UNAVAILABLE,
      );
  }
}

/** Throws unless the service, whose references are resolved, may have its sites. */
export function checkSites(view: StoreView, spec: ServiceSpec, selfId: string): void {
  const { https } = spec;
  if (!https?.sites.length) return;
  checkEnum(https.protocol, HttpsProtocol, "protocol of a site");
  checkEnum(https.affinity, HttpsAffinity, "affinity of a site");
  if (https.sites.length > SITES_MAX) throw invalid(`a service has ${SITES_MAX} sites at most`);
  // Callers of gRPC have not gone through the label's parser.
  for (const text of https.sites.map(siteText))
    if (siteText(parseSite(text)) !== text) throw invalid(`write the site ${text} in lower case`);
  const sites = sitesOf(spec);
  const [twice] = duplicate(sites, ({ name, path }) => name + path) ?? [];
  if (twice) throw invalid(`skep.https has ${twice.name}${twice.path} twice`);
  if (https.redirectsWww && sites.length === https.sites.length)
    throw invalid("skep.https.www needs a name without a path that does not begin with www");
  const obstacle = obstacleIn(view, spec);
  if (obstacle !== "") throw invalid(`the service cannot have skep.https: ${obstacle}`);
  checkFront(view, https);
  checkClaims(view, spec, selfId);
  const others = [...view.service.all()].filter(({ id }) => id !== selfId);
  const all = [...sites, ...others.flatMap((one) => sitesOf(one.spec))];
  if (all.length > NAMES_MAX) throw failedPrecondition(`a swarm has ${NAMES_MAX} sites at most`);
  ownCertificate(view, spec);
}
