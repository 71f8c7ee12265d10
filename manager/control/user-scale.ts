import { invalid } from "../../lib/errors.ts";
import { replicasOf } from "../../model/scale.ts";
import type { Autoscale, Service, ServiceSpec } from "../../proto/generated.ts";

/** Zero replicas are always allowed: that is how users stop a service. */
function within({ replicasMin, replicasMax }: Autoscale, replicas: number): number {
  return replicas === 0 ? 0 : Math.min(Math.max(replicas, replicasMin), replicasMax);
}

/**
 * Applies a user's new spec to the replica count of an autoscaled service. If a client sends back the count that it was
 * shown, the service keeps that count and the spec keeps the configured one. Any other count is the user's choice, and
 * autoscaling restarts from it.
 * @param stored null for a new service
 * @throws SwarmError `invalid` for a count beyond the limits
 */
export function withUserScale(
  spec: ServiceSpec,
  stored: Service | null,
): Pick<Service, "loadScale"> & { readonly spec: ServiceSpec } {
  const { autoscale } = spec;
  if (!autoscale || spec.mode !== "replicated") return { spec, loadScale: null };
  const { replicas } = spec.replicated;
  const allowed = within(autoscale, replicas);
  const isShown = stored !== null && replicas === replicasOf(stored);
  if (allowed !== replicas && !isShown) {
    const { replicasMin: min, replicasMax: max } = autoscale;
    throw invalid(
      `${replicas} replicas are not within the service's autoscale limits, min=${min} and max=${max}: change these ` +
        'with --autoscale, or end scaling by load with --autoscale ""',
    );
  }
  const isByLoad = isShown && allowed === replicas && stored.spec?.autoscale && stored.loadScale;
  if (!isByLoad || stored.spec?.mode !== "replicated")
    return { spec: { ...spec, replicated: { replicas: allowed } }, loadScale: null };
  return { spec: { ...spec, replicated: stored.spec.replicated }, loadScale: stored.loadScale };
}
