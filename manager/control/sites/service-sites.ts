/**
 * Validates the sites of a service: the domains, or paths of one, at which the swarm's proxy serves it. The store
 * checks again that each site is free when it applies the change.
 */
import { domainToUnicode } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { failedPrecondition, invalid, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import {
  ALLOWED_RANGES,
  isWildcardName,
  parseSite,
  siteText,
} from "../../../contract/sites/site-option.ts";
import { shellWord } from "../../../lib/words.ts";
import { nameOf, ownerOf } from "../../../model/owner.ts";
import {
  foreignSite,
  hasSite,
  isGranted,
  mountedCertificate,
  overlapping,
  sitesOf,
  withSiteParts,
} from "../../../model/sites.ts";
import { isJob } from "../../../model/workload.ts";
import {
  EndpointSpecMode,
  HttpsAffinity,
  HttpsProtocol,
  type Https,
  type Service,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { ownCertificate } from "../../sites/own-certificate.ts";
import { usersIn } from "../../sites/passwords.ts";
import { NAMES_MAX, proxyOf } from "../../sites/site-lookup.ts";
import type { StoreView } from "../../store/tables.ts";
import { checkEnum, duplicate } from "../validate/check.ts";
import { checkGuardSize } from "./protection.ts";
import { checkFront } from "./trusted-proxies.ts";

const SITES_MAX = 50;

const UNAVAILABLE = { details: { reason: "site-unavailable" } } as const;

/**
 * The ID of the secret with exactly this name, or "". The lookup matches the API's ownership check, so that both find
 * the same secret.
 */
function secretIdOf(view: StoreView, name: string): string {
  if (view.secret.named(name).size === 0) return "";
  const secret = view.secret.resolve(name);
  return nameOf(secret) === name && !secret.internal ? secret.id : "";
}

function withDerivedOptions(view: StoreView, spec: ServiceSpec): ServiceSpec {
  const { https } = spec;
  if (!https) return spec;
  const derived = {
    passwordId: secretIdOf(view, https.password),
    certificateId: mountedCertificate(spec) ? "" : secretIdOf(view, https.certificate),
    hasWildcards: https.sites.some(({ name }) => isWildcardName(name)),
  };
  return { ...spec, https: { ...https, ...derived } };
}

/**
 * `spec` with what its sites need: the proxy's network, a readiness probe, and the IDs of their secrets. Throws
 * `failed-precondition` if it has sites, and the swarm has no proxy.
 */
export function behindProxy(view: StoreView, spec: ServiceSpec): ServiceSpec {
  const proxy = proxyOf(view);
  if (spec.https?.sites.length && !proxy)
    throw failedPrecondition(
      "skep.https needs the swarm's proxy. Next, as an admin: swarm proxy enable",
      UNAVAILABLE,
    );
  return withSiteParts(withDerivedOptions(view, spec), proxy?.networkId ?? "");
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
  // Joining the proxy's network would give an isolated service external access.
  if (own.length > 0 && own.every(({ target }) => view.network.get(target)?.spec?.internal))
    return "all its networks are internal, so add one that is not";
  return "";
}

/**
 * Throws unless the service's owner may use each name, and no other service has the site. A service keeps a name that
 * it already has, even if its team's grant was withdrawn.
 */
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
        `team ${owner} may not use the name ${name}. Next, as an admin: swarm team update ${shellWord(owner)} --domain ${shellWord(name)}`,
        { details: { reason: "not-granted", name } },
      );
  const foreign = foreignSite({ id: selfId, spec }, (name) => overlapping(view.service, name));
  if (foreign)
    throw failedPrecondition(
      `the name ${foreign.name} has another owner, and all its paths must have the same, as must a wildcard and the names that it covers. An admin sees it in swarm proxy ls`,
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

function checkProtection(view: StoreView, { allow, password, passwordId }: Https): void {
  const ranges = ALLOWED_RANGES.format(allow);
  // One range that Caddy cannot parse would make it refuse the configuration of all sites.
  if (allow.length > 0 && !isDeepStrictEqual(ALLOWED_RANGES.parse(ranges), [...allow]))
    throw invalid("write each range of skep.https.allow in its shortest form");
  if (password === "") return;
  const secret = view.secret.get(passwordId);
  try {
    if (!secret)
      throw invalid(
        `there is no such secret. Next: swarm secret create ${shellWord(password)} FILE`,
      );
    usersIn(secret);
  } catch (error) {
    throw isSwarmError(error)
      ? invalid(`skep.https.password ${password}: ${error.message}`)
      : error;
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
  // Caddy refuses its whole configuration for one name with invalid Punycode. `domainToUnicode` leaves such a label undecoded.
  for (const { name } of https.sites)
    if (/(^|\.)xn--/.test(domainToUnicode(name)))
      throw invalid(`"${name}" is not a DNS name: what follows xn-- is not valid Punycode`);
  const sites = sitesOf(spec);
  const [twice] = duplicate(sites, ({ name, path }) => name + path) ?? [];
  if (twice) throw invalid(`skep.https has ${twice.name}${twice.path} twice`);
  if (https.redirectsWww && sites.length === https.sites.length)
    throw invalid("skep.https.www needs a name without a path that begins with neither www nor *");
  const wildcard = sites.find(({ name }) => isWildcardName(name));
  if (wildcard && https.certificate === "" && !https.leavesTls)
    throw invalid(
      `the swarm cannot order a certificate for the wildcard ${wildcard.name}: put yours into a secret, and name that in skep.https.certificate`,
    );
  const obstacle = obstacleIn(view, spec);
  if (obstacle !== "") throw invalid(`the service cannot have skep.https: ${obstacle}`);
  checkFront(view, https);
  checkClaims(view, spec, selfId);
  const others = [...view.service.all()].filter(({ id }) => id !== selfId);
  const all = [...sites, ...others.flatMap((one) => sitesOf(one.spec))];
  if (all.length > NAMES_MAX) throw failedPrecondition(`a swarm has ${NAMES_MAX} sites at most`);
  ownCertificate(view, spec);
  checkProtection(view, https);
  checkGuardSize(view, spec, others);
}
