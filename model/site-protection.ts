/** The passwords and ranges of sites. A path inherits those that it lacks from the sites above it. Only a user ends one, by name. */
import { failedPrecondition, type SwarmError } from "../lib/errors.ts";
import { shellWord } from "../lib/words.ts";
import type { Service, ServiceSpec, Site } from "../proto/generated.ts";
import { nameOf } from "./owner.ts";
import { sitesOf } from "./sites.ts";

/** By the names of their options. */
const KINDS = ["password", "allow"] as const;
type Kind = (typeof KINDS)[number];

export interface Claim extends Site {
  readonly spec: ServiceSpec | null;
}

const has = (spec: ServiceSpec | null, kind: Kind): boolean => Boolean(spec?.https?.[kind].length);
const isProtected = (spec: ServiceSpec | null): boolean => KINDS.some((kind) => has(spec, kind));

export function isAtOrBelow(path: string, above: string): boolean {
  return `${path}/`.startsWith(`${above}/`);
}

/** The sites of `services`, the longest path first. */
export function claimsOf(services: Iterable<Pick<Service, "spec">>): readonly Claim[] {
  return [...services]
    .flatMap(({ spec }) => sitesOf(spec).map((site) => ({ ...site, spec })))
    .toSorted((a, b) => b.path.length - a.path.length);
}

/** The site itself, or the nearest one above it, that has this protection. `claims` are those of its name. */
export function protectorOf(site: Site, claims: readonly Claim[], kind: Kind): Claim | undefined {
  return claims.find(({ path, spec }) => isAtOrBelow(site.path, path) && has(spec, kind));
}

/** What a rollback returns to. It keeps a password and ranges that `earlier` lacks. */
export function withProtectionOf(earlier: ServiceSpec, present: ServiceSpec | null): ServiceSpec {
  const [https, now] = [earlier.https, present?.https];
  if (!https?.sites.length || !now || !isProtected(present)) return earlier;
  const { password, passwordId } = has(earlier, "password") ? https : now;
  const { allow } = has(earlier, "allow") ? https : now;
  return { ...earlier, https: { ...https, password, passwordId, allow } };
}

function refusal(site: Claim, above: Claim, kind: Kind): SwarmError {
  const name = nameOf(site);
  const value = [above.spec?.https?.[kind]].flat().join(",");
  return failedPrecondition(
    `${site.name}${site.path} of service ${name} would lose the skep.https.${kind} that it inherits from ${above.name}${above.path}. ` +
      `Remove that path first, or give it its own, which you can end afterwards: swarm service update --https-${kind} ${shellWord(value)} ${name}`,
    { details: { reason: "site-protects", name } },
  );
}

/**
 * The error for a change after which a site that remains lacks a protection that it has inherited; undefined if none does.
 * @param changes the new services by id; null for one that is removed
 */
export function lostInheritance(
  stored: {
    get(id: string): Service | undefined;
    by(index: "site", key: string): Iterable<Service>;
  },
  changes: ReadonlyMap<string, Service | null>,
): SwarmError | undefined {
  const changed = [...changes.keys()].flatMap((id) => stored.get(id) ?? []);
  const protecting = claimsOf(changed.filter(({ spec }) => isProtected(spec)));
  const written = [...changes.values()].flatMap((service) => service ?? []);
  for (const name of new Set(protecting.map((site) => site.name))) {
    const holders = [...stored.by("site", name)];
    const remaining = [...holders.filter(({ id }) => !changes.has(id)), ...written];
    const before = claimsOf(holders).filter((one) => one.name === name);
    const after = claimsOf(remaining).filter((one) => one.name === name);
    for (const site of after)
      for (const kind of KINDS) {
        const earlier = before.find(({ path }) => path === site.path);
        const above = earlier && protectorOf(earlier, before, kind);
        if (above && above !== earlier && !protectorOf(site, after, kind))
          return refusal(site, above, kind);
      }
  }
  return undefined;
}
