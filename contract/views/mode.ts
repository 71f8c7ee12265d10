import type { ServiceSpec } from "../api/service-types.ts";
import { COMPOSE_LABEL } from "../api/labels.ts";

export function isJobSpec({ Mode }: ServiceSpec): boolean {
  return Boolean(Mode?.ReplicatedJob ?? Mode?.GlobalJob);
}

export const isInComposeMode = ({ Labels }: ServiceSpec): boolean =>
  Labels?.[COMPOSE_LABEL] === "true";

export const startsFirst = (spec: ServiceSpec): boolean =>
  spec.UpdateConfig?.Order === "start-first";
