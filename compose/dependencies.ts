import { depthFirst } from "../lib/depth-first.ts";
import { linksOf } from "./compose-mode.ts";
import { serviceNameOf } from "./objects.ts";
import { joinedBy, noService } from "./owners.ts";
import type { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

const CONDITIONS: Readonly<Record<string, string>> = {
  service_started: "started",
  service_healthy: "healthy",
  service_completed_successfully: "completed",
};

/** Joins `SERVICE[:CONDITION]` entries, with only the strictest condition for each service. */
export function strictest(entries: readonly string[]): string {
  const rank = (entry = ""): number => Object.values(CONDITIONS).indexOf(entry.split(":")[1] ?? "");
  const byName = new Map<string, string>();
  for (const entry of entries.filter(Boolean)) {
    const name = entry.replace(/:.*/, "");
    if (rank(entry) >= rank(byName.get(name))) byName.set(name, entry);
  }
  return [...byName.values()].join(",");
}

/**
 * `depends_on` as the label that makes the swarm start services in order. A sidecar stands for its owner, the service
 * in whose tasks it runs.
 */
export function dependenciesOf(key: string, service: Section, context: ServiceContext): string {
  const value = service.value("depends_on");
  const gate = (name: string, condition = "started"): readonly string[] => {
    const owner = context.ownerOf(name);
    if (!context.hasService(name))
      service.error("depends_on", noService(name, context.profilesOf), "undefined-reference");
    else if (owner !== context.ownerOf(key) || name === key)
      return [
        `${serviceNameOf(context.stack, owner)}${condition === "started" ? "" : `:${condition}`}`,
      ];
    else if (owner === key)
      service.error(
        "depends_on",
        `${name} is a sidecar of ${key} and starts after it: remove the dependency, or let ${key} join the network of ${name} instead`,
      );
    else if (condition === "completed")
      service.error(
        "depends_on",
        `${name} runs in the same task and does not complete before it ends: use pre_start of ${owner}`,
      );
    else if (condition === "healthy" && name === owner)
      service.warn(
        "depends_on",
        `the sidecar starts after ${name}, but does not wait until it is healthy`,
      );
    return [];
  };
  const linked = linkedBy(service, context).flatMap((name) => gate(name));
  if (value?.kind !== "mapping")
    return strictest([...service.texts("depends_on").flatMap((name) => gate(name)), ...linked]);
  const dependencies = [...service.sections("depends_on")].flatMap(([name, section]) => {
    const given = section.text("condition") ?? "service_started";
    const condition = Object.hasOwn(CONDITIONS, given) ? CONDITIONS[given] : undefined;
    if (condition === undefined)
      section.error(
        "condition",
        `"${given}" is not valid: use ${Object.keys(CONDITIONS).join(", ")}`,
      );
    const isRequired = section.flag("required") ?? true;
    section.flag("restart");
    section.finish();
    return !isRequired && !context.hasService(name) ? [] : gate(name, condition);
  });
  return strictest([...dependencies, ...linked]);
}

/** The dependencies with `restart: true` of each service, by names in the swarm. A sidecar stands for its owner. */
export function restartingDependencies(
  services: ReadonlyMap<string, Section>,
  { stack, ownerOf }: ServiceContext,
): ReadonlyMap<string, readonly string[]> {
  const nameOf = (key: string): string => serviceNameOf(stack, ownerOf(key));
  const found = new Map<string, readonly string[]>();
  for (const [key, service] of services) {
    if (service.value("depends_on")?.kind !== "mapping") continue;
    const own = [...service.sections("depends_on")].flatMap(([name, section]) =>
      section.flag("restart") ? nameOf(name) : [],
    );
    found.set(nameOf(key), [...(found.get(nameOf(key)) ?? []), ...own]);
  }
  return found;
}

/** In Compose, a service starts after those that it links to. */
function linkedBy(service: Section, { isCompose, hasService }: ServiceContext): readonly string[] {
  return isCompose ? linksOf(service).flatMap(([name]) => (hasService(name) ? name : [])) : [];
}

/** A dependency cycle: each service waits for the next, and the last for the first; undefined if there is none. */
export function findCircle(
  services: ReadonlyMap<string, Section>,
  context: ServiceContext,
): readonly string[] | undefined {
  const { ownerOf } = context;
  const needs = new Map([...services.keys()].map((key): [string, string[]] => [key, []]));
  for (const [key, service] of services) {
    const owner = ownerOf(key);
    if (owner !== key) needs.get(key)?.push(joinedBy(service) ?? owner);
    for (const name of [...service.names("depends_on"), ...linkedBy(service, context)])
      if (ownerOf(name) !== owner) needs.get(owner)?.push(ownerOf(name));
      // An owner that waits for its sidecar has an error of its own.
      else if (owner !== key || name === key) needs.get(key)?.push(name);
  }
  return depthFirst(services.keys(), (key) => needs.get(key) ?? []).cycle;
}

/** The keys of the services whose completion another one waits for. */
export function awaitedIn(services: Iterable<Section>): ReadonlySet<string> {
  const entries = [...services].flatMap((service) => {
    const value = service.value("depends_on");
    return value?.kind === "mapping" ? [...service.sections("depends_on")] : [];
  });
  const isAwaited = (section: Section): boolean =>
    CONDITIONS[section.text("condition") ?? ""] === "completed";
  return new Set(entries.flatMap(([name, section]) => (isAwaited(section) ? name : [])));
}
