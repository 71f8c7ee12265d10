import type { GenericResource } from "../../proto/generated.ts";
import { expand, type TemplateScope } from "../../model/template.ts";

/**
 * Parses `KEY=value` entries and expands the templates in their values. The last entry of a key wins; an entry
 * without `=` unsets its key.
 */
export function expandEnv(
  entries: readonly string[],
  scope: TemplateScope,
): Readonly<Record<string, string>> {
  const env: Record<string, string> = {};
  for (const entry of entries) {
    const at = entry.indexOf("=");
    if (at > 0) env[entry.slice(0, at)] = expand(entry.slice(at + 1), scope);
    else delete env[entry];
  }
  return env;
}

/** Assigned generic resources as variables, with swarm mode's names: `DOCKER_RESOURCE_GPU=id1,id2`. */
export function resourceEnv(resources: readonly GenericResource[]): readonly string[] {
  const values = new Map<string, string[]>();
  for (const resource of resources) {
    if (resource.resource === undefined) continue;
    const { kind, value } = resource.resource === "named" ? resource.named : resource.discrete;
    const name = `DOCKER_RESOURCE_${kind.toUpperCase()}`;
    values.set(name, [...(values.get(name) ?? []), String(value)]);
  }
  return [...values].map(([name, list]) => `${name}=${list.join(",")}`);
}
