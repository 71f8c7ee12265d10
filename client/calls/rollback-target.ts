import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import type { Requests } from "../api.ts";
import { serviceChanges } from "../../contract/views/service-changes.ts";
import { specChanges } from "../../contract/views/spec-changes.ts";
import { revisionsIfKept, type WriteOptions } from "./services.ts";
import { startedSpec } from "../../contract/views/stopped.ts";

/**
 * The default rollback target: the previous specification or, if that was only restarted since, the latest revision
 * that differs.
 */
export async function revisionBefore(
  api: Requests,
  { ID, Spec, PreviousSpec }: Service,
): Promise<NonNullable<WriteOptions["rollback"]>> {
  if (!PreviousSpec || differs(PreviousSpec, Spec)) return "previous";
  const revisions = await revisionsIfKept(api, ID);
  const current = revisions.findLast((revision) => revision.Current);
  const before = current && revisions.findLast((one) => differs(one.Spec, current.Spec));
  return before?.Revision ?? "previous";
}

/** Whether the specs differ in more than a stop and the count of restarts. */
export function differs(before: ServiceSpec, after: ServiceSpec): boolean {
  return specChanges(startedSpec(before), startedSpec(after)).some(
    ({ Field }) => Field !== "ForceUpdate",
  );
}

/** Whether the specs differ at most in a stop, and in the counts of restarts and replicas. */
export function isSameRelease(a: ServiceSpec, b: ServiceSpec): boolean {
  return serviceChanges(startedSpec(a), startedSpec(b), new Map()).every(
    ({ Field }) => Field === "ForceUpdate" || Field === "Replicated.Replicas",
  );
}
