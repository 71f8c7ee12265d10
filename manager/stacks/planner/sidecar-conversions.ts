/** Deployed services that become sidecars. */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import { sidecarsIn } from "../../../contract/views/containers.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import { localVolumes } from "../../../contract/views/volumes.ts";

/** A service that is removed because a sidecar of `owner` replaces it. */
export interface SidecarConversion<S = Service> {
  readonly service: S;
  readonly owner: ServiceSpec;
}

/** The deployed `services` that `specs` declare as sidecars of other services. */
export function findSidecarConversions<S extends Pick<Service, "Spec">>(
  services: readonly S[],
  specs: readonly ServiceSpec[],
): readonly SidecarConversion<S>[] {
  const byName = new Map(services.map((service) => [service.Spec.Name, service]));
  return specs.flatMap((owner) =>
    sidecarsIn(owner).flatMap(({ Name }) => {
      const service = byName.get(`${owner.Labels?.[STACK_LABEL]}_${Name}`);
      return service ? { service, owner } : [];
    }),
  );
}

/** The warning about the conversion, for plans and deployments. */
export function sidecarConversionWarning({ service, owner }: SidecarConversion): string {
  return `Service ${serviceName(service)} becomes a sidecar in each task of ${owner.Name}, and is removed as a service. Its clients must connect to ${owner.Name}. To keep it as it is, remove its network_mode.`;
}

/** Why the service must not become a sidecar, which could separate it from its local volumes; undefined if it may. */
export function whyNotConverted({ service, owner }: SidecarConversion): string | undefined {
  const name = serviceName(service);
  const mounted = new Set(localVolumes(owner));
  const volumes = localVolumes(service.Spec).filter((volume) => mounted.has(volume));
  if (volumes.length === 0) return undefined;
  return (
    `it would become a sidecar of ${owner.Name}, whose tasks may run on other nodes than its local volumes (${volumes.join(", ")}). ` +
    `To keep it as it is, remove its network_mode. Otherwise find the data with swarm volume ls, constrain ${owner.Name} to that node ` +
    `or use swarm service move, and deploy again after: swarm service rm ${name}`
  );
}
