/** The leader holds every task in memory, so their number is limited before any is created. */
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import type { ServiceSpec } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";

/** Maximum number of replicas of a service, and of completions of a job. */
export const REPLICAS_MAX = 200_000;
export const TASKS_MAX = 500_000;
export const SERVICES_MAX = 50_000;

/** The maximum number of tasks that a service has at once. A job keeps its completed tasks. */
function tasksOf(spec: ServiceSpec | null, nodes: number): number {
  if (!spec) return 0;
  if (spec.mode === "replicated")
    return Math.max(spec.replicated.replicas, spec.autoscale?.replicasMax ?? 0);
  return spec.mode === "replicatedJob" ? spec.replicatedJob.totalCompletions : nodes;
}

export function totalTasks(view: StoreView): number {
  let total = 0;
  for (const service of view.service.all()) total += tasksOf(service.spec, view.node.size);
  return total;
}

/**
 * Refuses a new service or a scale-up beyond the limits. `before` is its stored spec; null for a new service.
 * @param totalAfter the {@link totalTasks} with `spec`, if the caller has counted them
 * @throws SwarmError `invalid`, `failed-precondition`
 */
export function checkSize(
  view: StoreView,
  spec: ServiceSpec,
  before: ServiceSpec | null,
  totalAfter?: number,
): void {
  if (!before && view.service.size >= SERVICES_MAX)
    throw failedPrecondition(
      `a swarm can have at most ${SERVICES_MAX} services: remove some with "swarm service rm"`,
    );
  const nodes = view.node.size;
  const wanted = tasksOf(spec, nodes);
  const added = wanted - tasksOf(before, nodes);
  if (added <= 0) return;
  if (wanted > REPLICAS_MAX)
    throw invalid(`a service can have at most ${REPLICAS_MAX} tasks, not ${wanted}`);
  const total = totalAfter ?? totalTasks(view) + added;
  if (total > TASKS_MAX)
    throw failedPrecondition(
      `the services would have ${total} tasks, and a swarm can have at most ${TASKS_MAX}: scale down or remove ` +
        'others (see "swarm service ls")',
      { details: { reason: "limit-exceeded" } },
    );
}
