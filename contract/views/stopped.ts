import { STOPPED_LABEL } from "../api/labels.ts";
import type { ServiceSpec } from "../api/service-types.ts";

/** Whether a user has stopped the service. */
export function isStopped({ Labels }: ServiceSpec): boolean {
  return Labels?.[STOPPED_LABEL] === "true";
}

/** `spec` for a service that is stopped, or created without being started. */
export function stoppedSpec(spec: ServiceSpec): ServiceSpec {
  return { ...spec, Labels: { ...startedSpec(spec).Labels, [STOPPED_LABEL]: "true" } };
}

export function startedSpec(spec: ServiceSpec): ServiceSpec {
  const others = Object.entries(spec.Labels ?? {}).filter(
    ([key]) => !key.startsWith(STOPPED_LABEL),
  );
  return { ...spec, Labels: Object.fromEntries(others) };
}

/** Whether the service should have no task that runs: it is stopped, or scaled to 0. */
export function wantsNoTasks(spec: ServiceSpec): boolean {
  return isStopped(spec) || spec.Mode?.Replicated?.Replicas === 0;
}

/** `spec`, stopped if `present` is. Only `start` and a deployment of the files start a service. */
export function keepingStop(spec: ServiceSpec, present: ServiceSpec | undefined): ServiceSpec {
  const own = Object.entries(present?.Labels ?? {}).filter(([key]) =>
    key.startsWith(STOPPED_LABEL),
  );
  return own.length === 0
    ? spec
    : { ...spec, Labels: { ...spec.Labels, ...Object.fromEntries(own) } };
}

/** Whether a change only stops or starts the service, which is no release. */
export function isStopChange({ Field }: { readonly Field: string }): boolean {
  return Field.startsWith(`Labels.${STOPPED_LABEL}`);
}
