/**
 * A site is a domain, or a path of one, that the swarm's proxy serves. Its protection (a password or an IP allowlist)
 * belongs to its address. When a service gives up a protected address, by an update, a rollback or its removal, the
 * record of the host name keeps the protection until a service serves that address again. `site-protection.ts` decides
 * which service may.
 */
import { STACK_LABEL, TEAM_LABEL } from "../contract/api/labels.ts";
import { failedPrecondition, type SwarmError } from "../lib/errors.ts";
import { make } from "../proto/codec.ts";
import type {
  FormerSite,
  Service,
  ServiceSpec,
  Site,
  SiteCertificate,
  Stack,
} from "../proto/generated.ts";
import { labelOf, nameOf, ownerOf } from "./owner.ts";
import { sitesOf } from "./sites.ts";

/** How many former sites are kept for one host name, and for one team or for all services without a team. A further one is refused. */
export const FORMER_SITES_MAX = { name: 200, owner: 10_000 } as const;

/** How many paths `FormerSite.later_paths` has at most. */
const LATER_PATHS_MAX = 50;

/** The changed services by id; null for one that is removed. */
export type ServiceChanges = ReadonlyMap<string, Service | null>;

export interface SiteRecords {
  readonly service: {
    get(id: string): Service | undefined;
    by(index: "site", key: string): Iterable<Service>;
  };
  readonly siteCertificate: {
    get(name: string): SiteCertificate | undefined;
    all(): Iterable<SiteCertificate>;
  };
}

export function isProtected(spec: ServiceSpec | null): boolean {
  return Boolean(spec?.https?.password || spec?.https?.allow.length);
}

/**
 * The sites whose requests reach the service. A redirect from `www` is left out: it shows nothing, and has no
 * protection.
 */
export function servedSites(spec: ServiceSpec | null): readonly Site[] {
  return sitesOf(spec).filter(({ port }) => port !== 0);
}

export function serves(spec: ServiceSpec | null, { name, path }: Site): boolean {
  return servedSites(spec).some((one) => one.name === name && one.path === path);
}

export function formerSiteOf(path: string, serviceId: string, spec: ServiceSpec): FormerSite {
  const { password, allow } = spec.https ?? {};
  const labels = { [STACK_LABEL]: labelOf(spec, STACK_LABEL), [TEAM_LABEL]: ownerOf(spec) };
  const annotations = { name: nameOf({ spec }), labels };
  const kept = make("ServiceSpec", { annotations, https: make("Https", { password, allow }) });
  return { path, serviceId, spec: kept, laterPaths: [] };
}

/** Whether the stack's record has protected sites that 0.6.0 has removed, and that are not among the former sites yet. */
export function hasUnrecordedSites({ removed, areSitesRecorded }: Stack): boolean {
  return !areSitesRecorded && removed.some(isProtected);
}

/** Whether `former` is the entry of a parent path of `site`, and does not list it yet. */
function lacksPath(former: FormerSite, { path }: Site): boolean {
  return path.startsWith(`${former.path}/`) && !former.laterPaths.includes(path);
}

/**
 * Adds `site` to the `laterPaths` of the entries of its former parent paths, because it has been served without those
 * parents. It needed their protection to be accepted then, so any protection that it lacks now was ended by a user. If
 * a path drops out of that bounded list, it needs the parents' protection again.
 */
function withLaterPath(list: readonly FormerSite[], site: Site): readonly FormerSite[] {
  return list.map((one) =>
    lacksPath(one, site)
      ? { ...one, laterPaths: [...one.laterPaths, site.path].slice(-LATER_PATHS_MAX) }
      : one,
  );
}

/** `SiteCertificate.former_sites` after the changes, for each host name whose list they change. */
export function formerSitesAfter(
  { service, siteCertificate }: SiteRecords,
  changes: ServiceChanges,
): ReadonlyMap<string, readonly FormerSite[]> {
  const lists = new Map<string, readonly FormerSite[]>();
  const listAt = (name: string): readonly FormerSite[] =>
    lists.get(name) ?? siteCertificate.get(name)?.formerSites ?? [];
  function put({ name, path }: Site, former?: FormerSite): void {
    const old = listAt(name);
    const others = old.filter((one) => one.path !== path);
    if (former || others.length < old.length)
      lists.set(name, former ? [...others, former] : others);
  }
  const changed = [...changes].filter(([id, next]) => next?.spec !== service.get(id)?.spec);
  const served = changed.flatMap(([, next]) => servedSites(next?.spec ?? null));
  const urls = new Set(served.map(({ name, path }) => name + path));
  for (const site of served) put(site);
  const isTaken = (site: Site): boolean =>
    urls.has(site.name + site.path) ||
    [...service.by("site", site.name)].some(
      (one) => !changes.has(one.id) && serves(one.spec, site),
    );
  // A path below a protected site may have had only that site's protection, and then no entry of its own records it.
  const inherits = ({ name, path }: Site): boolean =>
    [...service.by("site", name)].some(
      ({ spec }) =>
        isProtected(spec) &&
        servedSites(spec).some((one) => one.name === name && path.startsWith(`${one.path}/`)),
    );
  for (const site of changed.flatMap(([id]) => servedSites(service.get(id)?.spec ?? null))) {
    const list = listAt(site.name);
    if (list.some((one) => lacksPath(one, site)) && !isTaken(site) && !inherits(site))
      lists.set(site.name, withLaterPath(list, site));
  }
  for (const [id, next] of changed) {
    const { spec: own, endedProtection: ended } = service.get(id) ?? {};
    // After a rollback under 0.6.0, only the service knows the sites that it has lost.
    const spec = own && ended && !next ? { ...own, https: ended } : own;
    if (!spec || !isProtected(spec)) continue;
    for (const site of servedSites(spec)) {
      // The entry of an address that the service lost earlier may be from a later service, and so it stays.
      const isNoted = spec !== own && listAt(site.name).some(({ path }) => path === site.path);
      if (!isNoted && !isTaken(site)) put(site, formerSiteOf(site.path, id, spec));
    }
  }
  return lists;
}

/** The error for a change that gives up more protected sites than can be remembered; undefined if it does not. */
export function tooManyFormerSites(
  stored: SiteRecords,
  changes: ServiceChanges,
): SwarmError | undefined {
  const lists = formerSitesAfter(stored, changes);
  const storedAt = (name: string): readonly FormerSite[] =>
    stored.siteCertificate.get(name)?.formerSites ?? [];
  // An entry that only gets a later path keeps its spec object, and is not new.
  const added = [...lists].flatMap(([name, list]) =>
    list
      .filter((one) => !storedAt(name).some(({ spec }) => spec === one.spec))
      .map((one) => ({ ...one, name, beside: list.length })),
  );
  if (added.length === 0) return undefined;
  const untouched = [...stored.siteCertificate.all()].filter(({ id }) => !lists.has(id));
  const all = [
    ...untouched.flatMap(({ formerSites }) => formerSites),
    ...[...lists.values()].flat(),
  ];
  const byOwner = Map.groupBy(all, ({ spec }) => ownerOf(spec));
  for (const { name, path, spec, beside } of added) {
    const owner = ownerOf(spec);
    let limit = "";
    if ((byOwner.get(owner)?.length ?? 0) > FORMER_SITES_MAX.owner)
      limit = `${FORMER_SITES_MAX.owner} former sites ${owner === "" ? "without a team" : `of team ${owner}`}`;
    if (beside > FORMER_SITES_MAX.name) limit = `${FORMER_SITES_MAX.name} former paths of ${name}`;
    if (limit !== "")
      return failedPrecondition(
        `the swarm can remember the protection of only ${limit}, so another service could get ${name}${path} without its protection. ` +
          `If you accept that, stop ${nameOf({ spec })}, end its password and ranges, and try again`,
      );
  }
  return undefined;
}
