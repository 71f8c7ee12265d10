/** Reports when a site inherits a password or IP allowlist from a removed service. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import { HTTPS_LABEL, sitesIn } from "../../../contract/sites/site-option.ts";
import type { Facts } from "./facts.ts";
import { givenOptions, protectionOf } from "./settings.ts";
import { nameOf } from "../../../contract/views/storage.ts";

/**
 * The protection labels that a service can inherit from `specs`: those of the first spec with `site`, and of the first
 * spec called `name`.
 */
function protectionIn(specs: readonly ServiceSpec[], site: string, name: string): Set<string> {
  const holder = specs.find((spec) => sitesIn(spec).includes(site));
  const namesake = specs.find((spec) => nameOf(spec) === name);
  return new Set([holder, namesake].flatMap(protectionOf));
}

/**
 * The stack's record remembers a removed service's protection even after a later service with that site has switched it
 * off. Otherwise a rollback or rename of the later service would leave the site unprotected. So the protection can
 * return unexpectedly, and the plan says so.
 */
export function* returningProtection(
  { loaded, live, removed }: Facts,
  wanted: readonly ServiceSpec[],
  httpsOptions: readonly string[],
): Iterable<PlanEffect> {
  const inFiles = new Map(loaded.services.map((spec) => [nameOf(spec), spec.Labels]));
  const given = givenOptions(loaded, httpsOptions);
  const latestFirst = removed.toReversed();
  for (const spec of wanted) {
    const name = nameOf(spec);
    const named = { ...inFiles.get(name), ...given.get(name) };
    const unnamed = protectionOf(spec).filter((label) => !(label in named));
    if (unnamed.length === 0 || removed.length === 0) continue;
    for (const site of sitesIn(spec)) {
      const remembered = protectionIn(latestFirst, site, name);
      const inForce = protectionIn(live, site, name);
      const back = unnamed.filter((label) => remembered.has(label) && !inForce.has(label));
      if (back.length === 0) continue;
      const key = name.slice(loaded.name.length + 1);
      const flags = back.map((label) => `--https-option ${key}${label.slice(HTTPS_LABEL.length)}=`);
      const Text = `The site ${site} gets its ${back.join(" and ")} back from a removed service. To end that, run swarm up with ${flags.join(" ")}`;
      yield { Kind: "site", Action: "keep", Weight: "notable", Service: name, Subject: site, Text };
    }
  }
}
