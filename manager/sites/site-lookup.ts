/** What the proxies should serve, read from the store. */
import { createHash } from "node:crypto";
import { isOpen } from "../../model/handover.ts";
import { ownerOf } from "../../model/owner.ts";
import { sitesOf } from "../../model/sites.ts";
import { make } from "../../proto/codec.ts";
import type {
  Handover,
  Passage,
  Proxy,
  ProxySpec,
  Service,
  Site,
  SiteMaintenance,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { ownCertificate, type Keyed } from "./own-certificate.ts";

/** Maximum number of sites in a swarm. Each handshake and request is matched against all of them. */
export const NAMES_MAX = 1_000;

export interface Route extends Site {
  readonly service: Service;
  /** The service's virtual address on the proxy's network; empty until it has one. */
  readonly address: string;
  /** Set while the address and the port are still those of the service that had the site before. */
  readonly giver?: { readonly handover: Handover; readonly passage: Passage };
  readonly maintenance?: SiteMaintenance;
}

/** One DNS name. */
export interface Host {
  readonly name: string;
  /** The longest path first. */
  readonly routes: readonly Route[];
  readonly certificate: Keyed | undefined;
  /** Whether that is a user's, which the swarm does not renew. */
  readonly isOwn: boolean;
  /** Whether all its routes leave TLS to a proxy in front. It has no certificate then. */
  readonly leavesTls?: boolean;
  /** Changes whenever the proxies need something else for this name. */
  readonly digest: string;
}

export type EnabledProxy = Proxy & { readonly spec: ProxySpec };

/** Undefined while it is disabled. */
export function proxyOf(view: StoreView): EnabledProxy | undefined {
  const [proxy] = view.proxy.all();
  return proxy?.spec ? (proxy as EnabledProxy) : undefined;
}

/** A service's other sites are no part of a host. */
function optionsOf({ spec }: Service): object {
  return { ...spec?.https, sites: undefined, byAddress: spec?.clientPolicy?.sessionAffinity };
}

function hostOf(view: StoreView, name: string, given: readonly Route[]): Host {
  const routes = given.toSorted(
    (a, b) => b.path.length - a.path.length || (a.path < b.path ? -1 : 1),
  );
  const owner = routes.findLast(({ service }) => service.spec?.https?.certificate);
  const own = ownCertificate(view, owner?.service.spec ?? null);
  const { chain = "", key = "", expiresAtMs = 0 } = view.siteCertificate.get(name) ?? {};
  const leavesTls = routes.every(({ service }) => service.spec?.https?.leavesTls);
  const ordered = chain === "" || leavesTls ? undefined : { pem: chain + key, expiresAtMs };
  const certificate = own ?? ordered;
  const parts = [
    routes.map(({ path, address, port, service }) => [path, address, port, optionsOf(service)]),
    certificate?.pem,
    ...routes.filter(({ maintenance }) => maintenance).map(({ path }) => path),
  ];
  const digest = createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 16);
  return { name, routes, certificate, isOwn: own !== undefined, leavesTls, digest };
}

/** Leads the sites that are being handed over to their givers. */
function leadToGivers(view: StoreView, byName: Map<string, Route[]>): void {
  for (const handover of view.handover.all())
    for (const passage of handover.passages) {
      if (passage.entrance !== "site" || !isOpen(passage)) continue;
      const { site } = passage;
      const routes = byName.get(site.name) ?? [];
      const claimed = routes.find(({ path }) => path === site.path);
      // After a failed receiver was rolled back, no service has the site.
      const spec = make("ServiceSpec", { annotations: handover.annotations });
      const service = claimed?.service ?? make("Service", { id: handover.id, spec });
      const [address = ""] = handover.virtualIp?.addr.split("/") ?? [];
      const route = { ...site, service, address, giver: { handover, passage } };
      byName.set(site.name, [...routes.filter((one) => one !== claimed), route]);
    }
}

/** A site that has gone to another owner does not inherit its maintenance. */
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

/** Sorted, so that every leader writes the same configuration. Caddy then has nothing to reload. */
export function hostsOf(view: StoreView, { networkId, maintenance }: Proxy): readonly Host[] {
  const byName = new Map<string, Route[]>();
  for (const service of view.service.by("network", networkId)) {
    // A giver that gets its site back has its address again a moment later.
    const given =
      service.endpoint?.virtualIps.find((one) => one.networkId === networkId) ??
      view.handover.get(service.id)?.virtualIp;
    const [address = ""] = given?.addr.split("/") ?? [];
    for (const site of sitesOf(service.spec))
      byName.set(site.name, [...(byName.get(site.name) ?? []), { ...site, service, address }]);
  }
  leadToGivers(view, byName);
  noteMaintenance(maintenance, byName);
  return [...byName.keys()].toSorted().map((name) => hostOf(view, name, byName.get(name) ?? []));
}
