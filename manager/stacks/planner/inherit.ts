/** What a service gets from its predecessor, although the files do not say it. */
import { FORMER_NAME_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { Stack } from "../../../compose/load.ts";
import type { ServiceMatch } from "./matching.ts";
import type { Facts } from "./facts.ts";
import {
  checkProtectionEnds,
  givenOptions,
  givenSites,
  withGivenOptions,
  withGivenSites,
  withKeptProtection,
  withKeptSettings,
  withSecretsOfFiles,
  type Source,
} from "./settings.ts";
import { nameOf } from "../../../contract/views/storage.ts";
import { sitesIn } from "../../../contract/sites/site-option.ts";

/**
 * Labels the service with its first name (its name before any rename), after which the volumes that its image declares
 * are named. A new service whose name is another service's first name gets a numbered one.
 */
function withFormerName(
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
  others: readonly ServiceSpec[],
): ServiceSpec {
  const name = nameOf(spec);
  const firstNameOf = (one: ServiceSpec): string => one.Labels?.[FORMER_NAME_LABEL] ?? nameOf(one);
  let first = before ? firstNameOf(before) : name;
  const taken = new Set(before ? [] : others.map(firstNameOf));
  for (let number = 2; taken.has(first); number++) first = `${name}-${number}`;
  return first === name
    ? spec
    : { ...spec, Labels: { ...spec.Labels, [FORMER_NAME_LABEL]: first } };
}

/**
 * The services with the sites, backup settings and first names that they inherit from their predecessors.
 * @param isGone whether a service no longer exists after the deployment
 */
export function inherit(
  facts: Facts,
  { earlier, namesakes, nameTaken }: ServiceMatch,
  {
    stack,
    renames,
    https,
    httpsOptions,
  }: {
    stack: Stack;
    renames: ServiceMatch["renames"];
    https: readonly string[];
    httpsOptions: readonly string[];
  },
  isGone: (spec: ServiceSpec) => boolean,
): readonly ServiceSpec[] {
  const entries = new Map(facts.services.map((one) => [one.Name, one]));
  const sourceOf = (spec: ServiceSpec): Source => ({
    spec,
    written: entries.get(nameOf(spec))?.Written ?? [],
  });
  const given = givenSites(facts.loaded, https);
  const options = givenOptions(facts.loaded, httpsOptions);
  // Removed services count too, so that a site keeps its password and IP allowlist when a removed stack is deployed
  // again.
  const served = new Set(facts.live.flatMap(sitesIn));
  const removed = facts.removed.filter((spec) => !sitesIn(spec).some((site) => served.has(site)));
  const holders = [...removed, ...facts.live].map(sourceOf);
  const specs = stack.services.map((spec) => withGivenSites(spec, given.get(nameOf(spec))));
  const claimed = new Set(specs.flatMap(sitesIn));
  const around = { isCompose: Boolean(stack.compose), claimed, networkNames: facts.networkNames };
  const withFirstName = [...earlier.values()].filter(
    (spec) => spec.Labels?.[FORMER_NAME_LABEL] ?? nameTaken.has(spec),
  );
  return specs.map((spec) => {
    const name = nameOf(spec);
    const own = namesakes.get(name);
    const former = renames.get(name);
    const ended = former && isGone(former) ? [former] : [];
    const sources = [...(own ? [own] : []), ...ended].map(sourceOf);
    const kept = withKeptProtection(
      withKeptSettings(spec, sources, given.has(name), around),
      holders,
    );
    const named = { ...spec.Labels, ...options.get(name) };
    checkProtectionEnds(kept, sources, named, { stack: stack.name, claimed });
    const next = withSecretsOfFiles(withGivenOptions(kept, options.get(name), stack), stack);
    return stack.compose ? withFormerName(next, own ?? ended[0], withFirstName) : next;
  });
}
