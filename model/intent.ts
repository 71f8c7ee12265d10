/**
 * Requests to stop, start, restart or remove services in dependency order (docs/decisions/0038-stopped-services.md).
 * Each service stores its part of a request as its `intent`.
 */
import { depthFirst } from "../lib/depth-first.ts";
import { groupBy } from "../lib/group-by.ts";
import type { Service, ServiceIntent } from "../proto/generated.ts";
import { nameOf } from "./owner.ts";

export type WithIntent = Service & { readonly intent: ServiceIntent };

/** Whether the leader still has work for the service. */
export function isPending(service: Service): service is WithIntent {
  const { intent } = service;
  return intent !== null && (intent.phase !== "done" || intent.action === "remove");
}

export function endsTasks({ action }: Pick<ServiceIntent, "action">): boolean {
  return action === "stop" || action === "remove";
}

/**
 * Maps each of `services` to the services that must be done before it: its dependencies for a start, and for a stop
 * its dependents and the one-off runs of the same request. The keys are in a valid order. A cycle is cut at an
 * arbitrary place.
 */
export function intentOrder(
  services: readonly WithIntent[],
): ReadonlyMap<WithIntent, readonly WithIntent[]> {
  const named = new Map(services.map((one) => [nameOf(one).toLowerCase(), one]));
  const runs = groupBy(
    services.filter(({ isOneOff }) => isOneOff),
    ({ intent }) => intent.id,
  );
  const earlier = new Map(
    services.map((one) => [one, one.isOneOff ? [] : [...(runs.get(one.intent.id) ?? [])]]),
  );
  for (const service of services)
    for (const { serviceName } of service.spec?.dependsOn ?? []) {
      const needed = named.get(serviceName.toLowerCase());
      if (!needed || endsTasks(needed.intent) !== endsTasks(service.intent)) continue;
      if (endsTasks(service.intent)) earlier.get(needed)?.push(service);
      else earlier.get(service)?.push(needed);
    }
  const order = new Map<WithIntent, readonly WithIntent[]>();
  for (const service of depthFirst(services, (one) => earlier.get(one) ?? []).order)
    order.set(service, earlier.get(service)?.filter((one) => order.has(one)) ?? []);
  return order;
}
