/** Quotas count what the specs of a team's services ask for, not their tasks. So replacements and the surge of an update are free. */
import {
  checkQuota,
  combined,
  QUOTA_RESOURCES,
  type QuotaChange,
  type QuotaResource,
} from "../../contract/api/quotas.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Service, ServiceSpec, Team } from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";
import type { Transaction } from "./transaction.ts";
import { ownerOf, withLabel } from "../../model/owner.ts";
import { TEAM_LABEL } from "../../contract/api/labels.ts";

export type Amounts = Record<QuotaResource, number>;

const NOTHING: Readonly<Amounts> = { cpus: 0, memory: 0, tasks: 0, ports: 0, priority: 0 };

function tasksAtOnce(spec: ServiceSpec, nodes: number): number {
  if (spec.mode === "replicated")
    return Math.max(spec.replicated.replicas, spec.autoscale?.replicasMax ?? 0);
  if (spec.mode !== "replicatedJob") return nodes;
  return Math.min(spec.replicatedJob.maxConcurrent, spec.replicatedJob.totalCompletions);
}

/** What the main container and each sidecar may use; 0 if it is not stated. Init steps use the main container's share. */
function sharesOf({ task }: ServiceSpec, resource: "cpus" | "memory"): readonly number[] {
  const field = resource === "cpus" ? "nanoCpus" : "memoryBytes";
  return [task, ...(task?.sidecars ?? [])].map((one) =>
    Math.max(one?.resources?.limits?.[field] ?? 0, one?.resources?.reservations?.[field] ?? 0),
  );
}

/** The number of containers that state no share of a resource. */
function unstated(spec: ServiceSpec | null, resource: QuotaResource, nodes: number): number {
  if (!spec || (resource !== "cpus" && resource !== "memory")) return 0;
  return tasksAtOnce(spec, nodes) * sharesOf(spec, resource).filter((share) => share === 0).length;
}

function chargeOf(spec: ServiceSpec | null, nodes: number): Readonly<Amounts> {
  if (!spec) return NOTHING;
  const tasks = tasksAtOnce(spec, nodes);
  return {
    cpus: tasks * sharesOf(spec, "cpus").reduce((a, b) => a + b),
    memory: tasks * sharesOf(spec, "memory").reduce((a, b) => a + b),
    tasks,
    ports: spec.endpoint?.ports.length ?? 0,
    priority: spec.priority,
  };
}

/** What the team's services ask for. */
export function usageOf(view: StoreView, team: string): Readonly<Amounts> {
  const total = { ...NOTHING };
  for (const { spec, stepOf } of view.service.by("team", team)) {
    // The job of an init step, such as a migration, is not charged, like the surge of an update.
    if (stepOf !== "") continue;
    const charge = chargeOf(spec, view.node.size);
    for (const resource of QUOTA_RESOURCES)
      total[resource] = combined(resource, total[resource], charge[resource]);
  }
  return total;
}

export function limitedTeam(view: StoreView, spec: ServiceSpec | null): Team | undefined {
  const [team] = view.team.named(ownerOf(spec));
  return team?.spec?.quota.length ? team : undefined;
}

/** Caches the result of {@link usageOf} by team, for one state of the store. */
export type Usages = Map<string, Readonly<Amounts>>;

/**
 * The usage of `spec`'s team while that one service still has the spec `stored`. Each service of a deployment is checked
 * against such a state, and adding up all others for each would take quadratic time.
 * @param atEnd the state with `spec`, and its usages
 */
export function usagesBefore(
  atEnd: { readonly view: StoreView; readonly usages: Usages },
  spec: ServiceSpec | null,
  stored: ServiceSpec | null,
): Usages {
  const { view, usages } = atEnd;
  if (!limitedTeam(view, spec)) return new Map();
  const team = ownerOf(spec);
  const used = { ...usages.getOrInsertComputed(team, () => usageOf(view, team)) };
  const before = chargeOf(ownerOf(stored) === team ? stored : null, view.node.size);
  const after = chargeOf(spec, view.node.size);
  for (const resource of QUOTA_RESOURCES) used[resource] += before[resource] - after[resource];
  // The team's priority is a maximum over its services, so one service cannot be subtracted from it. Use the service's
  // own earlier priority, so that each increase of it counts.
  return new Map([[team, { ...used, priority: before.priority }]]);
}

/**
 * What replacing `stored` by `spec` does to the quota of its team.
 * @param usages shared by calls on the same state
 */
export function quotaChanges(
  view: StoreView,
  spec: ServiceSpec | null,
  stored: ServiceSpec | null,
  usages: Usages = new Map(),
): readonly QuotaChange[] {
  const quota = limitedTeam(view, spec)?.spec?.quota;
  if (!quota) return [];
  const Team = ownerOf(spec);
  const used = usages.getOrInsertComputed(Team, () => usageOf(view, Team));
  const before = chargeOf(ownerOf(stored) === Team ? stored : null, view.node.size);
  const after = chargeOf(spec, view.node.size);
  return quota.map(({ resource, amount: Limit }) => {
    const Resource = resource as QuotaResource;
    const Added =
      Resource === "priority"
        ? Math.max(0, after.priority - used.priority)
        : after[Resource] - before[Resource];
    return { Team, Resource, Limit, Used: used[Resource], Added };
  });
}

/** @throws SwarmError `failed-precondition` if the {@link quotaChanges} do not fit, or add tasks that state no amount of a limited resource */
export function planQuota(
  view: StoreView,
  spec: ServiceSpec | null,
  stored: ServiceSpec | null,
  usages?: Usages,
): readonly QuotaChange[] {
  const changes = quotaChanges(view, spec, stored, usages);
  const charged = ownerOf(stored) === ownerOf(spec) ? stored : null;
  const before = chargeOf(charged, view.node.size);
  const after = chargeOf(spec, view.node.size);
  for (const { Team, Resource, Limit } of changes) {
    const grows = after.priority > before.priority || after.tasks > before.tasks;
    if (Resource === "priority" && after.priority > Limit && grows)
      throw failedPrecondition(
        `team ${Team} may use priorities up to ${Limit}. Lower skep.priority, or ask an admin for: swarm team update --priority ${after.priority} ${Team}`,
        { details: { reason: "quota-exceeded" } },
      );
    if (unstated(spec, Resource, view.node.size) > unstated(charged, Resource, view.node.size))
      throw failedPrecondition(
        `team ${Team} has a quota of ${Resource}, so each ${spec?.task?.sidecars.length ? "task and each sidecar" : "task"} has to state its share: use ` +
          `--limit-${Resource === "cpus" ? "cpu" : Resource}, or deploy.resources.limits.${Resource} in a Compose file`,
        { details: { reason: "missing-field", field: Resource } },
      );
  }
  checkQuota(changes);
  return changes;
}

/** Checks a change as {@link planQuota} does. An increase also writes the team, so that concurrent ones conflict and are checked again. */
export function chargeQuota(
  tx: Transaction,
  spec: ServiceSpec | null,
  stored: ServiceSpec | null,
  view: StoreView = tx.view,
  usages?: Usages,
): void {
  const team = limitedTeam(view, spec);
  if (team && planQuota(view, spec, stored, usages).some(({ Added }) => Added > 0))
    tx.update("team", { ...team, charges: team.charges + 1 });
}

/** Like {@link chargeQuota}, for stored services that are given to the team `name` together. */
export function chargeAssignment(
  tx: Transaction,
  services: readonly Service[],
  name: string,
): void {
  const { view } = tx;
  const usages: Usages = new Map();
  const changes = services.flatMap(({ spec, stepOf }) =>
    spec && stepOf === "" ? planQuota(view, withLabel(spec, TEAM_LABEL, name), spec, usages) : [],
  );
  checkQuota(changes);
  const [team] = view.team.named(name);
  if (team && changes.some(({ Added }) => Added > 0))
    tx.update("team", { ...team, charges: team.charges + 1 });
}
