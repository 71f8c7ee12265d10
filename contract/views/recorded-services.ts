import type { Service } from "../api/service-types.ts";
import { ORDER_FIELDS, type RecordedService, type StackRecord } from "../api/stack-record-types.ts";
import { isInComposeMode } from "./mode.ts";
import { nameOf } from "./storage.ts";

/**
 * The entries that the managers' record of a stack has for its services, by name. A service that the record lacks, as
 * after `docker stack deploy`, gets one too. Its site and backup labels count as set outside the Compose files, so they
 * are kept.
 */
export function recordedServices(
  record: StackRecord | undefined,
  services: readonly Service[],
): ReadonlyMap<string, RecordedService> {
  const entries = new Map(record?.Services?.map((one) => [one.Name, one]));
  for (const { Spec } of services) {
    const Name = nameOf(Spec);
    const Inferred = isInComposeMode(Spec) ? Object.values(ORDER_FIELDS) : [];
    if (!entries.has(Name)) entries.set(Name, { Name, Written: [], Inferred });
  }
  return entries;
}
