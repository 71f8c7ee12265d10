/** Services that are not jobs, and may still end for good with exit code 0. */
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
 * Whether a task that exits with 0 by itself completes its slot. In Compose mode, only a policy that says so restarts it.
 * The rule is not written into the spec, because a changed restart policy would replace the tasks of deployed projects.
 */
export function mayComplete(spec: ServiceSpec | null): boolean {
  // Compose has no global mode, and the counts of such a service would not show that a node lacks its task.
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

/** Whether the task, which is not a job's, gets a successor after every end but an exit with 0 by itself. */
export function restartsUnlessComplete({ spec, jobIteration, serviceAnnotations }: Task): boolean {
  if (jobIteration) return false;
  if (spec?.restart) return spec.restart.condition === RestartPolicyCondition.ON_FAILURE;
  return serviceAnnotations?.labels[COMPOSE_LABEL] === "true";
}
