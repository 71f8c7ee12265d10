import type { ServiceSpec } from "../api/service-types.ts";

export function isJobSpec({ Mode }: ServiceSpec): boolean {
  return Boolean(Mode?.ReplicatedJob ?? Mode?.GlobalJob);
}
