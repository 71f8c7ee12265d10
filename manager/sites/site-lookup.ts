/** What the swarm's HTTPS proxies should serve, read from the store. A site is a domain, or a path of one. */
import { createHash } from "node:crypto";
import { isWildcardName } from "../../contract/sites/site-option.ts";
import { groupBy } from "../../lib/group-by.ts";
import { isOpen } from "../../model/handover.ts";
import { ownerOf } from "../../model/owner.ts";
import { urlOf, urlsAbove } from "../../model/site-protection.ts";
import { sitesOf, wildcardOf } from "../../model/sites.ts";
import { trustedAmong } from "../../model/trusted-proxies.ts";
import { make } from "../../proto/codec.ts";
import type {
  Handover,
  Https,
  Passage,
  Proxy,
  ProxySpec,
  Secret,
  Service,
  Site,
  SiteMaintenance,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { ownCertificate, type Keyed } from "./own-certificate.ts";

/** Maximum number of sites in a swarm. Each handshake and request is matched against all of them. */
export const NAMES_MAX = 1_000;

/** The access control of a site: its IP allowlist and its password. */
export interface Guard {
  /** The allowed address ranges; undefined if all addresses are allowed. */
  readonly allow?: readonly string[] | undefined;
  /** Set if a password is asked for. Without its secret, nobody gets in. */
  readonly password?: { readonly secret: Secret | undefined };
}

export interface Route extends Site {
  /** Absent if the site is open to everybody. */
  readonly guard?: Guard;
  /** For a wildcard: the names that it covers, but that have sites of their own. */
  readonly except?: readonly string[];
  readonly service: Service;
  /** The service's virtual address on the proxy's network; empty until it has one. */
  readonly address: string;
  /**
   * Set during a handover: a deployment has moved the site to a service that is not ready yet. `address` and `port` are
   * still those of the source service, which had the site before.
   */
  readonly source?: { readonly handover: Handover; readonly item: Passage };
  readonly maintenance?: SiteMaintenance;
}

/** One DNS name. */
export interface Host {
  readonly name: string;
  /** The longest path first. */
  readonly routes: readonly Route[];
  readonly certificate: Keyed | undefined;
  /** Whether `certificate` is a user's own, which the swarm does not renew. */
  readonly isOwn: boolean;
  /** Whether all its routes leave TLS to a proxy in front. It has no certificate then. */
  readonly leavesTls?: boolean;
  /** A digest of all that the proxies need for this name. */
  readonly digest: string;
}

export type EnabledProxy = Proxy & { readonly spec: ProxySpec };

/** The proxy; undefined while it is disabled. */
export function proxyOf(view: StoreView): EnabledProxy | undefined {
  const [proxy] = view.proxy.all();
  return proxy?.spec ? (proxy as EnabledProxy) : undefined;
}

/**
 * The route's options, as input for its host's digest; empty if it has none. Digests are stored and compared between
 * managers of different releases, so the result for an unchanged route must never change.
 */
function optionsOf({ path, service, guard, except, maintenance }: Route): readonly unknown[] {
  const { protocol, affinity, leavesTls, compresses, logs } = service.spec?.https ?? {};
  const guarded = guard && [guard.allow, guard.password?.secret?.id];
  const options = [
    protocol,
    affinity,
    leavesTls,
    compresses,
    logs,
    guarded,
    except,
    Boolean(maintenance),
  ];
  return options.some(Boolean) ? [[path, ...options]] : [];
}

/** The site options that protect a route, and the path of the site that has them. */
interface Protector {
  readonly path: string;
  readonly https: Https;
}

/**
 * Finds the route's password and allowlist. Each is the route's own, or else that of its handover's source service, or
 * else that of the nearest parent path.
 * @param routes all routes of the same host, by {@link urlOf}
 */
export function protectorsOf(
  route: Route,
  routes: ReadonlyMap<string, readonly Route[]>,
): Readonly<Record<keyof Guard, Protector | undefined>> {
  const all = urlsAbove(route)
    .flatMap((url) => routes.get(url) ?? [])
    .flatMap(({ path, service, source }) =>
      [service.spec?.https, source?.handover.https].flatMap((https) =>
        https ? { path, https } : [],
      ),
    );
  return {
    allow: all.find(({ https }) => https.allow.length > 0),
    password: all.find(({ https }) => https.password),
  };
}

function withGuard(
  view: StoreView,
  route: Route,
  routes: ReadonlyMap<string, readonly Route[]>,
): Route {
  const { allow: limiting, password: asking } = protectorsOf(route, routes);
  // Ranges in the ingress network are dropped, because any visitor may arrive with such an address.
  const allow = limiting && trustedAmong(limiting.https.allow, view.network.all());
  if (!asking) return allow ? { ...route, guard: { allow } } : route;
  const password = { secret: view.secret.get(asking.https.passwordId) };
  return { ...route, guard: { allow, password } };
}

export function digestOf(parts: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 16);
}

function hostOf(view: StoreView, name: string, given: readonly Route[]): Host {
  const sorted = given.toSorted(
    (a, b) => b.path.length - a.path.length || (a.path < b.path ? -1 : 1),
  );
  const byUrl = groupBy(sorted, urlOf);
  const routes = sorted.map((route) => withGuard(view, route, byUrl));
  const owner = routes.findLast(({ service }) => service.spec?.https?.certificate);
  const own = ownCertificate(view, owner?.service.spec ?? null);
  const { chain = "", key = "", expiresAtMs = 0 } = view.siteCertificate.get(name) ?? {};
  const leavesTls = routes.every(({ service }) => service.spec?.https?.leavesTls);
  const ordered = chain === "" || leavesTls ? undefined : { pem: chain + key, expiresAtMs };
  const certificate = own ?? ordered;
  const parts = [
    routes.map(({ path, address, port }) => [path, address, port]),
    certificate?.pem,
    ...routes.flatMap(optionsOf),
  ];
  return {
    name,
    routes,
    certificate,
    isOwn: own !== undefined,
    leavesTls,
    digest: digestOf(parts),
  };
}

/**
 * The site options of a handover's source, without a certificate whose secret is gone. That error would block the
 * configuration of all sites.
 */
function sourceOptions(view: StoreView, { https }: Handover): Handover["https"] {
  return https?.certificate && !view.secret.get(https.certificateId)
    ? { ...https, certificate: "" }
    : https;
}

/** Routes each site that is being handed over to the source service, which had it before. */
function routeToHandoverSources(view: StoreView, byName: Map<string, Route[]>): void {
  for (const handover of view.handover.all())
    for (const item of handover.passages) {
      if (item.entrance !== "site" || !isOpen(item)) continue;
      const { site } = item;
      const routes = byName.get(site.name) ?? [];
      const claimed = routes.find(({ path }) => path === site.path);
      // If the target service's update was rolled back, no service has the site, so a placeholder stands for the source.
      const spec = make("ServiceSpec", {
        annotations: handover.annotations,
        https: sourceOptions(view, handover),
      });
      const service = claimed?.service ?? make("Service", { id: handover.id, spec });
      const [address = ""] = handover.virtualIp?.addr.split("/") ?? [];
      const route = { ...site, service, address, source: { handover, item } };
      byName.set(site.name, [...routes.filter((one) => one !== claimed), route]);
    }
}

/** Marks the routes that are in maintenance. A site that has gone to another owner does not inherit its maintenance. */
function noteMaintenance(entries: readonly SiteMaintenance[], byName: Map<string, Route[]>): void {
  for (const maintenance of entries) {
    const { name, path, serviceId, owner } = maintenance;
    const isMeant = ({ service, ...site }: Route): boolean =>
      site.path === path &&
      site.port !== 0 &&
      (service.id === serviceId || ownerOf(service.spec) === owner);
    const routes = byName.get(name)?.map((one) => (isMeant(one) ? { ...one, maintenance } : one));
    if (routes) byName.set(name, routes);
  }
}

/**
 * All hosts with their routes. They are sorted, so that every leader writes the same configuration and Caddy has
 * nothing to reload.
 */
export function hostsOf(view: StoreView, { networkId, maintenance }: Proxy): readonly Host[] {
  const byName = new Map<string, Route[]>();
  for (const service of view.service.by("network", networkId)) {
    // A handover's source that gets its site back has no virtual address for a moment, so the handover's is used.
    const given =
      service.endpoint?.virtualIps.find((one) => one.networkId === networkId) ??
      view.handover.get(service.id)?.virtualIp;
    const [address = ""] = given?.addr.split("/") ?? [];
    for (const site of sitesOf(service.spec))
      byName.set(site.name, [...(byName.get(site.name) ?? []), { ...site, service, address }]);
  }
  routeToHandoverSources(view, byName);
  noteMaintenance(maintenance, byName);
  const names = [...byName.keys()].toSorted();
  const covered = groupBy(
    names.filter((name) => !isWildcardName(name)),
    wildcardOf,
  );
  return names.map((name) => {
    const [routes, except] = [byName.get(name) ?? [], covered.get(name)];
    return hostOf(view, name, except ? routes.map((route) => ({ ...route, except })) : routes);
  });
}
