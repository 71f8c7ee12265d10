/** The sites of stacks that were taken down. Their visitors get the page with status 503, instead of a failed handshake. */
import { isSwarmError } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { claimsOf, type Claim } from "../../model/site-protection.ts";
import { wildcardOf } from "../../model/sites.ts";
import type { StoreView } from "../store/tables.ts";
import { ownCertificate, type Keyed } from "./own-certificate.ts";
import { digestOf, NAMES_MAX, type Host } from "./site-lookup.ts";

/** A name without routes. It is not visited, and its certificate is not renewed. */
export type DownHost = Omit<Host, "routes" | "isOwn">;

/** Undefined if the user's secret has gone with the stack, or the swarm has forgotten its own certificate after the expiry. */
function certificateOf(view: StoreView, { name, spec }: Claim): Keyed | undefined {
  try {
    const { chain = "", key = "", expiresAtMs = 0 } = view.siteCertificate.get(name) ?? {};
    return ownCertificate(view, spec) ?? (chain ? { pem: chain + key, expiresAtMs } : undefined);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return undefined;
  }
}

/**
 * The names that no service has now, also not by a wildcard. Only the leader writes the specs of removed services, so their sites
 * have been admitted like those in `hosts`.
 */
export function downHostsOf(view: StoreView, hosts: readonly Host[]): readonly DownHost[] {
  const served = new Set(hosts.map(({ name }) => name));
  const stacks = [...view.stack.all()].filter(({ id }) => view.service.by("stack", id).size === 0);
  const claims = claimsOf(stacks.flatMap(({ removed }) => removed.map((spec) => ({ spec }))));
  const unserved = claims.filter(({ name }) => !served.has(name) && !served.has(wildcardOf(name)));
  return [...groupBy(unserved, ({ name }) => name)]
    .flatMap(([name, ofName]) => {
      const leavesTls = ofName.every(({ spec }) => spec?.https?.leavesTls);
      const [certificate] = leavesTls
        ? []
        : ofName.flatMap((one) => certificateOf(view, one) ?? []);
      const digest = digestOf(["down", certificate?.pem]);
      return certificate || leavesTls ? { name, certificate, leavesTls, digest } : [];
    })
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .slice(0, NAMES_MAX);
}
