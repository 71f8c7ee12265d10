/**
 * Keeps sites (the domains and paths that the swarm's proxy serves) from silently losing their protection: a password
 * or an IP allowlist. A path inherits each kind that it lacks from its parent paths. A protection ends only if a user
 * explicitly ends it.
 */
import { STACK_LABEL } from "../contract/api/labels.ts";
import { failedPrecondition, type SwarmError } from "../lib/errors.ts";
import { groupBy } from "../lib/group-by.ts";
import { shellWord } from "../lib/words.ts";
import { make } from "../proto/codec.ts";
import type { Handover, Https, Service, ServiceSpec, Site, Stack } from "../proto/generated.ts";
import {
  isProtected,
  servedSites,
  tooManyFormerSites,
  type ServiceChanges as Changes,
  type SiteRecords,
} from "./former-sites.ts";
import { isOpen } from "./handover.ts";
import { labelOf, nameOf, ownerOf } from "./owner.ts";
import { sitesOf } from "./sites.ts";

/** The kinds of protection, named like their site options. */
const KINDS = ["password", "allow"] as const;
type Kind = (typeof KINDS)[number];

export interface Claim extends Site {
  readonly spec: ServiceSpec | null;
}

type ByUrl = ReadonlyMap<string, readonly Claim[]>;

const has = (spec: ServiceSpec | null, kind: Kind): boolean => Boolean(spec?.https?.[kind].length);
const valueOf = (spec: ServiceSpec | null, kind: Kind): string =>
  [spec?.https?.[kind]].flat().join(",");

export const urlOf = ({ name, path }: Site): string => name + path;

/** The URLs of the site and of all its parent paths, the nearest first. */
export function urlsAbove({ name, path }: Site): readonly string[] {
  const parts = (name + path).split("/");
  return parts.map((_, less) => parts.slice(0, parts.length - less).join("/"));
}

export function claimsOf(services: Iterable<Pick<Service, "spec">>): readonly Claim[] {
  return [...services].flatMap(({ spec }) => sitesOf(spec).map((site) => ({ ...site, spec })));
}

/** The site itself, or the nearest parent path, that has this kind of protection. `claims` are keyed by {@link urlOf}. */
export function protectorOf(site: Site, claims: ByUrl, kind: Kind): Claim | undefined {
  const candidates = urlsAbove(site).flatMap((url) => claims.get(url) ?? []);
  return candidates.find(({ spec }) => has(spec, kind));
}

/** `earlier` with the password and the IP allowlist of `present`, unless it has its own. */
function withProtectionOf(earlier: ServiceSpec, present: ServiceSpec | null): ServiceSpec {
  const [https, now] = [earlier.https, present?.https];
  if (!https || !now || !isProtected(present)) return earlier;
  const { password, passwordId } = has(earlier, "password") ? https : now;
  const { allow } = has(earlier, "allow") ? https : now;
  return { ...earlier, https: { ...https, password, passwordId, allow } };
}

const hasSites = (spec: ServiceSpec | null): boolean => Boolean(spec?.https?.sites.length);

/**
 * The fields that a rollback to `earlier` stores. Its sites keep the current protection. If `earlier` has no sites,
 * the protection is stored beside the spec: the user has not ended it, and will expect it when the site returns.
 */
export function rollbackTo(
  earlier: ServiceSpec,
  service: Service,
): Pick<Service, "endedProtection"> & { readonly spec: ServiceSpec } {
  const { spec, endedProtection } = service;
  if (hasSites(earlier)) return { spec: withProtectionOf(earlier, spec), endedProtection: null };
  const { sites, password, allow } = spec?.https ?? {};
  const ended = isProtected(spec) ? make("Https", { sites, password, allow }) : endedProtection;
  return { spec: earlier, endedProtection: ended };
}

/** `Service.ended_protection` after an update to `spec`. */
export function endedProtectionAfter(service: Service, spec: ServiceSpec): Https | null {
  return hasSites(spec) ? null : service.endedProtection;
}

/**
 * The spec that a stack's record keeps of a removed service. It includes a protection that a rollback ended, so that a
 * later deployment with a site finds it.
 */
export function rememberedSpec({ spec, endedProtection }: Service): ServiceSpec | null {
  return spec && endedProtection ? { ...spec, https: { ...endedProtection, sites: [] } } : spec;
}

/**
 * The `endedProtection` that a recreated service without sites takes from its entry in the stack's record, which is
 * then dropped.
 */
export function endedProtectionOf({ spec }: Service, stack: Stack | undefined): Https | null {
  const isItself = (one: ServiceSpec): boolean =>
    nameOf({ spec: one }) === nameOf({ spec }) && ownerOf(one) === ownerOf(spec);
  const former = stack?.removed.find(isItself) ?? null;
  return !hasSites(spec) && !hasSites(former) && isProtected(former)
    ? (former?.https ?? null)
    : null;
}

/** The protections of `spec`, as command-line options. */
function optionsOf(
  { spec }: Pick<Claim, "spec">,
  flag: string,
  separator: string,
  among: readonly Kind[] = KINDS,
): string {
  const kinds = among.filter((kind) => has(spec, kind));
  return kinds
    .map((kind) => `${flag}${kind}${separator}${shellWord(valueOf(spec, kind))}`)
    .join(" ");
}

/** The name by which `swarm up` knows the service. */
function keyOf({ spec }: Pick<Claim, "spec">): string {
  const stack = labelOf(spec, STACK_LABEL);
  return stack === "" ? "SERVICE" : nameOf({ spec }).slice(stack.length + 1);
}

function giveAgain(
  next: Pick<Claim, "spec">,
  former: Pick<Claim, "spec">,
  lacking: readonly Kind[],
): string {
  return `Give that again with the site; you can end it afterwards. Write it in the file, or add ${optionsOf(former, `--https-option ${keyOf(next)}.`, "=", lacking)} to swarm up, or ${optionsOf(former, "--https-", " ", lacking)} to swarm service update or create`;
}

function refusal(site: Claim, above: Claim, kind: Kind): SwarmError {
  const name = nameOf(site);
  return failedPrecondition(
    `${urlOf(site)} of service ${name} would lose the skep.https.${kind} that it inherits from ${urlOf(above)}. ` +
      `Keep that on ${urlOf(above)}, whichever service has it. Or remove the path first, in its file or with --https ${keyOf(site)}=. Or give the path its own, which you can end afterwards: swarm service update ${optionsOf(above, "--https-", " ")} ${name}`,
    { details: { reason: "site-protects", name } },
  );
}

interface Stored extends SiteRecords {
  readonly service: SiteRecords["service"] & { all(): Iterable<Service> };
  readonly handover: { all(): Iterable<Handover> };
  readonly stack: { get(name: string): Stack | undefined; all(): Iterable<Stack> };
}

/**
 * The sites that old services still serve during a handover. They are listed without their protection, which ends
 * soon, so that no path relies on it.
 */
function handedOver({ handover }: Stored): readonly Claim[] {
  return [...handover.all()].flatMap(({ passages, annotations }) =>
    passages.flatMap((one) =>
      one.entrance === "site" && isOpen(one)
        ? { ...one.site, spec: make("ServiceSpec", { annotations }) }
        : [],
    ),
  );
}

/** The error for a path that was removed together with its protected parent, and comes back without it. */
function returnsAlone(
  { stack, siteCertificate }: Stored,
  paths: readonly Claim[],
  after: ByUrl,
): SwarmError | undefined {
  if (paths.length === 0) return undefined;
  const specs = [...stack.all()].flatMap(({ removed }) => removed.map((spec) => ({ spec })));
  const removed = groupBy(claimsOf(specs), urlOf);
  // A path that has been served since its parent went has not inherited from it.
  const hasOutlived = (site: Claim, above: Claim): boolean =>
    (siteCertificate.get(site.name)?.formerSites ?? []).some(
      ({ path, laterPaths }) => path === above.path && laterPaths.includes(site.path),
    );
  for (const site of paths.filter((one) => removed.has(urlOf(one))))
    for (const kind of KINDS) {
      const above = protectorOf(site, removed, kind);
      if (!above || above.path === site.path || ownerOf(above.spec) !== ownerOf(site.spec))
        continue;
      if (!after.has(urlOf(above)) && !protectorOf(site, after, kind) && !hasOutlived(site, above))
        return failedPrecondition(
          `${urlOf(site)} of service ${nameOf(site)} would come back without the skep.https.${kind} that it inherited from ${urlOf(above)}. ` +
            `Deploy ${nameOf(above)} first or with it. Or give it its own, which you can end afterwards: swarm up ${optionsOf(above, `--https-option ${keyOf(site)}.`, "=")}`,
        );
    }
  return undefined;
}

/**
 * Refuses a new site of `next` without a protection that a rollback has ended. That is a protection which this service had, or
 * which another service of its owner had for the same site. If that other service was removed and created again, it no longer
 * knows its sites, so every new site in its stack needs its protection.
 */
function returnsOpen({ service }: Stored, next: Service, changes: Changes): SwarmError | undefined {
  const had = new Set(sitesOf(service.get(next.id)?.spec ?? null).map(urlOf));
  const added = sitesOf(next.spec).filter((site) => !had.has(urlOf(site)));
  if (added.length === 0) return undefined;
  const created = [...changes.values()].flatMap((one) => (one && !service.get(one.id) ? one : []));
  for (const former of [...service.all(), ...created]) {
    const ended = former.endedProtection;
    if (!ended || ownerOf(former.spec) !== ownerOf(next.spec)) continue;
    const urls = new Set(ended.sites.map(urlOf));
    const isSameStack = labelOf(former.spec, STACK_LABEL) === labelOf(next.spec, STACK_LABEL);
    const holdsForAll = former.id === next.id || (urls.size === 0 && isSameStack);
    const site = added.find((one) => holdsForAll || urls.has(urlOf(one)));
    const spec = make("ServiceSpec", { https: ended });
    const lacking = KINDS.filter((kind) => has(spec, kind) && !has(next.spec, kind));
    if (!site || lacking.length === 0) continue;
    const labels = lacking.map((kind) => `skep.https.${kind}`);
    return failedPrecondition(
      `${urlOf(site)} of service ${nameOf(next)} would be without the ${labels.join(" and ")} that ${nameOf(former)} had before its rollback. ${giveAgain(next, { spec }, lacking)}`,
    );
  }
  return undefined;
}

/** The service that last had an address. */
interface Holder {
  readonly serviceId: string;
  readonly spec: ServiceSpec | null;
  /** Whether it has the address until this change. */
  readonly isPresent: boolean;
}

function takenOpen(site: Claim, last: Holder, lacking: readonly Kind[]): SwarmError {
  const labels = lacking.map((kind) => `skep.https.${kind}`).join(" and ");
  const stack = labelOf(last.spec, STACK_LABEL);
  // The caller may not be allowed to read another owner's settings, and a team may not know another owner's names.
  const isOwn = ownerOf(last.spec) === ownerOf(site.spec);
  let origin = `that it had ${stack === "" ? `at service ${nameOf(last)}` : `in stack ${stack}`}`;
  if (last.isPresent)
    origin = `that it has at service ${nameOf(last)}. If it is to be open, first end that there, in a deployment of its own`;
  if (!isOwn && ownerOf(site.spec) !== "") origin = "that it had with another owner";
  const advice = isOwn
    ? giveAgain(site, last, lacking)
    : "Set that with the site; you can end it afterwards";
  return failedPrecondition(
    `${urlOf(site)} of service ${nameOf(site)} would be without the ${labels} ${origin}. ${advice}`,
  );
}

/**
 * Refuses a new site of `next` that lacks the protection of its address. The address has that from a service that gives
 * it up in the same change, or else from its record in `former-sites.ts`.
 */
function returnsElsewhere(
  stored: Stored,
  next: Service,
  changes: Changes,
  plannedStack: string | undefined,
): SwarmError | undefined {
  // 1. Find the sites that are new to `next`. A site that another service keeps is refused elsewhere.
  const untouchedAt = ({ name }: Site): readonly Service[] =>
    [...stored.service.by("site", name)].filter(({ id }) => !changes.has(id));
  const had = servedSites(stored.service.get(next.id)?.spec ?? null).map(urlOf);
  const added = claimsOf([next]).filter(
    (site) =>
      site.port !== 0 && ![...had, ...claimsOf(untouchedAt(site)).map(urlOf)].includes(urlOf(site)),
  );
  if (added.length === 0) return undefined;
  // 2. Find the service that last had each URL.
  const present = new Map(
    [...changes.keys()].flatMap((serviceId) => {
      const { spec = null } = stored.service.get(serviceId) ?? {};
      return servedSites(spec).map(
        (site) => [urlOf(site), { serviceId, spec, isPresent: true }] as const,
      );
    }),
  );
  const holderOf = (site: Site, url: string): Holder | undefined => {
    const former = stored.siteCertificate
      .get(site.name)
      ?.formerSites.find(
        (one) => site.name + one.path === url && !one.laterPaths.includes(site.path),
      );
    return present.get(url) ?? (former && { ...former, isPresent: false });
  };
  // A service may end its own protection. So may a service that a deployment creates again, if the deployment's planner
  // knows the protection from the stack's record: the planner carries it over, unless the user has ended it.
  const remembered = (stored.stack.get(plannedStack ?? "")?.removed ?? []).filter(
    (spec) => nameOf({ spec }) === nameOf(next),
  );
  const mayEnd = (last: Holder, kind: Kind): boolean =>
    last.serviceId === next.id ||
    (labelOf(last.spec, STACK_LABEL) === plannedStack &&
      nameOf(last) === nameOf(next) &&
      (last.isPresent || remembered.some((spec) => has(spec, kind))));
  const written = [...changes.values()].flatMap((one) => one ?? []);
  for (const site of added) {
    // 3. A path also had the protection of its parent paths. Parents that are still served pass on their current protection.
    const after = groupBy(claimsOf([...written, ...untouchedAt(site)]), urlOf);
    for (const url of urlsAbove(site).filter((one) => one === urlOf(site) || !after.has(one))) {
      const last = holderOf(site, url);
      if (!last) continue;
      // 4. Any protection of the service's own is accepted. An inherited one is accepted only if it equals the earlier one.
      const isKept = (kind: Kind): boolean =>
        has(next.spec, kind) ||
        valueOf(protectorOf(site, after, kind)?.spec ?? null, kind) === valueOf(last.spec, kind);
      const lacking = KINDS.filter(
        (kind) => has(last.spec, kind) && !isKept(kind) && !mayEnd(last, kind),
      );
      if (lacking.length > 0) return takenOpen(site, last, lacking);
    }
  }
  return undefined;
}

/** The error for a change after which a site lacks a protection that it has inherited; undefined if none does. */
function lostInheritance(stored: Stored, changes: Changes): SwarmError | undefined {
  // 1. All sites at the host names that the change touches, before and after it. Paths inherit only within one host
  // name.
  const changed = [...changes.keys()].flatMap((id) => stored.service.get(id) ?? []);
  const written = [...changes.values()].flatMap((service) => service ?? []);
  const names = new Set(claimsOf([...changed, ...written]).map(({ name }) => name));
  if (names.size === 0) return undefined;
  const holders = [...new Set([...names].flatMap((name) => [...stored.service.by("site", name)]))];
  const remaining = [...holders.filter(({ id }) => !changes.has(id)), ...written];
  const given = handedOver(stored);
  const before = groupBy([...claimsOf(holders), ...given], urlOf);
  const after = groupBy([...claimsOf(remaining), ...given], urlOf);
  // 2. Pairs of a site as it was, and as it will be. A site either stays at its URL, whichever service has it then,
  // or its service gives it up for a new URL, which counts as a move.
  const staying = [...after].flatMap(([url, [site]]) =>
    names.has(site.name)
      ? (before
          .get(url)
          ?.slice(0, 1)
          .map((was) => [was, site] as const) ?? [])
      : [],
  );
  const moving = changed.flatMap((service) => {
    const left = claimsOf([service]).filter((site) => !after.has(urlOf(site)));
    const next = claimsOf([{ spec: changes.get(service.id)?.spec ?? null }]);
    const reached = next.filter((site) => site.port !== 0 && !before.has(urlOf(site)));
    return left.flatMap((was) => reached.map((site) => [was, site] as const));
  });
  // 3. The new site must have or inherit each kind that the old site inherited. Ending a site's own protection is up
  // to its user.
  for (const [was, site] of [...staying, ...moving])
    for (const kind of KINDS) {
      const above = protectorOf(was, before, kind);
      if (above && above.path !== was.path && !protectorOf(site, after, kind))
        return refusal(site, above, kind);
    }
  // 4. A new path may be one that was removed earlier.
  const added = claimsOf(written).filter((one) => one.path !== "" && !before.has(urlOf(one)));
  return returnsAlone(stored, added, after);
}

/**
 * The error for a change that would remove a site's protection without the user explicitly ending it; undefined otherwise.
 * @param plannedStack the stack whose planner has made the change
 */
export function lostProtection(
  stored: Stored,
  changes: Changes,
  plannedStack?: string,
): SwarmError | undefined {
  const lost = lostInheritance(stored, changes);
  if (lost) return lost;
  const [open] = [...changes.values()].flatMap(
    (next) =>
      (next &&
        (returnsOpen(stored, next, changes) ??
          returnsElsewhere(stored, next, changes, plannedStack))) ??
      [],
  );
  return open ?? tooManyFormerSites(stored, changes);
}
