/** Limits the total number of password users and allowed IP ranges in the proxy's configuration. */
import { failedPrecondition } from "../../../lib/errors.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { claimsOf, protectorOf, urlOf } from "../../../model/site-protection.ts";
import type { Service, ServiceSpec } from "../../../proto/generated.ts";
import { userCountOf } from "../../sites/passwords.ts";
import type { StoreView } from "../../store/tables.ts";

/**
 * Caddy's configuration repeats the users and the ranges for each site (a domain or path) that they protect. An entry
 * takes about 100 bytes, and twice that behind a trusted proxy.
 */
const GUARD_ENTRIES_MAX = 20_000;

function entriesFor(view: StoreView, services: Iterable<Pick<Service, "spec">>): number {
  let count = 0;
  const sites = claimsOf(services);
  const claims = groupBy(sites, urlOf);
  for (const site of sites) {
    const { passwordId = "" } = protectorOf(site, claims, "password")?.spec?.https ?? {};
    const secret = site.port === 0 ? undefined : view.secret.get(passwordId);
    count += secret ? userCountOf(secret) : 0;
    count += protectorOf(site, claims, "allow")?.spec?.https?.allow.length ?? 0;
  }
  return count;
}

/** Throws if `spec` and the `others` together exceed {@link GUARD_ENTRIES_MAX}, unless the change does not increase the total. */
export function checkGuardSize(
  view: StoreView,
  spec: ServiceSpec,
  others: readonly Service[],
): void {
  const count = entriesFor(view, [{ spec }, ...others]);
  if (count > GUARD_ENTRIES_MAX && count > entriesFor(view, view.service.all()))
    throw failedPrecondition(
      `the swarm's sites would have ${count} users and allowed ranges, each counted for every site that it protects, and the limit is ${GUARD_ENTRIES_MAX}. Use fewer of them, or fewer sites. See: swarm proxy ls`,
    );
}
