import { depthFirst } from "../../lib/depth-first.ts";
import type { ServiceSpec } from "../api/service-types.ts";
import { DEPENDS_LABEL } from "../api/labels.ts";

/** The names of the services that a service waits for when it starts. */
export function neededBy({ Labels }: ServiceSpec): readonly string[] {
  const dependencies = (Labels?.[DEPENDS_LABEL] ?? "").split(",").filter(Boolean);
  return dependencies.map((text) => text.trim().replace(/:.*/, ""));
}

/** Sorts items so that a service comes after those that it waits for. The order within a cycle is undefined. */
export function inOrder<T>(items: readonly T[], specOf: (item: T) => ServiceSpec): readonly T[] {
  const byName = new Map(items.map((item) => [specOf(item).Name, item]));
  return depthFirst(items, (item) =>
    neededBy(specOf(item)).flatMap((name) => byName.get(name) ?? []),
  ).order;
}
