import type { Service, ServiceSpec } from "../proto/generated.ts";

type Scaled = Pick<Service, "spec" | "loadScale">;

/**
 * The service's specification with its current desired replica count: the user's setting, unless the service is
 * autoscaled. All code that uses or shows the count takes it from here.
 */
export function scaledSpec({ spec, loadScale }: Scaled): ServiceSpec | null {
  if (spec?.mode !== "replicated" || !spec.autoscale || !loadScale) return spec;
  return { ...spec, replicated: { replicas: loadScale.replicas } };
}

/** How many tasks a replicated service should have now, unless it is stopped; 0 for services of other modes. */
export function replicasOf(service: Scaled): number {
  const spec = scaledSpec(service);
  return spec?.mode === "replicated" ? spec.replicated.replicas : 0;
}

/**
 * Whether a user has stopped the service, or scaled it to 0. Unlike a service that autoscaling has scaled to 0, it does
 * not come back by itself.
 */
export function isStoppedOrAtZero(service: Scaled): boolean {
  if (service.spec?.stopped) return true;
  return service.spec?.mode === "replicated" && replicasOf(service) === 0 && !service.loadScale;
}

export function countsConnections({ spec }: Pick<Service, "spec">): boolean {
  const { autoscale } = spec ?? {};
  if (!autoscale) return false;
  return autoscale.connectionsPerTask > 0 || autoscale.replicasMin === 0;
}

/** Whether clients of the service's published ports wait while no task serves, because its load may scale it to 0. */
export function holdsClients(service: Scaled): boolean {
  const { autoscale } = service.spec ?? {};
  return autoscale?.replicasMin === 0 && !autoscale.dryRun && !isStoppedOrAtZero(service);
}

export function slotCount(service: Service): number {
  const { spec } = service;
  return spec?.mode === "replicatedJob" ? spec.replicatedJob.totalCompletions : replicasOf(service);
}
