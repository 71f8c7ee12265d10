/**
 * What a service needs for the swarm's reverse proxy (Caddy) to serve its sites. A site is a domain, or a path of one.
 */
import { isWildcardName } from "../contract/sites/site-option.ts";
import { make } from "../proto/codec.ts";
import type {
  Https,
  SecretReference,
  Service,
  ServiceSpec,
  Site,
  Stack,
  TaskSpec,
} from "../proto/generated.ts";
import { nameOf, ownerOf } from "./owner.ts";
import { allOf } from "./workload.ts";

/** The directory in the proxy's tasks that has one file for each name, with its chain and key, and the marker files. */
export const CERTIFICATES_DIR = "/run/skep-certificates";

/** For how long a proxy may still send requests to a task that its node has taken out of the rotation. */
export const PROXY_LAG_MS = 1_000;

/** The logger under which Caddy writes requests. */
export const ACCESS_LOGGER = "http.log.access";

/** The logger for the requests to one service's sites. */
export function loggerOf(serviceId: string): string {
  return `${ACCESS_LOGGER}.${serviceId}`;
}

/**
 * The file name for a host's certificate. `*` would be a pattern to shells and to Caddy, so it becomes `_`, which no
 * host name has.
 */
export function certificateFileOf(name: string): string {
  return name.replace("*", "_");
}

/** The wildcard that covers `name`, or is `name`. */
export function wildcardOf(name: string): string {
  return name.replace(/^[^.]*/, "*");
}

/** The secret with the service's certificate, if its tasks have that secret too. */
export function mountedCertificate(spec: ServiceSpec | null): SecretReference | undefined {
  const name = spec?.https?.certificate;
  if (!name) return undefined;
  return allOf(spec.task, "secrets").find(
    ({ secretName, file }) => secretName === name || file?.name === name,
  );
}

/** The names of the secrets that the service needs for its sites, beside those of its tasks. */
export function siteSecretNames(spec: ServiceSpec | null): readonly string[] {
  const { password = "", certificate = "" } = spec?.https ?? {};
  return [password, mountedCertificate(spec) ? "" : certificate].filter(Boolean);
}

/** The IDs of a site's password and certificate secrets, which the control API fills in when it stores the spec. */
export function siteSecretIds(https: Https | null | undefined): readonly string[] {
  return https ? [https.passwordId, https.certificateId].filter(Boolean) : [];
}

/** All names and paths that the service claims. A redirect from `www` has the port 0. */
export function sitesOf(spec: ServiceSpec | null): readonly Site[] {
  const { sites = [], redirectsWww = false } = spec?.https ?? {};
  if (!redirectsWww) return sites;
  const roots = sites.filter(
    ({ name, path }) => path === "" && !name.startsWith("www.") && !isWildcardName(name),
  );
  return [...sites, ...roots.map(({ name }) => ({ name: `www.${name}`, path: "", port: 0 }))];
}

export interface RemovedService {
  readonly spec: ServiceSpec;
  /** Its last version in the store. */
  readonly version: number;
}

/** The removed services of all stacks, the latest first. */
export function removedServices(stacks: Iterable<Stack>): readonly RemovedService[] {
  const all = [...stacks].flatMap(({ removed, removedVersions }) =>
    removed.map((spec) => ({ spec, version: removedVersions[nameOf({ spec })] ?? 0 })),
  );
  return all.sort((a, b) => b.version - a.version);
}

/** The services that get requests for `name` or would lose some to it: a wildcard overlaps with the names that it covers. */
export function overlapping(
  services: { by(index: "site" | "siteWildcard", key: string): Iterable<Service> },
  name: string,
): readonly Service[] {
  return isWildcardName(name)
    ? [...services.by("siteWildcard", name)]
    : [...services.by("site", name), ...services.by("site", wildcardOf(name))];
}

/**
 * A new site of the service at a host name that another owner's service uses; the store refuses that, also in a
 * rollback. Sites that the service already has do not count, so that an admin can move a host's services to a team one
 * at a time.
 */
export function foreignSite(
  { id, spec }: Pick<Service, "id" | "spec">,
  holdersOf: (name: string) => Iterable<Service>,
): Site | undefined {
  return sitesOf(spec).find((site) => {
    const holders = [...holdersOf(site.name)];
    const isKept = holders.some((one) => one.id === id && hasSite(one.spec, site));
    return !isKept && holders.some((one) => one.id !== id && ownerOf(one.spec) !== ownerOf(spec));
  });
}

export function hasSite(spec: ServiceSpec | null, { name, path }: Site): boolean {
  return sitesOf(spec).some((one) => one.name === name && one.path === path);
}

/** Whether `name` is one of `domains`, or below one that begins with `*.`. */
export function isGranted(name: string, domains: readonly string[]): boolean {
  return domains.some((one) => (one.startsWith("*.") ? name.endsWith(one.slice(1)) : name === one));
}

export function isBehindProxy(task: TaskSpec | null): boolean {
  return task?.networks.some(({ forSites }) => forSites) ?? false;
}

/** The task spec as its user has written it, without the network and the probe that are added for sites. */
export function withoutSiteParts(task: TaskSpec | null): TaskSpec | null {
  if (!task || (!isBehindProxy(task) && !task.readiness?.forSites)) return task;
  const networks = task.networks.filter(({ forSites }) => !forSites);
  return { ...task, networks, readiness: task.readiness?.forSites ? null : task.readiness };
}

/**
 * A service with sites joins the proxy's network, last, so that its own networks keep their roles. Unless it has a readiness
 * probe, it gets one: otherwise a task would get requests before it listens, and a wrong port would pass for a working site.
 */
export function withSiteParts(spec: ServiceSpec, networkId: string): ServiceSpec {
  const own = withoutSiteParts(spec.task);
  const [site] = spec.https?.sites ?? [];
  if (!own || !site) return own === spec.task ? spec : { ...spec, task: own };
  const attachment = make("NetworkAttachmentConfig", { target: networkId, forSites: true });
  const readiness = own.readiness ?? make("Probe", { target: `tcp:${site.port}`, forSites: true });
  return { ...spec, task: { ...own, networks: [...own.networks, attachment], readiness } };
}
