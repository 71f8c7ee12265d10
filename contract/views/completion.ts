/** Services that are not jobs, and whose replicas have exited with 0 for good. */
import type { Service, ServiceSpec } from "../api/service-types.ts";
import { isJobSpec } from "./mode.ts";

/** How many replicas are complete. Only a service in Compose mode (deployed with `swarm up`) has any. */
export function completedOf({ Spec, ServiceStatus }: Service): number {
  return isJobSpec(Spec) ? 0 : (ServiceStatus?.CompletedTasks ?? 0);
}

/** What shows that the service is meant to keep running: "a site" or "a published port". */
export function exposureOf({ Labels, EndpointSpec }: ServiceSpec): string | undefined {
  if (Labels?.["skep.https"]) return "a site";
  return EndpointSpec?.Ports?.length ? "a published port" : undefined;
}
