/** Which services are sidecars, and of which service. */
import { depthFirst } from "../lib/depth-first.ts";
import type { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

/** The `x` of `network_mode: service:x`. */
export function joinedBy(service: Section | undefined): string | undefined {
  const mode = service?.value("network_mode");
  return mode?.kind === "scalar" ? /^service:(.*)$/s.exec(mode.text)?.[1] : undefined;
}

/** The message for a reference to a service that is not deployed. */
export function noService(name: string, profilesOf: ServiceContext["profilesOf"]): string {
  const [profile] = profilesOf(name);
  return `there is no service ${name}${profile === undefined ? "" : ` without its profile: add --profile ${profile}`}`;
}

/** For each sidecar, the service in whose tasks it runs. One that joins a sidecar has the same owner. */
export function findOwners(
  services: ReadonlyMap<string, Section>,
  profilesOf: ServiceContext["profilesOf"],
): ReadonlyMap<string, string> {
  const { order, cycle = [] } = depthFirst(services.keys(), (key) =>
    [joinedBy(services.get(key))].filter((one) => one !== undefined),
  );
  const owners = new Map<string, string>();
  const [first] = cycle;
  if (first !== undefined) {
    const why = `no service owns the network: ${cycle.join(" → ")} → ${first}`;
    services.get(first)?.error("network_mode", why);
    return owners;
  }
  for (const key of order) {
    const joined = joinedBy(services.get(key));
    if (joined === undefined) continue;
    if (services.has(joined)) owners.set(key, owners.get(joined) ?? joined);
    else services.get(key)?.error("network_mode", noService(joined, profilesOf));
  }
  return owners;
}
