/** Says when a site's password or ranges return from a removed service, or are lost on the way to another service. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import { HTTPS_LABEL } from "../../../contract/sites/site-option.ts";
import { effect, holdersOf } from "./effects.ts";
import type { Facts } from "./facts.ts";
import { givenOptions, isProtection, sitesIn } from "./settings.ts";
import { nameOf } from "./storage.ts";

const protectionOf = (spec: ServiceSpec | undefined): readonly string[] =>
  Object.entries(spec?.Labels ?? {}).flatMap(([label, value]) =>
    value && isProtection(label) ? label : [],
  );

/**
 * A removed service's protection is remembered even after a later holder of its site has ended it. Forgetting it sooner would open the
 * site whenever that holder is rolled back or moves to another name. So it can return against the user's wish, who has to be told.
 */
export function* protectionEffects(
  { loaded, live, removed }: Facts,
  wanted: readonly ServiceSpec[],
  httpsOptions: readonly string[],
): Iterable<PlanEffect> {
  const inFiles = new Map(loaded.services.map((spec) => [nameOf(spec), spec.Labels]));
  const given = givenOptions(loaded, httpsOptions);
  const keysOf = (spec: ServiceSpec): readonly string[] => [nameOf(spec), ...sitesIn(spec)];
  const [present, former] = [holdersOf(live, keysOf), holdersOf(removed.toReversed(), keysOf)];
  for (const spec of wanted)
    for (const site of sitesIn(spec)) {
      const name = nameOf(spec);
      const holder = present.get(site);
      const own = protectionOf(spec);

      const lost = protectionOf(holder).filter((label) => !own.includes(label));
      if (holder && nameOf(holder) !== name && lost.length > 0) {
        const text = `The site ${site} loses the ${lost.join(" and ")} of ${nameOf(holder)}. To keep that, set it for ${name} too`;
        yield effect("site", "hand-over", "risky")(name, site, text);
      }

      const inForce = [holder, present.get(name)].flatMap(protectionOf);
      const remembered = [former.get(site), former.get(name)].flatMap(protectionOf);
      const named = { ...inFiles.get(name), ...given.get(name) };
      const back = own.filter(
        (label) => !(label in named) && remembered.includes(label) && !inForce.includes(label),
      );
      if (back.length === 0) continue;
      const key = name.slice(loaded.name.length + 1);
      const flags = back.map((label) => `--https-option ${key}${label.slice(HTTPS_LABEL.length)}=`);
      const text = `The site ${site} gets its ${back.join(" and ")} back from a removed service. To end that, run swarm up with ${flags.join(" ")}`;
      yield effect("site", "keep", "notable")(name, site, text);
    }
}
