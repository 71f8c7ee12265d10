import type { Service, ServiceSpec } from "../api/service-types.ts";
import { omittedLabels } from "./labels.ts";
import { SERVICE_OPTIONS } from "./table.ts";

/**
 * `spec` with an empty label for each `explicitRemoval` option that `service` has and `spec` omits. The API keeps such
 * an option when its label is omitted, and removes it only for an empty one.
 */
export function withRemovals(spec: ServiceSpec, service: Service | undefined): ServiceSpec {
  const omitted = omittedLabels(SERVICE_OPTIONS, service?.Spec.Labels, spec.Labels);
  if (omitted.length === 0) return spec;
  const empty = Object.fromEntries(omitted.map((label) => [label, ""]));
  return { ...spec, Labels: { ...spec.Labels, ...empty } };
}
