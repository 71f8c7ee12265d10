import type { ServiceSpec } from "../api/service-types.ts";
import { COMPOSE_LABEL } from "../api/labels.ts";
import { invalid } from "../../lib/errors.ts";

export function isJobSpec({ Mode }: ServiceSpec): boolean {
  return Boolean(Mode?.ReplicatedJob ?? Mode?.GlobalJob);
}

export const isInComposeMode = ({ Labels }: ServiceSpec): boolean =>
  Labels?.[COMPOSE_LABEL] === "true";

export const startsFirst = (spec: ServiceSpec): boolean =>
  spec.UpdateConfig?.Order === "start-first";

export function scaled(spec: ServiceSpec, replicas: number): ServiceSpec {
  const { Replicated, ReplicatedJob } = spec.Mode ?? {};
  if (Replicated) return { ...spec, Mode: { Replicated: { Replicas: replicas } } };
  if (ReplicatedJob)
    return { ...spec, Mode: { ReplicatedJob: { ...ReplicatedJob, TotalCompletions: replicas } } };
  const text = `${spec.Name}: scale can only be used with replicated or replicated-job mode`;
  throw invalid(text);
}
