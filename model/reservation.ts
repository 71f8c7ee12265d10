import type { GenericResource, Resources, Task } from "../proto/generated.ts";

/** The resources that a task reserves, with its sidecars. Limits do not affect placement. */
export function reservationOf({ spec }: Pick<Task, "spec">): Resources | null {
  const main = spec?.resources?.reservations ?? null;
  if (!spec || spec.sidecars.length === 0) return main;
  let { nanoCpus = 0, memoryBytes = 0 } = main ?? {};
  for (const { resources } of spec.sidecars) {
    nanoCpus += resources?.reservations?.nanoCpus ?? 0;
    memoryBytes += resources?.reservations?.memoryBytes ?? 0;
  }
  return nanoCpus + memoryBytes === 0
    ? main
    : { pids: 0, generic: [], ...main, nanoCpus, memoryBytes };
}

export function genericKind(resource: GenericResource): string {
  if (resource.resource === "named") return resource.named.kind;
  return resource.resource === "discrete" ? resource.discrete.kind : "";
}

/** The number of units of `kind` in `resources`. A named resource is one unit. */
export function genericAmount(resources: readonly GenericResource[], kind: string): number {
  let amount = 0;
  for (const resource of resources) {
    if (genericKind(resource) !== kind) continue;
    amount += resource.resource === "discrete" ? resource.discrete.value : 1;
  }
  return amount;
}

/** The number of units of each kind that occurs in `resources`. */
export function amountsByKind(resources: readonly GenericResource[]): Map<string, number> {
  return new Map(resources.map(genericKind).map((kind) => [kind, genericAmount(resources, kind)]));
}
