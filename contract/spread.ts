import { entriesOf } from "./api/host-access.ts";
import type { ServiceSpec } from "./api/service-types.ts";

/**
 * Whether the service is meant to run on several nodes even in Compose mode (the rules of `swarm up`), where replicas
 * otherwise share their volumes on one node. It mirrors the managers' decision in model/data/shared-data.ts.
 */
export function isSpread({ Mode, Labels, TaskTemplate, EndpointSpec }: ServiceSpec): boolean {
  const { MaxReplicas, Preferences } = TaskTemplate.Placement ?? {};
  const hasHostPort = EndpointSpec?.Ports?.some(
    ({ PublishMode, PublishedPort }) => PublishMode === "host" && PublishedPort,
  );
  const isGlobal = Mode?.Global ?? Mode?.GlobalJob;
  const apart = entriesOf(Labels?.["skep.anti-affinity"]);
  const isApart = Object.entries(Labels ?? {}).some(
    ([key, value]) => apart.includes(key) || apart.includes(`${key}=${value}`),
  );
  const isOnHost = TaskTemplate.Networks?.some(({ Target }) => Target === "host");
  if (isApart || isOnHost || Labels?.["skep.strategy"] === "spread") return true;
  return [isGlobal, MaxReplicas, Preferences?.length, Labels?.["skep.scheduler"], hasHostPort].some(
    Boolean,
  );
}
