/**
 * The sites (domains that the proxy serves) of a stack's removed services, as after `swarm down`. Their visitors get
 * the page with status 503, instead of a failed handshake.
 */
import { removedServices, sitesOf, wildcardOf } from "../../model/sites.ts";
import type { ServiceSpec } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { certificateSecretId, ownCertificate, type Keyed } from "./own-certificate.ts";
import { digestOf, NAMES_MAX, type Host } from "./site-lookup.ts";

/** A host name without routes. It gets no site checks, and its certificate is not renewed. */
export type DownHost = Omit<Host, "routes" | "isOwn">;

/** The last spec that had each host name which no service serves now, even through a wildcard. */
function lastSpecs(view: StoreView, hosts: readonly Host[]): ReadonlyMap<string, ServiceSpec> {
  const served = new Set(hosts.map(({ name }) => name));
  const specs = new Map<string, ServiceSpec>();
  for (const { spec } of removedServices(view.stack.all()))
    for (const { name } of sitesOf(spec)) {
      if (specs.size === NAMES_MAX) return specs;
      if (!specs.has(name) && !served.has(name) && !served.has(wildcardOf(name)))
        specs.set(name, spec);
    }
  return specs;
}

function certificateOf(view: StoreView, name: string, spec: ServiceSpec): Keyed | undefined {
  if (view.secret.get(certificateSecretId(spec))) return ownCertificate(view, spec);
  const { chain = "", key = "", expiresAtMs = 0 } = view.siteCertificate.get(name) ?? {};
  return chain === "" ? undefined : { pem: chain + key, expiresAtMs };
}

/**
 * The hosts of removed services, sorted by name. Clients cannot write the specs of removed services, so these names
 * were validated like those in `hosts`, and are safe in Caddy's configuration and as file names.
 */
export function downHostsOf(
  view: StoreView,
  hosts: readonly Host[],
  nowMs: number,
): readonly DownHost[] {
  return [...lastSpecs(view, hosts)]
    .flatMap(([name, spec]): DownHost | [] => {
      const leavesTls = spec.https?.leavesTls;
      const certificate = leavesTls ? undefined : certificateOf(view, name, spec);
      if (!leavesTls && (certificate?.expiresAtMs ?? 0) <= nowMs) return [];
      return { name, certificate, leavesTls, digest: digestOf(["down", certificate?.pem]) };
    })
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
}
