import type { OutlinedService } from "../../compose/outline.ts";

/** The service of a project that a short name means. In the swarm's names, and so in hints, a key has dashes for its dots. */
export function serviceCalled<T extends OutlinedService>(
  services: readonly T[],
  name: string,
): T | undefined {
  return (
    services.find(({ key }) => key === name) ??
    services.find(({ key }) => key.replaceAll(".", "-") === name)
  );
}
