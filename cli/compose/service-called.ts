import type { OutlinedService } from "../../compose/outline.ts";

/**
 * The service of a project that a short name means. Dots in a service's Compose key become dashes in its name in the
 * swarm, and so in hints, so that spelling matches too.
 */
export function serviceCalled<T extends OutlinedService>(
  services: readonly T[],
  name: string,
): T | undefined {
  return (
    services.find(({ key }) => key === name) ??
    services.find(({ key }) => key.replaceAll(".", "-") === name)
  );
}
