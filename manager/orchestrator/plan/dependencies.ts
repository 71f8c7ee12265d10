import { addTo, deleteFrom } from "../../../lib/multimap.ts";
import type { Unmet } from "../../../model/dependencies.ts";
import { ServiceDependencyCondition, type Service } from "../../../proto/generated.ts";

/** Why no task of a service may start now: names the first of its unmet dependencies. Empty if there are none. */
export function dependencyWaitText([first]: readonly Unmet[]): string {
  if (!first) return "";
  const { serviceName, condition } = first.dependency;
  if (first.failure !== "") return `held because service ${serviceName} ${first.failure}`;
  return `held until service ${serviceName} ${WORDS[condition]}`;
}

const WORDS: Readonly<Record<ServiceDependencyCondition, string>> = {
  [ServiceDependencyCondition.STARTED]: "has started",
  [ServiceDependencyCondition.HEALTHY]: "is healthy",
  [ServiceDependencyCondition.COMPLETED]: "has completed",
};

/** An index of which services depend on which, by the name of the dependency. */
export class Dependents {
  readonly #byName = new Map<string, Set<string>>();
  readonly #namesOf = new Map<string, readonly string[]>();

  put(service: Service): void {
    this.remove(service.id);
    const names = (service.spec?.dependsOn ?? []).map((d) => d.serviceName.toLowerCase());
    if (names.length === 0) return;
    this.#namesOf.set(service.id, names);
    for (const name of names) addTo(this.#byName, name, service.id);
  }

  remove(serviceId: string): void {
    for (const name of this.#namesOf.get(serviceId) ?? [])
      deleteFrom(this.#byName, name, serviceId);
    this.#namesOf.delete(serviceId);
  }

  /** Ids of the services that depend on the service with that name. */
  of(name: string): Iterable<string> {
    return this.#byName.get(name.toLowerCase()) ?? [];
  }
}
