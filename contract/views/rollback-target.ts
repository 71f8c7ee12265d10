/** What a rollback returns to. */
import type { Service, ServiceSpec } from "../api/service-types.ts";
import type { Revision } from "../api/skep-types.ts";
import type { FieldChange, StackRollback } from "../api/stack-types.ts";
import { isJobSpec } from "./mode.ts";
import { serviceChanges } from "./service-changes.ts";
import { specChanges } from "./spec-changes.ts";
import { startedSpec } from "./stopped.ts";
import { STICKY } from "./volumes.ts";

/**
 * The default rollback target: the previous spec or, if the service was only restarted since, the latest earlier revision
 * that differs. The revisions after the current one have failed, and the swarm has undone them.
 */
export function revisionBefore(
  { Spec, PreviousSpec }: Service,
  revisions: readonly Revision[],
): number | "previous" {
  const current = revisions.findLast((revision) => revision.Current);
  if (!current || !PreviousSpec || differs(PreviousSpec, Spec)) return "previous";
  const earlier = revisions.filter((one) => one.Revision < current.Revision);
  return earlier.findLast((one) => differs(one.Spec, current.Spec))?.Revision ?? "previous";
}

/** Whether to advise a rollback. After a rollback, the previous spec is the one that somebody has just left. */
export function mayGoBack({ Spec, PreviousSpec, UpdateStatus }: Service): boolean {
  if (!PreviousSpec || isJobSpec(Spec) || UpdateStatus?.State?.startsWith("rollback")) return false;
  return differs(PreviousSpec, Spec);
}

/** The sentence that names what a stack's rollback returns to. */
export function returnText({ Release, Deployments }: StackRollback): string {
  const undone =
    Deployments > 1
      ? `the last ${Deployments} deployments, because those before the last had not succeeded`
      : "the last deployment";
  if (!Release) return `This undoes ${undone}.`;
  const by = Release.Person && ` by ${Release.Person}`;
  return `This returns to release ${Release.Number}, made ${Release.At.slice(0, 19)}Z${by}. It undoes ${undone}.`;
}

/** Whether the specs differ in more than a stop and the count of restarts. */
export function differs(before: ServiceSpec, after: ServiceSpec): boolean {
  return specChanges(startedSpec(before), startedSpec(after)).some(
    ({ Field }) => Field !== "ForceUpdate",
  );
}

/**
 * Whether a change removes the label `skep.volume=sticky`, which `swarm up` sets while a manager of Skep 0.6.0 can
 * lead.
 */
export function dropsSticky({ Field, Before, After }: FieldChange): boolean {
  return Field === `Labels.${STICKY.key}` && Before === STICKY.value && After === undefined;
}

/**
 * Whether the specs differ at most in being stopped, in the label of `dropsSticky`, and in the counts of restarts and
 * replicas.
 */
export function isSameRelease(a: ServiceSpec, b: ServiceSpec): boolean {
  return serviceChanges(startedSpec(a), startedSpec(b), new Map()).every(
    (one) => one.Field === "ForceUpdate" || one.Field === "Replicated.Replicas" || dropsSticky(one),
  );
}
