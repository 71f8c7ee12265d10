import type { Service, ServiceSpec } from "../api/service-types.ts";
import { omittedLabels } from "./labels.ts";
import { SERVICE_OPTIONS } from "./table.ts";

/** `spec` with an empty label for each option that the API removes only on purpose. */
export function withRemovals(spec: ServiceSpec, service: Service | undefined): ServiceSpec {
  const omitted = omittedLabels(SERVICE_OPTIONS, service?.Spec.Labels, spec.Labels);
  if (omitted.length === 0) return spec;
  const empty = Object.fromEntries(omitted.map((label) => [label, ""]));
  return { ...spec, Labels: { ...spec.Labels, ...empty } };
}
