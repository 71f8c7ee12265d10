import { TROUBLED_FILTER } from "../../contract/api/extensions.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { NodeLoad } from "../../contract/api/skep-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { send, type Requests } from "../api.ts";
import { isJob } from "../../contract/views/swarm.ts";

/** A swarm with more tasks than this is large: a screen reads only those that it shows. */
const ALL_TASKS_MAX = 10_000;
/** In a large swarm, the maximum number of tasks per query, and of jobs whose runs are read. */
export const SHOWN_TASKS_MAX = 1_000;
const JOBS_MAX = 100;

/** The object whose tasks a screen shows. */
export interface Focus {
  readonly kind: "service" | "node" | "task";
  readonly id: string;
}

/** The queried manager answers from its own state. */
export const LOCAL = { consistency: "local" } as const;

/** Whether the services, which were read with their status, make the swarm large. */
export function isLarge(services: readonly Service[]): boolean {
  const desired = services.reduce((sum, one) => sum + (one.ServiceStatus?.DesiredTasks ?? 0), 0);
  return desired > ALL_TASKS_MAX;
}

/** The load of each node, and the tasks that need attention, those of jobs and those in focus. */
export async function readShown(
  api: Requests,
  services: readonly Service[],
  focus: Focus | undefined,
): Promise<{ readonly tasks: readonly Task[]; readonly loads: readonly NodeLoad[] }> {
  const jobs = services.filter(isJob).slice(0, JOBS_MAX);
  const filters: Record<string, string[]>[] = [{ [TROUBLED_FILTER]: ["true"] }];
  if (jobs.length > 0) filters.push({ service: jobs.map(({ ID }) => ID) });
  if (focus) filters.push({ [focus.kind === "task" ? "id" : focus.kind]: [focus.id] });
  const [loads, ...lists] = await Promise.all([
    send(api, "GET /skep/v1/nodes/load", { query: LOCAL }),
    ...filters.map((one) =>
      send(api, "GET /tasks", { query: { ...LOCAL, filters: one, limit: SHOWN_TASKS_MAX } }),
    ),
  ]);
  return { tasks: [...new Map(lists.flat().map((task) => [task.ID, task])).values()], loads };
}
