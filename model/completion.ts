/** Rules for services that are not jobs, but may end for good by exiting with code 0, as in Compose. */
import { COMPOSE_LABEL } from "../contract/api/labels.ts";
import {
  RestartPolicyCondition,
  type Service,
  type ServiceSpec,
  type Task,
} from "../proto/generated.ts";
import { labelOf } from "./owner.ts";
import { hasSucceeded } from "./task-state.ts";

/**
 * Whether a task that exits with 0 by itself completes its slot. In Compose mode it does, unless the restart condition
 * is explicitly `any`. This default is not written into the spec, because a changed restart policy would replace the
 * tasks of deployed projects.
 */
export function mayComplete(spec: ServiceSpec | null): boolean {
  // Only for replicated services: Compose has no global mode, and a global service's counts would not show that a node
  // lacks its task.
  if (spec?.mode !== "replicated" || labelOf(spec, COMPOSE_LABEL) !== "true") return false;
  return spec.task?.restart?.condition !== RestartPolicyCondition.ANY;
}

/** Whether a port or a site shows that the service is meant to keep running. */
export function isServer(spec: ServiceSpec | null): boolean {
  return Boolean(spec?.endpoint?.ports.length || spec?.https?.sites.length);
}

/** Whether an update may count the end of `task` as a success. */
export function endedAsMeant(task: Task, { spec }: Service): boolean {
  return hasSucceeded(task) && mayComplete(spec) && !isServer(spec);
}

/** Whether the task is restarted after any end except an exit with code 0. False for the tasks of jobs. */
export function restartsUnlessComplete({ spec, jobIteration, serviceAnnotations }: Task): boolean {
  if (jobIteration) return false;
  if (spec?.restart) return spec.restart.condition === RestartPolicyCondition.ON_FAILURE;
  return serviceAnnotations?.labels[COMPOSE_LABEL] === "true";
}
